/** The interactive shell: line editing, history, completion and Ctrl-C. */
import { createInterface, type Interface } from "node:readline/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { CliError } from "../common/exit-codes.ts";
import type { Terminal } from "../common/terminal.ts";
import { complete, type Completion } from "./completion.ts";
import { runStatement } from "./dot-commands.ts";
import { History, historySize } from "./history.ts";
import { SchemaDraft } from "../../base/sqlite/schema-draft.ts";
import type { Session } from "./session.ts";
import { StatementReader } from "./statements.ts";

/** Typing waits while the names for a completion are fetched, but no longer than this. */
const completionWaitMs = 1000;

export class Prompt {
  readonly #terminal: Terminal;
  readonly #history: History;
  readonly #reader = new StatementReader(null);
  #readline: Interface | null = null;
  /** Readline's own list, which it fills line by line. */
  #recalled: string[] = [];
  /** Lines that were typed or pasted ahead. */
  #queue: string[] = [];
  /** The lines of the unfinished statement. */
  #typed: string[] = [];
  /** Set while a line is awaited. It gets null on Ctrl-C and at the end of the input. */
  #waiting: ((line: string | null) => void) | null = null;
  #isClosed = false;
  #names = new SchemaDraft([]);

  constructor(terminal: Terminal) {
    this.#terminal = terminal;
    this.#history = new History(terminal);
  }

  /** Reads a new line: one that was pasted ahead must not count as an answer. */
  ask(prompt: string): Promise<string | null> {
    if (this.#isClosed) return Promise.resolve(null);
    this.#recalled.splice(0, Infinity, ...this.#history.entries);
    this.#readline?.setPrompt(prompt);
    this.#readline?.prompt(true);
    return new Promise((resolve) => (this.#waiting = resolve));
  }

  /** Runs until `.quit` or Ctrl-D. */
  async run(session: Session): Promise<void> {
    const readline = this.#open(session);
    try {
      while (!session.isDone) {
        const first = session.isInTransaction ? "patina*> " : "patina> ";
        const prompt = this.#reader.isOpen ? "...> ".padStart(first.length) : first;
        const line = this.#queue.shift() ?? (await this.ask(prompt));
        if (line !== null) await this.#take(session, line);
        else if (this.#isClosed) break;
        else this.#endStatement();
      }
      if (this.#endStatement()) this.#terminal.complain("the unfinished statement was not run");
    } finally {
      readline.close();
    }
  }

  async #take(session: Session, line: string): Promise<void> {
    this.#typed.push(line);
    // Readline redraws the prompt for pasted lines and when the window is resized.
    this.#readline?.setPrompt("");
    try {
      const statements = this.#reader.take(line);
      if (!this.#reader.isOpen) this.#history.add(this.#typed.splice(0).join("\n"));
      for (const statement of statements) await runStatement(session, statement);
    } catch (error) {
      if (!(error instanceof CliError)) throw error;
      this.#terminal.complain(`${this.#terminal.paintTalk("red", "error:")} ${error.message}`);
      // What follows may depend on the failed statement, as a COMMIT does.
      const skipped = this.#queue.splice(0).filter((one) => one.trim() !== "");
      if (this.#endStatement() || skipped.length > 0)
        this.#terminal.complain("the rest of the input was skipped");
    }
  }

  /** Discards the unfinished statement, but keeps it in the history. @returns whether there was one */
  #endStatement(): boolean {
    this.#history.add(this.#typed.splice(0).join("\n"));
    return this.#reader.end().length > 0;
  }

  #open(session: Session): Interface {
    const readline: Interface = createInterface({
      input: process.stdin,
      output: process.stdout.isTTY ? process.stdout : process.stderr,
      history: this.#recalled,
      historySize,
      completer: (line: string) => this.#complete(session, line, readline.line.slice(line.length)),
    });
    const interrupt = (): void => {
      this.#queue = [];
      if (this.#waiting === null) return session.interrupt();
      readline.write(null, { ctrl: true, name: "e" });
      this.#terminal.complain("^C");
      readline.setPrompt("");
      // Readline has no call that abandons a line and leaves it on the screen.
      Object.assign(readline, { line: "", cursor: 0, prevRows: 0 });
      this.#give(null);
    };
    process.on("SIGINT", interrupt);
    this.#readline = readline
      .on("history", (recalled) => (this.#recalled = recalled))
      .on("line", (line) => (this.#waiting === null ? this.#queue.push(line) : this.#give(line)))
      .on("SIGINT", interrupt)
      .on("SIGCONT", () => readline.prompt(true))
      .on("close", () => {
        process.off("SIGINT", interrupt);
        this.#isClosed = true;
        if (this.#waiting !== null) this.#terminal.complain("");
        this.#give(null);
      });
    return readline;
  }

  #give(line: string | null): void {
    const waiting = this.#waiting;
    this.#waiting = null;
    if (line !== null) this.#readline?.setPrompt("");
    waiting?.(line);
  }

  async #complete(session: Session, before: string, after: string): Promise<Completion> {
    // Keywords are still completed if the node is down, or the token may not read the schema.
    const refreshed = session.client.schema().then((statements) => {
      if (statements.join() !== this.#names.base.join()) this.#names = new SchemaDraft(statements);
    });
    const waited = sleep(completionWaitMs, null, { ref: false });
    await Promise.race([refreshed.catch(() => {}), waited]);
    return complete([...this.#typed, before].join("\n"), after, this.#names);
  }
}
