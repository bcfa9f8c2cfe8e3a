/** What every command has: options that scripts count on, and a help that begins with an example. */
import type { Command } from "commander";
import { parse } from "smol-toml";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { buildProgram, runCommandLine } from "../../../../runtime/cli/program.ts";
import { formatToken } from "../../../../runtime/engine/joining/token.ts";
import { createToken } from "../../../../runtime/engine/rights/token.ts";
import { patina } from "../../../support/patina-process.ts";

function commandsOf(command: Command, path: string): (readonly [path: string, command: Command])[] {
  return command.commands.flatMap((sub) => {
    const name = `${path} ${sub.name()}`.trim();
    // A command with others below it that runs by itself too, such as sim, is one itself.
    const runs = sub.commands.length === 0 || sub.registeredArguments.length > 0;
    return [...(runs ? [[name, sub] as const] : []), ...commandsOf(sub, name)];
  });
}

const all = commandsOf(
  buildProgram(() => {}),
  "",
);

test("there are commands", () => {
  expect(all.map(([path]) => path)).toEqual(
    expect.arrayContaining([
      "agent",
      "completion",
      "tls rotate",
      "token create",
      "sim",
      "sim merge",
    ]),
  );
});

test.each(["agent %", "agent --tokn=%", "token list -c %"])(
  "the error of %s hides a misplaced token",
  async (line) => {
    const write = vi.spyOn(process.stderr, "write").mockReturnValue(true);
    onTestFinished(() => write.mockRestore());
    const joinToken = formatToken({ issuer: "db-1", pin: "a".repeat(40), secret: "b".repeat(32) });
    for (const token of [joinToken, createToken().token]) {
      write.mockClear();
      await runCommandLine(line.replace("%", token).split(" "));
      expect(write.mock.calls.join()).toContain("[token]");
      expect(write.mock.calls.join()).not.toContain(token.slice(-16));
    }
  },
);

test("every option whose help describes a list adds up when it is repeated", () => {
  const lists = all.flatMap(([path, command]) =>
    command.options
      .filter(({ flags, description }) => /,…|\bcommas?\b|be repeated/.test(flags + description))
      .map((option) => ({ name: `${path} ${option.long}`, command, option })),
  );
  expect(lists.map(({ name }) => name)).toContain("token create --read");
  for (const { name, command, option } of lists) {
    command.parseOptions([`${option.long}=a,b`, `${option.long}=c`]);
    const expected = option.long === "--api-addr" ? "c,a,b" : "a,b,c";
    expect(String(command.getOptionValue(option.attributeName())), name).toBe(expected);
  }
});

test("an option that takes one value uses the last, with a warning if they differ", async () => {
  const repeats = "--max-write 1MB --max-write 2MB --write-rate 3kB --write-rate 3kB";
  const { status, stderr } = await patina(["token", "create", "app", ...repeats.split(" ")]);
  expect(status).toBe(0);
  // The manual appends this output to the configuration.
  expect(parse(stderr)).toMatchObject({ api: { tokens: [{ max_write: "2MB" }] } });
  expect(stderr.match(/^# warning: .*/gm)).toEqual([
    "# warning: --max-write takes one value, so only the last is used",
  ]);
});

test.each([
  [["app", "--raed", "kv"], "unknown option '--raed'"],
  [["app", "--x\r\u0007\n[api]"], "unknown option"],
  [[], "missing required argument"],
  [["app", "--max-write", "much"], "much"],
])("an error of token create %j does not break the configuration", async (args, message) => {
  const { status, stdout, stderr } = await patina(["token", "create", ...args]);
  expect([status, stdout, parse(stderr)]).toEqual([2, "", {}]);
  expect(stderr).toContain(message);
});

test("a key that is set to two values uses the last, with a warning", async () => {
  const sets = ["log.level=debug", "log.level=warn", "name=a", "name=a"];
  const { stdout, stderr } = await patina(["config", "show", ...sets.map((set) => `--set=${set}`)]);
  expect(stdout).toContain('"warn"');
  expect(stderr.match(/^warning: .*/gm)).toEqual([
    "warning: --set log.level takes one value, so only the last is used",
  ]);
});

test.each([
  "import none.csv --type zip=TEXT --type zip=INTEGER",
  "sim none.json --label zip=a --label zip=b",
])("a repeated name is not dropped in silence: %s", async (line) => {
  const { stderr } = await patina(line.split(" "));
  expect(stderr).toMatch(/^warning: --\w+ zip takes one value/);
});

describe.each(all)("%s", (_path, command) => {
  test("has --json and --quiet", () => {
    const options = command.options.map(({ long }) => long);
    expect(options).toEqual(expect.arrayContaining(["--json", "--quiet"]));
  });

  test("shows an example first", () => {
    let shown = "";
    command.configureOutput({ writeOut: (text) => (shown += text) });
    command.outputHelp();
    expect(shown).toMatch(/^Examples?:\n {2}\$ \S.*patina|^Examples?:\n {2}\$ patina/);
  });
});
