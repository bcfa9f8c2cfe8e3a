import { expect, test } from "vitest";
import { parseEnvironmentFile } from "../../../../../runtime/cli/setup/environment-file.ts";

const parse = (text: string) => Object.fromEntries(parseEnvironmentFile(text, "env"));

test.each([
  ["A=1\n\n# note\n; note\n  B = two words  \r\n", { A: "1", B: "two words" }],
  ["A=1 # not a comment", { A: "1 # not a comment" }],
  ["A=1\nA=2\nB=", { A: "2", B: "" }],
  ["A=one\\\n two", { A: "one two" }],
  ["A=a\\\\b\\n\\ ", { A: "a\\bn " }],
  ['A=it\'s "so"', { A: 'it\'s "so"' }],
  ["A='a\\b\n\"c\" '", { A: 'a\\b\n"c" ' }],
  ['A="\\"\\$x\\n\\\ny"', { A: '"$x\\ny' }],
  ["A='a' \"b\" c", { A: "abc" }],
])("%j is read by systemd's rules", (text, variables) => {
  expect(parse(text)).toEqual(variables);
});

test.each([
  ["A=1\nexport B=secret", "env:2: systemd ignores a line that begins with export"],
  ["secret", "env:1: systemd would not read this line"],
  ["A.B=secret", "env:1: systemd would not read this line"],
  ["A='secret\nB=2", "env:1: systemd would not read this line"],
  ["# secret \\\nA=1", "env:1: releases of systemd differ"],
  ["\uFEFFA=secret", "byte-order mark"],
])("%j is refused, without being quoted", (text, message) => {
  expect(() => parse(text)).toThrow(message);
  expect(() => parse(text)).not.toThrow("secret");
});
