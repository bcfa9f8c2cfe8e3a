/** The manual agrees with the program. */
import { existsSync, globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { buildProgram } from "../../../../runtime/cli/program.ts";
import { randomSchemas } from "../../../../sim/random-schema/scenario.ts";
import { builtIns } from "../../../../sim/built-in/built-in.ts";
import { pages, root, textOf } from "../../../integration/manual/examples.ts";
import { commandLinePage } from "./command-line-page.ts";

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

test("the program's help groups its commands, begins with dev, and names the manual", () => {
  let help = "";
  const program = buildProgram(() => {}).configureOutput({ writeOut: (text) => (help += text) });
  program.outputHelp();
  expect(help).toMatch(/^Examples:\n {2}\$ patina dev/);
  expect(help).toMatch(/^Get started:\n {2}dev /m);
  expect(help).not.toMatch(/^Commands:/m);
  const [, page = ""] = /^Manual: (.+)$/m.exec(help) ?? [];
  expect(page).toBe(join(root, "docs/README.md"));
  expect(existsSync(page)).toBe(true);
});

test("the manual names scenarios and scripts that exist", () => {
  const manual = pages.map(textOf).join("\n");
  const scenarios = [...manual.matchAll(/patina sim ([a-z][\w-]*)(?=[ `\n])/g)].map(
    ([, name = ""]) => name,
  );
  expect(scenarios.length).toBeGreaterThan(5);
  const known = [
    ...[...builtIns, randomSchemas].map(({ name }) => name),
    "swarm",
    "sick-hosts",
    "merge",
  ];
  expect(scenarios.filter((name) => !known.includes(name))).toEqual([]);
  const { scripts } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as {
    scripts: Record<string, string>;
  };
  const named = [...manual.matchAll(/npm run (?!NAME)([\w:-]+)/g)].map(([, name = ""]) => name);
  expect(named.filter((name) => scripts[name] === undefined)).toEqual([]);
});

test("docs/reference/command-line.md matches the program's help", async () => {
  await expect(commandLinePage()).toMatchFileSnapshot(join(root, "docs/reference/command-line.md"));
});
