/** A node gets its clock, timers, randomness, files, processes and network only in ways that a simulated host replaces. */
import { expect, test } from "vitest";
import {
  copiedPackages,
  packageOf,
  replacedModules,
  sharedModules,
} from "../../runtime/lab/os/builtins/modules.ts";
import { importsOf, type Rule } from "./rules.ts";
import { codeFiles, sourceFile } from "./source-tree.ts";

/** The packages of the parts that `docs/reference/simulated-world.md` names as not simulated. */
const outside = /^(@matrixai\/quic|@electric-sql\/pglite|@opentelemetry\/|vite$)/;
/** Globals that reach the real machine, and that `runtime/lab/os/builtins/globals.ts` does not replace. */
const unreplaced = /^(MessageChannel|BroadcastChannel|Temporal|WebAssembly|navigator|console)$/;
const remedy = "add it to runtime/lab/os/builtins, or do without it";

const hostRule: Rule = ({ path, text, tokens }) => {
  const problems: string[] = [];
  for (const { from } of importsOf(tokens)) {
    const name = packageOf(from);
    const isKnown = name in replacedModules || sharedModules.has(name) || copiedPackages.has(name);
    if (!isKnown && !from.startsWith(".") && !outside.test(from))
      problems.push(`${path} imports ${from}, which a simulated host lacks: ${remedy}`);
  }
  for (const [, list = "", module = ""] of text.matchAll(
    /^import \{([^}]*)\} from "node:(.*)"/gm,
  )) {
    const provided = replacedModules[module];
    for (const [name = ""] of list.split(",").map((one) => one.trim().split(" "))) {
      if (provided !== undefined && name !== "" && name !== "type" && !(name in provided))
        problems.push(`${path} imports ${name} of node:${module}: ${remedy}`);
    }
  }
  tokens.forEach(({ kind, text: word, line }, i) => {
    const [before, after] = [tokens[i - 1]?.text, tokens[i + 1]?.text];
    if (kind === "word" && unreplaced.test(word) && before !== "." && after !== ":")
      problems.push(`${path}:${line} uses ${word}: ${remedy}`);
    if (word === "let" && before === "export")
      problems.push(
        `${path}:${line} exports a variable: a simulated thread would miss its changes`,
      );
  });
  return problems;
};

test("a node's code uses only what a simulated host provides", () => {
  const ofNode = /^(core|runtime\/(base|engine|front|node|cli\/agent))\//;
  const files = codeFiles().filter(({ path }) => ofNode.test(path));
  expect(files.flatMap(hostRule)).toEqual([]);
});

test.each([
  ['import { Utf8Stream } from "node:fs";', 1],
  ['import { type Stats, statSync as stat } from "node:fs";', 0],
  ['import { gzip } from "node:zlib";', 1],
  ['const { fork } = await import("node:cluster");', 1],
  ['import { nanoid } from "nanoid";', 1],
  ["const now = Temporal.Now.instant();", 1],
  ["export let count = 0;", 1],
  ["setTimeout(() => Date.now() + Math.random());", 0],
])("%s has %d problems", (text, count) => {
  expect(hostRule(sourceFile("runtime/node/x.ts", text))).toHaveLength(count);
});
