/** Finds the lines of a user's file that never ran in a simulation, from V8's block coverage. */
import type { Profiler } from "node:inspector";
import type { Node, Token } from "acorn";
import { simple } from "acorn-walk";
import { type Source, tokenIndex } from "./source.ts";

/**
 * A line is judged by its first word, and an `if` with its statement on the same line by that statement. A `throw` is
 * not meant to run.
 * @param offsetOf finds a position of the source in the code that V8 ran. Leave it out if Node.js loaded the file
 */
export function unreachedLines(
  source: Source,
  functions: readonly Profiler.FunctionCoverage[],
  offsetOf = (offset: number): number => offset,
): number[] {
  const isMissed = new Uint8Array(offsetOf(source.text.length));
  // V8 lists a range before those within it.
  for (const { count, startOffset, endOffset } of functions.flatMap(({ ranges }) => ranges))
    isMissed.fill(Number(count === 0), startOffset, endOffset);
  const judged = judgedOffsets(source);
  const throws: Node[] = [];
  simple(source.tree, { ThrowStatement: (node) => void throws.push(node) });

  const lines: number[] = [];
  let lineStart = 0;
  for (const [i, text] of source.text.split("\n").entries()) {
    // A line without a word only continues a range.
    const offset = judged.get(i + 1) ?? (lines.at(-1) === i ? lineStart : null);
    lineStart += text.length + 1;
    if (offset === null || isMissed[offsetOf(offset)] !== 1) continue;
    if (!throws.some(({ start, end }) => start <= offset && offset < end)) lines.push(i + 1);
  }
  return lines;
}

/** By line, the offset of the word that decides it. */
export function judgedOffsets(source: Source): Map<number, number> {
  const { tokens, tree } = source;
  const judged = new Map<number, number>();
  const lineOf = ({ loc }: Token | Node): number => loc?.start.line ?? 0;
  for (const token of tokens.filter(isWord).reverse()) judged.set(lineOf(token), token.start);
  simple(tree, {
    IfStatement(node) {
      const before = tokens[tokenIndex(source, node.start) - 1];
      const first = judged.get(lineOf(node));
      const beginsLine =
        first === node.start || (before?.type.keyword === "else" && first === before.start);
      const { consequent } = node;
      const statement = consequent.type === "BlockStatement" ? consequent.body[0] : consequent;
      if (beginsLine && statement && lineOf(statement) === lineOf(node))
        judged.set(lineOf(node), statement.start);
    },
  });
  return judged;
}

function isWord({ type: { keyword, label } }: Token): boolean {
  return keyword !== undefined || ["name", "privateId", "num", "string", "regexp"].includes(label);
}
