import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { sourceText } from "../../../experiments/framework/page.ts";
import { commitOf } from "../../../runtime/cli/experiment/experiment-source.ts";
import { temporaryFolder } from "../../support/patina-process.ts";

test("a clone names its commit and changed sources, and a package inside it names none", () => {
  const folder = temporaryFolder();
  onTestFinished(() => folder.remove());
  const cwd = folder.path(".");
  const git = (...words: string[]): string =>
    execFileSync("git", words, { cwd, encoding: "utf8", stdio: "pipe" }).trim();
  git("init");
  expect(commitOf(cwd)).toEqual({});
  git("config", "user.name", "Test");
  git("config", "user.email", "test@example.com");
  git("commit", "--allow-empty", "--no-gpg-sign", "--message", "Begin");
  const commit = git("rev-parse", "HEAD");

  mkdirSync(folder.path("experiments/01"), { recursive: true });
  writeFileSync(folder.path("experiments/01/results.json"), "{}");
  expect(commitOf(cwd)).toEqual({ commit });
  writeFileSync(folder.path("experiments/01/run.ts"), "");
  expect(commitOf(cwd)).toEqual({ commit, modified: true });

  mkdirSync(folder.path("node_modules/patina"), { recursive: true });
  expect(commitOf(folder.path("node_modules/patina"))).toEqual({});
});

test.each([
  [{ commit: "0123456789", patina: "1+a" }, "Measured at commit `01234567`."],
  [{ commit: "0123456789", modified: true }, "with uncommitted changes"],
  [{ patina: "1+a" }, "Measured with Patina 1+a."],
  [{ publishedIn: "0123456789" }, "from commit `01234567` or earlier"],
  [{}, "The run recorded no commit."],
] as const)("the page of a run with %j says: %s", (source, words) => {
  expect(sourceText(source)).toContain(words);
});
