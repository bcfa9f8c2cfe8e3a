/** `patina/client` and `patina/react` in a real browser, in front of a real API. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Browser, Page } from "playwright-core";
import { build } from "vite";
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { kv, type Served, server } from "../integration/http/served.ts";
import { PatinaClient } from "../../runtime/client/client.ts";
import { CutNode } from "../integration/client/cut-node.ts";
import { hasBrowser, noBrowser, launch } from "./browser.ts";
import { eventually } from "./case.ts";
import type { ClientPage } from "./pages/client.ts";
import type { ReactPage } from "./pages/react.ts";

const root = join(import.meta.dirname, "../..");

/** A script as pages load it: all in one, for browsers alone. */
async function bundleOf(input: string): Promise<string> {
  const result = await build({
    configFile: false,
    logLevel: "error",
    define: { "process.env.NODE_ENV": '"development"' },
    resolve: {
      alias: [
        { find: /^patina\/(\w+)$/, replacement: join(root, "packaging/exports/$1.ts") },
        { find: /^(react(?:-dom)?(?:\/.*)?)$/, replacement: join(root, "node_modules/$1") },
      ],
    },
    build: { write: false, minify: false, target: "es2024", rolldownOptions: { input } },
  });
  const { output } = (Array.isArray(result) ? result[0] : result) as {
    readonly output: readonly { readonly code?: string; readonly imports?: readonly string[] }[];
  };
  expect(output.map(({ imports }) => imports)).toEqual([[]]);
  return output[0]?.code ?? "";
}

/** The page comes from another place than the API. */
async function publish(script: string): Promise<string> {
  const listener = createServer(({ url }, response) => {
    const page =
      '<!doctype html><link rel="icon" href="data:,"><body><script type="module" src="/page.js"></script>';
    const [type, text] = url === "/page.js" ? ["text/javascript", script] : ["text/html", page];
    response.setHeader("content-type", type).end(text);
  });
  await new Promise<void>((resolve) => listener.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => {
    listener.close();
    listener.closeAllConnections();
  });
  return `http://127.0.0.1:${(listener.address() as AddressInfo).port}/`;
}

const services = "CREATE TABLE services (name TEXT PRIMARY KEY NOT NULL, port INTEGER)";

describe("in a browser", () => {
  const start = server({ corsOrigins: ["*"] }, [kv, services]);
  let browser: Browser | undefined;
  beforeAll(async () => {
    if (hasBrowser) browser = await launch();
  });
  beforeEach(({ skip }) => skip(!hasBrowser, noBrowser));
  afterAll(async () => await browser?.close());

  /** @param input its script */
  async function open(
    input: string,
    { address }: Pick<Served, "address">,
  ): Promise<{ readonly page: Page; readonly complaints: readonly string[] }> {
    const url = `${await publish(await bundleOf(input))}?${address}`;
    const page = (await browser?.newPage()) ?? expect.fail("no browser");
    page.setDefaultTimeout(90_000);
    onTestFinished(() => page.close());
    const complaints: string[] = [];
    page.on("console", (message) => {
      if (/error|warning/.test(message.type())) complaints.push(message.text());
    });
    page.on("pageerror", (error) => complaints.push(String(error.stack)));
    await page.goto(url);
    return { page, complaints };
  }

  const pageOf = (name: string): string => join(import.meta.dirname, "pages", `${name}.ts`);

  test("the client writes, reads and follows", async () => {
    const node = await CutNode.open(await start());
    onTestFinished(() => node.close());
    const { page, complaints } = await open(pageOf("client"), node);
    const call = async <T>(work: (there: ClientPage) => T): Promise<Awaited<T>> =>
      (await page.evaluate(`(${String(work)})(globalThis.page)`)) as Awaited<T>;
    expect(await call((there) => there.write("INSERT INTO kv VALUES ('a', 1), ('b', 2)"))).toBe(2);
    expect(
      await call((there) => there.read("SELECT 1, 9007199254740993, 'ä', x'00ff', NULL")),
    ).toBe("number 1 bigint 9007199254740993 string ä bytes 0,255 object null");
    await call((there) => void there.follow("SELECT k FROM kv ORDER BY v DESC"));
    const seen = () => call(({ seen }) => seen);
    await expect.poll(seen).toEqual([[{ k: "b" }, { k: "a" }]]);
    await call((there) => there.write("DELETE FROM kv WHERE k = 'b'"));
    await expect.poll(seen).toEqual([[{ k: "b" }, { k: "a" }], [{ k: "a" }]]);
    // A browser opens six connections to a server, and leaves the seventh request waiting.
    for (let i = 0; i < 8; i++) {
      await call((there) => void there.follow("SELECT count(*) AS count FROM kv"));
    }
    await expect.poll(async () => (await seen()).length).toBe(10);
    await call((there) => there.write("DELETE FROM kv"));
    await expect.poll(async () => (await seen()).length).toBe(19);
    expect(complaints).toEqual([]);
    // They all come back by themselves, and miss nothing.
    node.cutAfter(0);
    await call((there) => there.write("INSERT INTO kv VALUES ('c', 3)"));
    await expect.poll(async () => (await seen()).length).toBe(28);
    expect(await call((there) => there.authority())).toContain(
      "are not supported in this environment",
    );
    expect(await call((there) => there.refused("SELEC"))).toBe("sql");
  });

  test("React components show the rows of their queries, and share equal queries", async () => {
    const served = await start();
    const { page, complaints } = await open(pageOf("react"), served);
    const call = async <T>(work: (there: ReactPage) => T): Promise<Awaited<T>> =>
      (await page.evaluate(`(${String(work)})(globalThis.page)`)) as Awaited<T>;
    const text = () => call((there) => there.text());
    await call((there) => there.show(0, 5, 0));
    const wrong = "no such column: nothing_such, 0";
    await expect.poll(text).toBe(`\n\n\n${wrong}`);
    const listeners = async () =>
      (await served.node.live.list())
        .map(({ listeners: count }) => count)
        .toSorted((a, b) => a - b);
    expect(await listeners()).toEqual([1, 1]);
    await page.click("button");
    await expect.poll(text).toBe(`button=7\nbutton=7\nbutton=7\n${wrong}`);
    await call((there) => there.show(0, 8));
    await expect.poll(text).toBe(`button=7\n\n${wrong}`);
    const drawn = await call((there) => there.drawn());
    await text();
    expect(await call((there) => there.drawn())).toBe(drawn);
    await call((there) => there.leave());
    await expect.poll(listeners).toEqual([0, 0, 0]);
    expect(complaints.filter((text) => !text.includes("400"))).toEqual([]);
  });

  test("a component keeps its rows while a parameter changes, or is invalid", async () => {
    const served = await start();
    await new PatinaClient({ address: served.address }).execute(
      "INSERT INTO kv VALUES ('a', 1), ('b', 2)",
    );
    const { page } = await open(pageOf("react"), served);
    const searched = () => page.evaluate<string[]>("page.searched");
    for (const [least, last] of [
      [1, "ab"],
      [Number.NaN, "ab error"],
      [2, "b"],
    ] as const) {
      await page.evaluate(`page.search(${least})`);
      await expect.poll(async () => (await searched()).at(-1)).toBe(last);
    }
    expect(await searched()).toEqual([" loading", "ab", "ab error", "ab loading", "b"]);
  });

  test("the manual's component works unchanged", async () => {
    const served = await start();
    await new PatinaClient({ address: served.address }).transaction([
      "INSERT INTO services VALUES ('api', 8081), ('ssh', 22), ('web', 8080)",
    ]);
    const [, text = ""] =
      /```tsx\n([^]*?)```/.exec(readFileSync(join(root, "docs/develop/client.md"), "utf8")) ?? [];
    const folder = mkdtempSync(join(tmpdir(), "patina-page-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    writeFileSync(join(folder, "page.tsx"), text.replace("127.0.0.1:8080", served.address));
    const { page } = await open(join(folder, "page.tsx"), served);
    const buttons = () => page.locator("button").allTextContents();
    await eventually(buttons).toEqual(["api 8081", "web 8080"]);
    await page.locator("button").first().click();
    await eventually(buttons).toEqual(["web 8080"]);
  });
});
