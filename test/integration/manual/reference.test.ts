/** The API reference is complete, and its examples work. */
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { PatinaClient } from "../../../packaging/exports/client.ts";
import { readEntries } from "../../../packaging/reference/entries.ts";
import { referencePages } from "../../../packaging/reference/pages.ts";
import { examplesIn, root } from "./examples.ts";
import { givenTables } from "./exceptions.ts";
import { inClone, outputOf, typeErrors } from "./programs.ts";
import { startNode } from "./shell-run.ts";

const entries = await readEntries();

describe("pages", () => {
  test("every export has a docstring that begins with a description", () => {
    for (const { specifier, declarations, values } of entries) {
      const names = declarations.flatMap(({ exportedAs }) => exportedAs);
      expect(names, specifier).toEqual(expect.arrayContaining([...values]));
      const bare = declarations.filter(({ docstring }) => !/^[^@]/.test(docstring));
      expect
        .soft(
          bare.flatMap(({ exportedAs }) => exportedAs),
          specifier,
        )
        .toEqual([]);
    }
  });
});

describe("examples", () => {
  const examples = [...referencePages(entries)]
    .flatMap(([name, text]) => examplesIn(name, text))
    .filter(({ language }) => language === "ts")
    .map(({ page, line, text }) => [`${basename(page, ".md")}-${line}.ts`, text] as const);
  let folder: string;
  let node: Awaited<ReturnType<typeof startNode>>;
  let client: PatinaClient;

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), "patina-examples-"));
    writeFileSync(join(folder, "package.json"), '{"type":"module"}');
    symlinkSync(join(root, "node_modules"), join(folder, "node_modules"));
    node = await startNode(join(folder, "node"), "127.0.0.1", givenTables, { gossip: 0, api: 0 });
    client = new PatinaClient({ address: node.api });
    for (const [file, text] of examples)
      writeFileSync(join(folder, file), inClone(text, new URL(node.api).host));
  });
  afterAll(async () => {
    client.close();
    await node.end("SIGTERM");
    rmSync(folder, { recursive: true, force: true });
  });

  test.each(examples)("%s prints what its `// =>` comments say", async (file, text) => {
    await client.execute("DELETE FROM services");
    const shown = Array.from(text.matchAll(/\/\/ => (.*\n)/g), ([, line]) => line);
    expect(await outputOf(folder, process.execPath, file)).toBe(shown.join(""));
  });

  test("the examples compile with strict types, and a mistaken one does not", () => {
    expect(examples.length).toBeGreaterThan(10);
    const mistaken = 'import { PatinaClient } from "patina/client"; new PatinaClient(7);';
    writeFileSync(join(folder, "mistaken.ts"), inClone(mistaken, ""));
    expect(typeErrors(folder)).toEqual([expect.stringMatching(/mistaken\.ts: .*(number|7)/)]);
  });
});
