/** `docs/reference/command-line.md`, made from the program itself, so that it always matches the help. */
import type { Command } from "commander";
import { exitCodes } from "../../../../runtime/cli/common/exit-codes.ts";
import { PatinaCommand } from "../../../../runtime/cli/common/patina-command.ts";
import { buildProgram } from "../../../../runtime/cli/program.ts";

const codeMeaning: Readonly<Record<keyof typeof exitCodes, string>> = {
  ok: "success",
  failure:
    "the command ran but failed: a check failed, nodes did not agree, or a statement was refused",
  usage: "usage error: an unknown command, option or file",
  configuration: "a configuration or scenario file that is not valid",
  unreachable: "no node answers at this address",
  unauthorized: "the node requires a token, or the token lacks a right",
  notFound: "not found",
  schemaRefused: "the schema files cannot be applied",
  timeout: "timed out",
  lockLost: "`patina lock` lost its lock",
  notHandedOver: "a node stopped with writes that it could not hand over: keep its database",
  invariant: "a bug in Patina: please report it with the output",
  interrupted: "a second Ctrl-C interrupted a graceful shutdown",
  terminated: "a second SIGTERM interrupted a graceful shutdown",
};

/** Options shared by many commands are listed once. */
const groups = [
  {
    title: "Every command",
    link: "",
    command: new PatinaCommand().outputOptions("print the answer as JSON, for programs"),
  },
  {
    title: "Commands that ask a running node",
    link: "[connection options](#commands-that-ask-a-running-node)",
    command: new PatinaCommand().nodeOptions(),
  },
  {
    title: "Commands that read a node's configuration",
    link: "[configuration options](#commands-that-read-a-nodes-configuration)",
    command: new PatinaCommand().configOptions(),
  },
] as const;

/** What holds for `exec`, `query` and `subscribe`, and is too much for their help. */
const valuesAndRows = `## Values and rows

What \`patina exec\` and \`patina query\` do with parameters and with the rows that they print:

- A parameter that goes into a TEXT column, or is compared with one, stays as it is typed: \`1.10\`, \`007\`, \`"a"\`
  and \`null\` too (write NULL into the statement). With \`--text\` every parameter is text.
- Elsewhere numbers, \`true\`, \`false\`, \`null\` and \`"…"\` are what they are in JSON, and \`x'00ff'\` is a BLOB.
- \`--format csv\` is exact, for programs. \`--format spreadsheet\` is the CSV of \`patina export\`, which imports unchanged:
  all text is quoted, and text that a spreadsheet would run as a formula (\`=\`,
  \`+\`, \`-\`, \`@\` at its beginning) has an apostrophe before it.
- On a terminal, control characters and text direction marks in names and values are shown as \`\\u001b\`.

\`patina subscribe\` shows a table that changes in place. In a pipe each change is a line:
\`{"type":"insert","row":{"name":"web","port":8080}}\`, an \`update\` with \`old\` beside \`row\`, a \`delete\`. The first rows
come as inserts, then \`{"ready":true}\`.`;

export function commandLinePage(): string {
  const program = buildProgram(() => {});
  const codes = Object.entries(exitCodes).map(
    ([name, code]) => `| ${code} | ${codeMeaning[name as keyof typeof exitCodes]} |`,
  );
  return [
    "# The command line",
    "`patina --help` and `patina COMMAND --help` print the same texts. In a clone, run `npx patina`.",
    table(["", "commands"], indexRows(program)),
    "## Exit codes",
    `| code | meaning |\n| ---: | --- |\n${codes.join("\n")}`,
    "## Repeating an option",
    "An option that takes a list adds up: `--read a --read b` means `--read a,b`. Of several `--api-addr`, the last is tried first.",
    "An option that takes one value uses the last, and the command prints a warning if the values differ. The same holds for each key of `--set`, `--meta`, `--type` and `--label`: give a setting its whole list at once, with commas.",
    "## Options that many commands have",
    ...groups.flatMap(({ title, command }) => [`### ${title}`, optionsTable(command, [])]),
    valuesAndRows,
    ...leavesOf(program).flatMap(section),
  ]
    .filter((part) => part !== "")
    .join("\n\n")
    .concat("\n");
}

/** Commands that do something, with their full names. */
function leavesOf(command: Command, above = ""): { name: string; command: Command }[] {
  return command.commands.flatMap((one) => {
    const name = `${above}${one.name()}`;
    const inner = leavesOf(one, `${name} `);
    return one.options.length > 0 || inner.length === 0
      ? [{ name, command: one }, ...inner]
      : inner;
  });
}

type Leaf = ReturnType<typeof leavesOf>[number];

const linkTo = ({ name }: Leaf): string => `[\`${name}\`](#patina-${name.replaceAll(" ", "-")})`;

/** The commands under the headings of `patina --help`. */
function indexRows(program: Command): string[][] {
  const headingOf = (command: Command): string =>
    command.parent === program ? command.helpGroup() : headingOf(command.parent as Command);
  const byHeading = Map.groupBy(leavesOf(program), ({ command }) => headingOf(command));
  return [...byHeading].map(([heading, leaves]) => [
    heading.replace(/:$/, ""),
    leaves.map(linkTo).join(", "),
  ]);
}

function sharedGroups(command: Command) {
  const flags = new Set(command.options.map(({ long }) => long));
  return groups.filter(({ command: group }) => group.options.every(({ long }) => flags.has(long)));
}

function ownRows(command: Command): string[][] {
  const shared = sharedGroups(command).flatMap(({ command: group }) => group.options);
  return optionRows(
    command,
    shared.map(({ long }) => long ?? ""),
  );
}

/** If an earlier command has several of the same options, one row refers to it. */
function rowsAfter(earlier: readonly Leaf[], command: Command): string[][] {
  const rows = ownRows(command);
  for (const other of earlier) {
    const theirs = new Set(ownRows(other.command).map(String));
    const same = rows.filter((row) => theirs.has(String(row)));
    if (same.length < 2) continue;
    const reference = [same.map(([flags]) => flags).join(", "), `as for ${linkTo(other)}`];
    return [...rows.filter((row) => !same.includes(row)), reference];
  }
  return rows;
}

function section({ name, command }: Leaf, at: number, leaves: readonly Leaf[]): string[] {
  const links = sharedGroups(command)
    .map(({ link }) => link)
    .filter((link) => link !== "");
  const examples = examplesOf(command)
    .filter((example, _, all) => all.length > 1 || example !== `patina ${name}`)
    .map((example) => `- \`${example}\``);
  const words = command.registeredArguments.map((argument) => {
    const word = `${argument.name()}${argument.variadic ? "..." : ""}`;
    return [`\`${argument.required ? `<${word}>` : `[${word}]`}\``, argument.description];
  });
  const own = rowsAfter(leaves.slice(0, at), command);
  return [
    `## patina ${name}`,
    command.description(),
    examples.join("\n"),
    words.length + own.length === 0 ? "" : table(["", ""], [...words, ...own]),
    links.length === 0 ? "" : `Takes the ${links.join(" and the ")}.`,
  ];
}

const optionsTable = (command: Command, without: readonly string[]): string =>
  table(["", ""], optionRows(command, without));

function optionRows(command: Command, without: readonly string[]): string[][] {
  return command.options
    .filter(({ long }) => !without.includes(long ?? ""))
    .map(({ flags, description, argChoices, defaultValue }) => {
      const choices = argChoices === undefined ? "" : ` (${argChoices.join(", ")})`;
      const initial = defaultValue === undefined ? "" : ` (default: ${String(defaultValue)})`;
      return [`\`${flags}\``, `${description}${choices}${initial}`];
    });
}

/** As `--help` prints them. */
function examplesOf(command: Command): string[] {
  let text = "";
  command.configureOutput({ writeOut: (more) => (text += more) }).outputHelp();
  return [...text.matchAll(/^ {2}\$ (.*)$/gm)].map(([, example = ""]) => example);
}

function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string =>
    `|${cells.map((cell) => (cell === "" ? " " : ` ${cell.replaceAll("|", "\\|")} `)).join("|")}|`;
  return [line(head), line(head.map(() => "---")), ...rows.map(line)].join("\n");
}
