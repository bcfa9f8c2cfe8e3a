/** What the pages of the manual name is there. */
import { existsSync, globSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";
import { buildProgram } from "../../../../runtime/cli/program.ts";
import { randomSchemas } from "../../../../sim/random-schema/scenario.ts";
import { builtIns } from "../../../../sim/built-in/built-in.ts";
import { pages, root, textOf } from "../../../integration/manual/examples.ts";
import { commandLinePage } from "./command-line-page.ts";

/** Of headings, as GitHub makes them. */
function anchorsOf(page: string): string[] {
  const headings = textOf(page)
    .replace(/^```[\s\S]*?^```$/gm, "")
    .matchAll(/^#+ (.+)$/gm);
  return [...headings].map(([, heading = ""]) =>
    heading
      .replace(/\]\([^)]*\)/g, "")
      .toLowerCase()
      .replace(/[^\p{L}\p{N}\s_-]/gu, "")
      .replace(/\s/g, "-"),
  );
}

test.each([...pages, "CHANGELOG.md", "core/SPEC.md"])(
  "every link of %s leads somewhere",
  (page) => {
    const links = textOf(page).matchAll(/\]\((?!https?:)([^)#\s]*)(?:#([^)\s]+))?[^)]*\)/g);
    const broken = [...links].filter(([, to = "", anchor]) => {
      const target = to === "" ? page : join(dirname(page), to);
      if (!existsSync(join(root, target))) return true;
      return anchor !== undefined && !anchorsOf(target).includes(anchor);
    });
    expect(broken.map(([link]) => link)).toEqual([]);
  },
);

test("every manual page that the program refers to exists", () => {
  const files = globSync("{core,sim,runtime,visualizer}/**/*.ts", { cwd: root });
  expect(files.length).toBeGreaterThan(400);
  const named = files.flatMap((file) => [
    ...readFileSync(join(root, file), "utf8").matchAll(/\bdocs\/[\w/-]+\.md/g),
  ]);
  expect(named.length).toBeGreaterThan(5);
  const missing = named.filter(([page]) => !pages.includes(page));
  expect(missing.map(([page]) => page)).toEqual([]);
});

test("the program's help leads to the manual", () => {
  let help = "";
  const program = buildProgram(() => {}).configureOutput({ writeOut: (text) => (help += text) });
  program.outputHelp();
  const [, page = ""] = /^Manual: (.+)$/m.exec(help) ?? [];
  expect(page).toBe(join(root, "docs/getting-started.md"));
  expect(existsSync(page)).toBe(true);
});

test("the README leads to every page", () => {
  const readme = textOf("README.md");
  const isNamed = (page: string): boolean => readme.includes(`](${page})`);
  const under = (page: string): boolean => isNamed(join(dirname(page), "README.md"));
  expect(pages.slice(1).filter((page) => !isNamed(page) && !under(page))).toEqual([]);
});

test("the manual names scenarios and scripts that exist", () => {
  const manual = pages.map(textOf).join("\n");
  const scenarios = [...manual.matchAll(/patina sim ([a-z][\w-]*)(?=[ `\n])/g)].map(
    ([, name = ""]) => name,
  );
  expect(scenarios.length).toBeGreaterThan(5);
  const known = [...[...builtIns, randomSchemas].map(({ name }) => name), "merge"];
  expect(scenarios.filter((name) => !known.includes(name))).toEqual([]);
  const { scripts } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as {
    scripts: Record<string, string>;
  };
  const named = [...manual.matchAll(/npm run (?!NAME)([\w:]+)/g)].map(([, name = ""]) => name);
  expect(named.filter((name) => scripts[name] === undefined)).toEqual([]);
});

test("docs/command-line.md matches the program's help", async () => {
  await expect(commandLinePage()).toMatchFileSnapshot(join(root, "docs/command-line.md"));
});
