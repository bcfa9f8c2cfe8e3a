/** What the site contains, and how it is served. `test/e2e/site.test.ts` uses it in a browser. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { keptBuild } from "../../../packaging/kept-builds.ts";
import { type Contents, gatherContents } from "../../../packaging/site/contents.ts";
import { sidebarOf } from "../../../packaging/site/sidebar.ts";
import { archiveName, type SiteFiles, unpackSite } from "../../../runtime/cli/docs/archive.ts";
import { startSiteServer } from "../../../runtime/cli/docs/server.ts";
import { testFolder } from "../../support/folders.ts";
import { patina, temporaryFolder } from "../../support/patina-process.ts";
import { siteBuildLimitMs } from "../../support/site-build.ts";
import { root } from "./examples.ts";

function contentsOf(files: Record<string, string>): Contents {
  const folder = testFolder();
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
  }
  return gatherContents(folder, new Map([["sim.md", "# Exports of patina/sim"]]));
}

test("the site has the files that links lead to, and no others", () => {
  const { addresses } = contentsOf({
    "docs/README.md": '[rules](../core/SPEC.md#a) `[code](no.md)` <img src="a.svg">',
    "docs/a.svg": "",
    "core/SPEC.md": "[a folder](proxy/)",
    "core/proxy/main.ts": "// [a comment](no.md)\n```\n[text](no.md)",
    "core/unlinked.md": "",
  });
  expect(addresses).toEqual({
    "docs/README.md": "/",
    "docs/a.svg": "/a.svg",
    "docs/api/sim.md": "/api/sim.html",
    "packaging/exports/sim.ts": "/api/sim.html",
    "core/SPEC.md": "/core/SPEC.html",
    "core/proxy": "/core/proxy/",
    "core/proxy/main.ts": "/core/proxy/main.ts.html",
  });
});

test.each(["gone.md", "../.."])("a link to %s fails the build, which names its page", (link) => {
  expect(() => contentsOf({ "docs/a.md": `[a](${link})` })).toThrow(
    /^docs\/a.md links to .*: no such file/,
  );
});

test("the sidebar follows the sections and lists of the index", () => {
  const index =
    "# Manual\n## Start\n- [`a`](a.md): before [b](b.md)\n  - [B](b.md#c)\n## Prose\n[a](a.md)";
  const contents = contentsOf({ "docs/README.md": index, "docs/a.md": "", "docs/b.md": "" });
  const nested = [{ text: "B", link: "/b.html#c" }];
  expect(sidebarOf(contents)).toMatchObject([
    { text: "Start", items: [{ text: "<code>a</code>", link: "/a.html", items: nested }] },
    { text: "Library API", items: [{ text: "patina/sim", link: "/api/sim.html" }] },
  ]);
});

test("of simultaneous callers one builds, and the next takes over if it fails", async () => {
  const name = `test-${crypto.randomUUID()}`;
  let builds = 0;
  const failing = keptBuild(name, () => Promise.reject(new Error("failed")));
  const waiting = [1, 2].map(() => keptBuild(name, () => setImmediate(builds++)));
  await expect(failing).rejects.toThrow("failed");
  const [folder = ""] = await Promise.all(waiting);
  for (const path of [folder, `${folder}.lock`]) rmSync(path, { recursive: true });
  expect(builds).toBe(1);
});

describe("the built site", () => {
  let files: SiteFiles;
  beforeAll(async () => {
    const folder = temporaryFolder();
    const program = join(root, "packaging/site/main.ts");
    const { status, stderr } = await patina([folder.path("")], { program });
    expect(status, stderr).toBe(0);
    files = unpackSite(readFileSync(folder.path(archiveName)), join(root, "docs"));
    folder.remove();
  }, siteBuildLimitMs);

  test("every link leads to an existing file and anchor", () => {
    const origin = "http://127.0.0.1";
    const pages = [...files].filter(([path]) => path.endsWith(".html"));
    const broken = pages.flatMap(([page, html]) =>
      Array.from(String(html).matchAll(/<\w[^<>]* (?:href|src)="([^"]+)"/g))
        .map(([, link = ""]) => new URL(link, `${origin}/${page}`))
        .filter((url) => url.origin === origin)
        .filter(({ pathname, hash }) => {
          const file = files.get(decodeURI(pathname).replace(/\/$/, "/index.html").slice(1));
          const id = decodeURI(hash.slice(1));
          return file === undefined || (id !== "" && !file.includes(` id="${id}"`));
        })
        .map(({ pathname, hash }) => `${page}: ${pathname}${hash}`),
    );
    expect(pages.length).toBeGreaterThan(100);
    expect(broken).toEqual([]);
  });

  test.each([
    ["/reference/library", 200, "Patina as a library"],
    ["/internals/decisions", 200, "<h1"],
    ["/experiments/examples/raft.ts?query", 200, 'from "patina/sim"'],
    ["/..%2Fpackage.json", 404, "<title>404"],
    ["/%E0%", 404, "<title>404"],
  ])("%s is answered with %d", async (path, status, text) => {
    const server = await startSiteServer({ host: "127.0.0.1", port: 0 }, async () => files);
    onTestFinished(server.close);
    const response = await fetch(server.url + path);
    expect(response.status).toBe(status);
    expect(await response.text()).toContain(text);
  });
});
