/** The command history of `patina sql`. Statements may hold secrets, so only the owner can read the file. */
import { appendFileSync, chmodSync, statSync, readFileSync, writeFileSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { lexemes } from "../../../core/sql/sql-text.ts";
import { systemReason } from "../common/exit-codes.ts";
import type { Terminal } from "../common/terminal.ts";

export const historySize = 2000;

export class History {
  /** Newest first, as readline has them. */
  readonly entries: string[] = [];
  /** Null if the history is not saved. */
  #path: string | null;
  readonly #terminal: Terminal;

  constructor(terminal: Terminal) {
    this.#terminal = terminal;
    this.#path = (process.env["PATINA_HISTORY"] ?? join(homedir(), ".patina_history")) || null;
    this.#withFile((path) => {
      // It may be missing, or be /dev/null.
      if (statSync(path, { throwIfNoEntry: false })?.isFile() !== true) return;
      chmodSync(path, 0o600);
      const lines = readFileSync(path, "utf8")
        .split("\n")
        .filter((line) => line !== "");
      const kept = lines.slice(-historySize);
      if (lines.length > 2 * historySize) writeFileSync(path, `${kept.join("\n")}\n`);
      this.entries.push(...kept.reverse());
    });
  }

  /** A statement of several lines becomes one entry. */
  add(text: string): void {
    let [joined, at] = ["", 0];
    for (const { text: part, from, to } of lexemes(text, true)) {
      joined += text.slice(at, from).replace(/\n\s*/, " ");
      if (part.startsWith("--") && to < text.length)
        joined += `/*${part.slice(2).replaceAll("*/", "* /")} */`;
      else if (part.startsWith("'") && part.includes("\n"))
        joined += `(${part.replaceAll("\n", "' || char(10) || '")})`;
      else joined += part.startsWith("/*") ? part.replace(/\n\s*/g, " ") : part;
      at = to;
    }
    if (joined.trim() === "" || joined === this.entries[0]) return;
    this.entries.unshift(...joined.split("\n").reverse());
    // Appending keeps the entries of other shells that run at the same time.
    this.#withFile((path) => appendFileSync(path, `${joined}\n`, { mode: 0o600 }));
  }

  #withFile(work: (path: string) => void): void {
    try {
      if (this.#path !== null) work(this.#path);
    } catch (error) {
      this.#terminal.complain(
        `warning: history is not saved in ${this.#path}: ${systemReason(error)}`,
      );
      this.#path = null;
    }
  }
}
