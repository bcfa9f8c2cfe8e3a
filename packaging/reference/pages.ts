/** Lays out the reference: a page for each entry point, with each export's docstring and declaration. */
import type { Declaration, Entry } from "./entries.ts";

const groups = {
  Functions: ["function"],
  Classes: ["class"],
  Constants: ["const"],
  Types: ["interface", "type"],
};

/**
 * Types that no entry point exports, and that only Patina's own parts pass to each other. Exports mention them, but the
 * reference describes neither them nor the types that only they use.
 */
const internalTypes = new Set([
  "AgreementApi",
  "AgreementOrder",
  "MakeOwnNode",
  "MergeJournal",
  "RanTask",
  "SeededList",
  "Spreading",
  "SpreadingParts",
]);

/** The entry point on whose page a declaration is described, and the declaration as that entry point has it. */
interface Home {
  readonly entry: Entry;
  readonly declaration: Declaration;
}

/** The text of each page, by file name. */
export function referencePages(entries: readonly Entry[]): Map<string, string> {
  // An export is described at the first entry point that exports it, any other type at the first that mentions it.
  const homes = new Map<string, Home>();
  for (const entry of entries) {
    for (const declaration of entry.declarations) {
      const key = keyOf(declaration);
      if (declaration.exportedAs.length > 0 && !homes.has(key))
        homes.set(key, { entry, declaration });
    }
  }
  return new Map(entries.map((entry) => [`${entry.name}.md`, pageOf(entry, homes)]));
}

function pageOf(entry: Entry, homes: Map<string, Home>): string {
  const { declarations, values } = entry;
  const byName = new Map(declarations.map((one) => [one.name, one]));
  const exported = declarations.filter(({ exportedAs }) => exportedAs.length > 0);
  const sections = Object.entries(groups)
    .map(([title, kinds]) => {
      const kindOf = (one: Declaration) => (values.includes(nameOf(one)) ? one.kind : "type");
      return { title, members: exported.filter((one) => kinds.includes(kindOf(one))) };
    })
    .filter(({ members }) => members.length > 0);

  // Declarations that are shown on this page. Those that are not exported join as they are mentioned.
  const shown = new Set(exported.filter((one) => homes.get(keyOf(one))?.entry === entry));
  function link(one: Declaration, text = nameOf(one)): string {
    const home = homes.get(keyOf(one)) ?? { entry, declaration: one };
    homes.set(keyOf(one), home);
    if (home.entry === entry) shown.add(home.declaration);
    const page = home.entry === entry ? "" : `${home.entry.name}.md`;
    return `[${text}](${page}#${anchorOf(home.declaration, home.entry)})`;
  }

  function describe(one: Declaration): string {
    const words = new Set(one.code.replace(/\/\*[^]*?\*\/|"[^"]*"/g, "").match(/\b[A-Z]\w*/g));
    const used = [...words]
      .flatMap((word) => byName.get(word) ?? [])
      .filter((other) => other !== one && !isInternal(other, one));
    const isTypeOnly = !groups.Types.includes(one.kind) && !values.includes(nameOf(one));
    const [, ...aliases] = one.exportedAs;
    const code = withoutReadonly(one.code)
      .replace(/^ +(#private;|private .*)\n/gm, "")
      .replace(/^ +/gm, (indent) => indent.replaceAll("    ", "  "))
      .replace(/\b[A-Z]\w*_\d\b/g, (word) => byName.get(word)?.exportedAs[0] ?? word);
    const [prose = "", example] = one.docstring.split("\n@example\n");
    return paragraphs(
      `### ${nameOf(one)}`,
      markdownOf(prose),
      isTypeOnly && exported.includes(one) && "Only its type is exported.",
      aliases.length > 0 && `Also exported as \`${aliases.join("`, `")}\`.`,
      example !== undefined && example,
      `\`\`\`typescript\n${code}\n\`\`\``,
      used.length > 0 && `See ${used.map((other) => link(other)).join(", ")}.`,
    );
  }

  /** A class that no entry point exports is internal, unless an export inherits from it. */
  function isInternal(one: Declaration, user: Declaration): boolean {
    const isBase = user.code.includes(` extends ${one.name} `);
    if (isBase || homes.has(keyOf(one))) return false;
    return one.kind === "class" || internalTypes.has(one.name);
  }

  const texts = new Map<Declaration, string>();
  for (const one of shown) texts.set(one, describe(one));
  const section = (title: string, members: readonly Declaration[]) =>
    members.some((one) => shown.has(one)) &&
    paragraphs(`## ${title}`, ...members.flatMap((one) => texts.get(one) ?? []));
  const index = sections.map(({ title, members }) => {
    const links = members.flatMap((one) => one.exportedAs.map((name) => link(one, name)));
    return `**${title}:** ${[...new Set(links)].join(", ")}`;
  });
  return `${paragraphs(
    // The title `patina/client` alone would take the anchor of `PatinaClient`.
    `# Exports of ${entry.specifier}`,
    "Properties are read-only unless marked as writable. [Patina as a library](../reference/library.md) lists the entry points and their guides.",
    ...index,
    ...sections.map(({ title, members }) => section(title, members)),
    section(
      "Types that are not exported",
      declarations.filter((one) => !exported.includes(one)),
    ),
  )}\n`;
}

function nameOf({ name, exportedAs }: Declaration): string {
  return exportedAs[0] ?? name;
}

/** Of two headings that differ only in case, the second gets a number. Functions come first. */
function anchorOf(one: Declaration, { values }: Entry): string {
  const name = nameOf(one);
  const anchor = name.toLowerCase();
  const isSecond = !values.includes(name) && values.some((value) => value.toLowerCase() === anchor);
  return isSecond ? `${anchor}-1` : anchor;
}

/**
 * Identifies a declaration across entry points. They rename types, so names count only where there is no docstring, and
 * without the number that API Extractor adds.
 */
function keyOf({ docstring, code }: Declaration): string {
  return docstring + code.replace(docstring === "" ? /_\d\b/g : /\b[A-Z]\w*/g, "");
}

/** Nearly every property is read-only, so the pages mark the others, except in the patterns of `Extract` and `extends`. */
function withoutReadonly(code: string): string {
  return code
    .replace(/^ +\w+\??: (?!"|infer ).*/gm, "$& // writable")
    .replace(/^( +)readonly (?=\w+\??: )/gm, "$1");
}

function markdownOf(docstring: string): string {
  return docstring
    .replace(/\s*@param (\w+)/g, "\n\n`$1`:")
    .replace(/\s*@returns/g, "\n\n**Returns**")
    .replace(/\s*@throws/g, "\n\n**Throws**")
    .replace(/`?docs\/([\w/-]+\.md)`?/g, "[$1](../$1)");
}

function paragraphs(...texts: readonly (string | false)[]): string {
  return texts.filter(Boolean).join("\n\n");
}
