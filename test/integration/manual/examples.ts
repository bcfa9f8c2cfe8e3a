/** The examples of the manual: every fenced block of every page, and what `patina` is told in the text. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

export interface Example {
  readonly page: string;
  readonly line: number;
  readonly language: string;
  readonly text: string;
  /** What the page shows right below it as the output. */
  readonly shown: string | null;
}

export const root = join(import.meta.dirname, "../../..");

/** `README.md`, `CONTRIBUTING.md` and all under `docs/`, as paths from the root. */
export const pages: readonly string[] = [
  "README.md",
  "CONTRIBUTING.md",
  ...readdirSync(join(root, "docs"), { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".md"))
    .map((name) => join("docs", name))
    .toSorted(),
];

export const textOf = (page: string): string => readFileSync(join(root, page), "utf8");

/** Blocks that show what a command has printed. */
const outputs = new Set(["text", "json"]);

export const examplesOf = (page: string): Example[] => examplesIn(page, textOf(page));

export function examplesIn(page: string, text: string): Example[] {
  const blocks = [...text.matchAll(/^```(\S*)\n([\s\S]*?)^```$/gm)];
  return blocks.map(({ index, 0: all, 1: language = "", 2: body = "" }, at) => {
    const next = blocks[at + 1];
    const isNext = next !== undefined && text.slice(index + all.length, next.index).trim() === "";
    const isShown = language === "sh" && isNext && outputs.has(next[1] ?? "");
    const line = text.slice(0, index).split("\n").length;
    return { page, line, language, text: body, shown: isShown ? (next[2] ?? "") : null };
  });
}

/** `patina` with its words, from shell examples and from code in the text. Quoted words are left out. */
export function commandLinesOf(page: string): string[][] {
  const text = textOf(page);
  const inText = text.replace(/^```[\s\S]*?^```$/gm, "").matchAll(/`([^`]+)`/g);
  const codes = [
    ...examplesOf(page).flatMap(({ language, text: body }) => (language === "sh" ? [body] : [])),
    ...[...inText].map(([, code = ""]) => code),
  ];
  return codes
    .flatMap((code) =>
      code
        .replace(/\\\n/g, " ")
        .replace(/"(\\.|[^"])*"|'[^']*'/g, "…")
        .split(/\n|;|&&|\||\bdo\b/),
    )
    .map(
      (line) =>
        /^\s*(?:\w+=\S* )*(?:npx )?patina (.*?)(?: [#&>\d]*>.*| #.*| &.*)?$/.exec(line)?.[1] ?? "",
    )
    .filter((words) => words !== "")
    .map((words) => words.trim().split(/\s+/));
}
