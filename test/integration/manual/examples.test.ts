/** Every example of the manual does what the page says: it runs here, as it stands there. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Command } from "commander";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { buildProgram } from "../../../runtime/cli/program.ts";
import { catalogSchema } from "../../../runtime/engine/catalog/schema.ts";
import { loadConfig } from "../../../runtime/engine/config/load-config.ts";
import { SqliteStore } from "../../../runtime/engine/store/sqlite-store.ts";
import { actorId } from "../../../core/base/ids.ts";
import { parseScenarioText } from "../../../sim/scenario/parse.ts";
import type { NodeProcess } from "../../../runtime/lab/cluster/node-process.ts";
import { needs } from "../../support/needs.ts";
import { main } from "../../support/patina-process.ts";
import { commandLinesOf, type Example, examplesOf, pages, root, textOf } from "./examples.ts";
import { cannotRun, given, givenTables, recipePages } from "./exceptions.ts";
import { ownHost, runExamples, shape, startNode } from "./shell-run.ts";

const folder = mkdtempSync(join(tmpdir(), "patina-manual-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

// reference.test.ts runs the examples of the API reference.
const all = pages.filter((page) => !page.startsWith("docs/api/")).flatMap(examplesOf);
const titleOf = ({ page, text }: Example): string => `${page}: ${text.split("\n")[0]}`;
const running = all.filter((example) => !Object.hasOwn(cannotRun, titleOf(example)));
const inLanguage = (language: string): [string, Example][] =>
  running
    .filter((example) => example.language === language)
    .map((example) => [`${example.page}:${example.line}`, example]);

test("every example says in which language it is, and every exception is of one that is there", () => {
  // Components run in a browser: test/e2e/client.test.ts.
  const languages = new Set(["sh", "sql", "toml", "json", "ts", "tsx", "text", "liquid", "hcl"]);
  // These run in recipes.test.ts.
  languages.add("python").add("go");
  const isDrawing = ({ language, text }: Example): boolean =>
    language === "" && !/^\s*(npx|npm|patina|curl|SELECT|CREATE|import)\b/m.test(text);
  const unknown = all.filter((one) => !languages.has(one.language) && !isDrawing(one));
  expect(unknown.map(({ page, line, language }) => `${page}:${line} ${language}`)).toEqual([]);
  const titles = all.map(titleOf);
  expect(Object.keys(cannotRun).filter((title) => !titles.includes(title))).toEqual([]);
});

describe("commands and programs", () => {
  const isScenario = ({ language, text }: Example): boolean =>
    language === "json" && text.startsWith('{\n  "name"');
  const isProgram = ({ language, page }: Example): boolean =>
    language === "ts" && !recipePages.includes(page);
  const commands = running.filter(
    (one) => one.language === "sh" || isProgram(one) || isScenario(one),
  );
  // These start their own nodes, so that the rest of their page runs without dig.
  const withDig = commands.filter(({ text }) => /\bdig @.*\n/.test(text) && / agent /.test(text));
  const shellPages = [...new Set(commands.map(({ page }) => page))];
  const startsNodes = (page: string): boolean =>
    / agent .*&$/ms.test(textOf(page) + (given[page] ?? ""));
  const givenHost = ownHost();
  /** Of the pages of the client and of schema changes, which change a row and the schema that other pages show. */
  const clientHost = ownHost();
  /** Of the page that adds a table, which would upset the plans of the page on schema changes. */
  const importHost = ownHost();
  let nodes: readonly NodeProcess[] = [];
  beforeAll(async () => {
    const hosts = [...new Set([givenHost, clientHost, importHost])];
    nodes = await Promise.all(
      hosts.map((host, i) => startNode(join(folder, `given-${i}`), host, givenTables)),
    );
  });
  afterAll(async () => void (await Promise.all(nodes.map((node) => node.end("SIGTERM")))));

  // Where there is one address for all, one page after the other.
  const runner = process.platform === "darwin" ? test : test.concurrent;
  for (const page of shellPages) {
    const examples = commands.filter((one) => one.page === page && !withDig.includes(one));
    runner(page, () => run(page, examples));
  }
  for (const one of withDig) runner(`${one.page}: dig`, needs("dig"), () => run(one.page, [one]));

  async function run(page: string, examples: readonly Example[]): Promise<void> {
    const shared =
      {
        "docs/develop/client.md": clientHost,
        "docs/develop/schema-changes.md": clientHost,
        "docs/develop/import.md": importHost,
      }[page] ?? givenHost;
    const host = startsNodes(page) ? ownHost() : shared;
    const place = mkdtempSync(join(folder, "page-"));
    // Who reads that page is in a clone, where the sources run.
    const program = page === "README.md" ? join(root, "packaging/patina.mjs") : main;
    const options = { folder: place, main: program, host, before: given[page] ?? "" };
    const { outputs, errors, status } = await runExamples(examples, options);
    const last = examples[outputs.length - 1];
    expect(status, `${page}:${last?.line}\n${last?.text}\n${outputs.at(-1)}\n${errors}`).toBe(0);
    for (const [i, { shown, line }] of examples.entries()) {
      if (shown !== null) expect(shape(outputs[i] ?? ""), `${page}:${line}`).toBe(shape(shown));
    }
  }
});

test.each(pages)("%s names commands and options that there are", (page) => {
  const program = buildProgram(() => {});
  expect(commandLinesOf(page).flatMap((words) => unknownWords(program, words))).toEqual([]);
});

/** Options and commands that the program does not have. */
function unknownWords(program: Command, words: readonly string[]): string[] {
  let command = program;
  const unknown: string[] = [];
  for (const word of words) {
    if (word === "--") break;
    const [name = ""] = word.split("=");
    const sub = command.commands.find((one) => one.name() === word);
    if (sub !== undefined) command = sub;
    else if (command === program && /^[a-z]/.test(word)) unknown.push(words.join(" "));
    else if (/^--?[a-z]/.test(name) && name !== "--help") {
      // A command without its subcommand runs `list`.
      const { options } = command.commands.find((one) => one.name() === "list") ?? command;
      const known = [...command.options, ...options].some(
        ({ short, long }) => short === name || long === name,
      );
      if (!known) unknown.push(`${command.name()} ${name}`);
    }
  }
  return unknown;
}

describe("sql", () => {
  const sqlPages = [...new Set(inLanguage("sql").map(([, { page }]) => page))];
  test.each(sqlPages)("%s", (page) => {
    const blocks = running.filter((one) => one.page === page && one.language === "sql");
    const texts = blocks.map(({ text }) => text);
    const isSchema = (text: string): boolean => /^(--.*\n|\s)*CREATE/.test(text);
    // A page's own tables take the place of those that are given.
    const named = (table: string): boolean =>
      texts.some((text) => text.includes(`TABLE ${table} `));
    const others = givenTables.split("\n").filter((text) => !named(text.split(" ")[2] ?? ""));
    const schema = [others.join("\n"), catalogSchema.text, ...texts.filter(isSchema)];
    const store = new SqliteStore({ path: ":memory:", actor: actorId("a".repeat(32)), schema });
    for (const text of texts) {
      if (isSchema(text)) continue;
      const statements = text.split(/;.*\n/).filter((statement) => /^[A-Z]/m.test(statement));
      const outcome = store.transact(Date.now(), (transaction) => {
        for (const statement of statements) transaction.all(statement);
      });
      expect(outcome, text).not.toHaveProperty("error");
    }
    store.close();
  });
});

test.each(inLanguage("toml"))("toml %s", (_, { text }) => {
  const file = join(folder, "node.toml");
  writeFileSync(file, text.replace("sha256:…", `sha256:${"0f".repeat(32)}`));
  const { config } = loadConfig({ file, set: [], env: {}, cwd: folder, usualFiles: [] });
  expect(config.db.path).not.toBe("");
});

test.each(inLanguage("json"))("json %s", (at, { text }) => {
  const lines = text.startsWith("{\n") ? [text] : text.trim().split("\n");
  for (const line of lines) {
    const value = JSON.parse(line) as object;
    if (Object.hasOwn(value, "durationMs"))
      expect(parseScenarioText(line, at)).toMatchObject({ ok: true });
  }
});
