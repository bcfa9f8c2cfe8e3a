/**
 * Finds which tables statements use, for the check of rights (`sql-inspector.ts`), without blocking others: cheap ones on this
 * thread, the rest in a process that is killed if one takes too long. The process handles one at a time and lets the API tokens
 * take turns, so that one caller's costly statements cannot delay other callers.
 */
import { type CalledChild, callChild } from "../../base/process/child.ts";
import { machineMs } from "../../base/process/clock.ts";
import { FairQueue } from "../../base/process/fair-queue.ts";
import { expectGrowth } from "../../base/process/memory-use.ts";
import type { Draft } from "../../base/sqlite/schema-draft.ts";
import { PrepareCost } from "./prepare-cost.ts";
import type { Inspected, InspectorCalls } from "./inspector-messages.ts";
import { namesOwn } from "./own-tables.ts";
import { SqlInspector } from "./sql-inspector.ts";

/** The CPU time allowed for preparing a statement, plus some per character: long row lists are slow to parse. */
const maxWorkMs = 2_000;
const maxWorkMsOfCharacter = 0.25e-3;
/** A draft (a trial run of a schema change) gets this many times as long: it copies the schema, which each ALTER rereads. */
const draftFactor = 5;
/** The limit in wall time, if the system does not report CPU time. */
const maxWaitMs = 20_000;
/** How long the process may take to start on a busy machine. */
const maxStartMs = 60_000;
const maxStarts = 3;
const checkEveryMs = 100;
const idleMs = 300_000;
/** Longer statements are not cached. */
const maxCachedLength = 16_384;
const maxCached = 2_048;

interface Waiting {
  readonly sql: string;
  readonly who: string;
  readonly texts: boolean;
  /** `sql` changes the schema, and is to be drafted instead of inspected. */
  readonly isDraft?: true;
  done(found: Inspected | Draft): void;
}

interface Head extends Waiting {
  sinceMs: number;
  /** Whether the process has confirmed that it started on this statement. */
  isBegun: boolean;
  isOverdue?: true;
  /** The process's CPU time when it started on the statement; null before that, or if unknown. */
  workedMs: number | null;
}

type Process = CalledChild<InspectorCalls>;

const tooHard: Inspected = {
  inspection: {
    type: "refused",
    why: "the statement takes too long to prepare",
    hint: "split it into statements with fewer joins, windows or subqueries",
  },
  prompt: false,
};

/** Not cached, since other work may have taken the memory. */
const tooLarge: Inspected = {
  inspection: {
    type: "refused",
    why: "the node has too little memory to prepare the statement",
    hint: "use fewer nested subqueries, or raise limits.memory",
  },
  prompt: false,
};

/** The result if the process never got to the statement. */
const noProcess: Inspected = {
  inspection: {
    type: "refused",
    why: "could not start the process that inspects statements",
    hint: "try again in a moment; the machine may be overloaded",
  },
  prompt: false,
};

export class Inspections {
  readonly #schema: () => readonly string[];
  readonly #workMs: number;
  readonly #inline: SqlInspector;
  /** Estimates how long a statement takes to prepare. Built on first use after each schema change. */
  #prepareCost: PrepareCost | null = null;
  readonly #cache = new Map<string, Inspected>();
  readonly #queue = new FairQueue<Waiting>();
  /** The statement that the process is working on, and since when. */
  #head: Head | null = null;
  #process: Process | null = null;
  /** How often in a row the process exited before starting on a statement. */
  #failedStarts = 0;
  /** Whether the process has been sent the current schema. */
  #hasSchema = false;
  /** Whether the schema has changed since the current statement was sent. */
  #stale = false;
  #timer: NodeJS.Timeout | null = null;

  /**
   * @param schema `CREATE` statements, see `SchemaInfo`.
   * @param workMs the CPU time allowed for preparing one statement.
   */
  constructor(schema: () => readonly string[], workMs = maxWorkMs) {
    this.#workMs = workMs;
    this.#schema = schema;
    this.#inline = new SqlInspector(schema);
  }

  /**
   * @param who the name of the caller's token.
   * @param texts whether to also report the variables that are stored in or compared with TEXT columns, and
   *   the result's columns.
   */
  inspect(sql: string, who: string | null, texts = false): Inspected | Promise<Inspected> {
    const known = this.#cache.get(sql);
    if (known !== undefined && (!texts || known.texts !== undefined)) return known;
    this.#prepareCost ??= new PrepareCost(this.#inline.definitions());
    if (this.#prepareCost.isCheap(sql)) {
      const found = {
        inspection: this.#inline.inspect(sql),
        // The conflicts view grows with the schema, so it may be slow to prepare.
        prompt: !namesOwn(sql),
        texts: texts ? this.#inline.textVariables(sql) : undefined,
        columns: texts ? this.#inline.columns(sql) : undefined,
      };
      this.#addToCache(sql, found);
      return found;
    }
    return new Promise((done: (found: Inspected) => void) => {
      const waiting = { sql, who: who ?? "", texts, done };
      this.#queue.push(waiting, waiting.who);
      this.#next();
    });
  }

  /** Drafts a schema change in the process, since SQLite prepares every view for it. An `Inspected` says why it gave up. */
  draft(script: string): Promise<Draft | Inspected> {
    return new Promise((done) => {
      this.#queue.push({ sql: script, who: "", texts: false, isDraft: true, done }, "");
      this.#next();
    });
  }

  /** Call after a schema change, which invalidates all cached results. */
  discard(): void {
    this.#inline.discard();
    this.#prepareCost = null;
    this.#cache.clear();
    this.#hasSchema = false;
    this.#stale = true;
  }

  close(): void {
    this.#inline.close();
    this.#stopProcess();
    while (this.#queue.size > 0) this.#queue.shift()?.done(tooHard);
    this.#finish(tooHard);
  }

  #next(): void {
    const waiting = this.#head === null ? this.#queue.shift() : undefined;
    if (waiting !== undefined) this.#begin(waiting);
  }

  #begin(waiting: Waiting): void {
    const process = (this.#process ??= this.#start());
    const schema = this.#hasSchema ? null : this.#schema();
    this.#hasSchema = true;
    this.#stale = false;
    const head: Head = { ...waiting, sinceMs: machineMs(), isBegun: false, workedMs: null };
    this.#head = head;
    expectGrowth();
    void process.calls.call("prepare", schema).then(() => {
      this.#failedStarts = 0;
      head.isBegun = true;
      head.sinceMs = machineMs();
      head.workedMs = process.child.workedMs();
    });
    const answer = waiting.isDraft
      ? process.calls.call("draft", waiting.sql)
      : process.calls.call("inspect", waiting.sql, waiting.texts);
    void answer.then((found) => {
      if (this.#process === process) this.#finish(found);
    });
    this.#watch(checkEveryMs);
  }

  #start(): Process {
    this.#hasSchema = false;
    const ended = (): void => {
      if (this.#process !== process) return;
      this.#process = null;
      if (this.#head?.isBegun === false) this.#startAgain(this.#head);
      else this.#finish(this.#head?.isOverdue ? tooHard : tooLarge);
    };
    const process: Process = callChild(new URL("./inspector-main.ts", import.meta.url), ended, {
      stopIfIdle: () => this.#head === null && this.#stopProcess(),
    });
    return process;
  }

  /** Retries: the process died before it started on the statement, so the statement is not to blame. */
  #startAgain(head: Head): void {
    if (++this.#failedStarts >= maxStarts) {
      this.#failedStarts = 0;
      this.#finish(noProcess);
      return;
    }
    this.#begin(head);
  }

  #finish(found: Inspected | Draft): void {
    const head = this.#head;
    if (head === null) return;
    this.#head = null;
    if (this.#stale && found !== tooHard && found !== tooLarge) this.#begin(head);
    else {
      if (found !== noProcess && found !== tooLarge && !head.isDraft)
        this.#addToCache(head.sql, found as Inspected);
      head.done(found);
    }
    // Other tokens' statements that arrived meanwhile run before this token's next one.
    this.#queue.moveLast(head.who);
    this.#next();
    if (this.#head === null) this.#watch(idleMs);
  }

  #addToCache(sql: string, found: Inspected): void {
    if (sql.length > maxCachedLength) return;
    if (this.#cache.size >= maxCached) this.#cache.clear();
    this.#cache.set(sql, found);
  }

  #watch(delayMs: number): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.#checkTimeout(), delayMs);
    this.#timer.unref();
  }

  #checkTimeout(): void {
    const head = this.#head;
    if (head === null) {
      this.#stopProcess();
      return;
    }
    const workedMs = this.#process?.child.workedMs() ?? null;
    let [spentMs, maxMs] = [machineMs() - head.sinceMs, head.isBegun ? maxWaitMs : maxStartMs];
    if (workedMs !== null && head.workedMs !== null) {
      [spentMs, maxMs] = [
        workedMs - head.workedMs,
        this.#workMs * (head.isDraft ? draftFactor : 1),
      ];
    }
    if (spentMs > maxMs + maxWorkMsOfCharacter * head.sql.length) {
      head.isOverdue = true;
      this.#process?.child.kill();
    } else this.#watch(checkEveryMs);
  }

  #stopProcess(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    const process = this.#process;
    this.#process = null;
    process?.child.kill();
  }
}
