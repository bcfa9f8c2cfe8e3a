/**
 * Records which batches of a file were imported, so that an import of rows without a key can resume without duplicates. A batch is
 * recorded before it is sent and after it is answered. If the answer is missing, the next run sends it with the same idempotency
 * key.
 *
 * A journal has two names (hard links): one from the file's path, which finds it after the file was corrected, and one from the
 * file's first bytes, which finds it for a copy. A run locks both names.
 */
import { unlessThrown } from "../../../core/base/unless-thrown.ts";
import { isRecent } from "../../../core/clock/stored-time.ts";
import { createHash, randomUUID } from "node:crypto";
import {
  appendFileSync,
  existsSync,
  linkSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
} from "node:fs";
import { homedir } from "node:os";
import { dirname, join, relative, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import Database from "better-sqlite3";
import { type PatinaClient, PatinaError } from "../../client/client.ts";
import { parameterText } from "../../client/parameter-text.ts";
import { quoteName } from "../../../core/sql/quoting.ts";
import { CliError, exitCodes, systemReason, usageError } from "../common/exit-codes.ts";
import { headBytes, type Input } from "./input.ts";
import type { Group, ImportFlags } from "./source.ts";
import { tableOf } from "./statements.ts";
import { makeFolder, syncFolder } from "../../engine/store/file/sync.ts";

export interface Batch {
  readonly groups: number;
  readonly hash: string;
  readonly key: string;
  readonly table: string;
  readonly node: { readonly id: string; readonly actor: string; readonly name: string };
  readonly time: number;
  isWritten?: true;
}

/** A line of the journal: a batch about to be sent, the outcome of the last batch, or the end of the whole import. */
type Line = Batch | "written" | "refused" | "finished";

/** How long a node keeps idempotency keys by default. */
const keyLifetimeMs = 24 * 3600 * 1000;
const lockRetryMs = 250;

export class Journal {
  /** The batches of earlier runs that this one has not reached yet. */
  earlier: Batch[] = [];
  wasFinished = false;
  /** Whether the earlier run's file began with the same bytes. If so, differing rows mean the same file was parsed differently. */
  isOfSameContent = false;
  readonly #locks: Database.Database[] = [];
  readonly #path: string;
  readonly #node: Batch["node"];
  #otherPath = "";
  #isLinked = false;

  private constructor(path: string, node: Batch["node"]) {
    this.#path = path;
    this.#node = node;
    this.#read();
  }

  /** Waits while another process has the journal open. @throws CliError, PatinaError */
  static async open(
    client: PatinaClient,
    input: Input,
    flags: ImportFlags,
    table = "",
    signal?: AbortSignal,
  ): Promise<Journal> {
    const file = input.path;
    const status = await client.status({ allHeads: true });
    const state = process.env["XDG_STATE_HOME"] || join(homedir(), ".local", "state");
    const what = JSON.stringify([file === "-" ? file : resolve(file), flags.table?.toLowerCase()]);
    const node = { id: status.node_id, actor: status.actor_id, name: status.name };
    const members = await client.members();
    const actors = new Set([...members.map((m) => m.actor_id), ...Object.keys(status.heads)]);
    const isOurs = ({ earlier: [first] }: Journal): boolean =>
      first === undefined || first.node.id === node.id || actors.has(first.node.actor);
    // Each cluster that the file went to has a journal of its own.
    const find = (stem: string): Journal => {
      for (let n = 1; ; n++) {
        const journal = new Journal(`${stem}.${n}`, node);
        if (isOurs(journal)) return journal;
      }
    };
    const folder = join(state, "patina", "imports");
    const ofTable = join(folder, digest(table.toLowerCase()));
    const choose = (): Journal => {
      const byPath = find(join(folder, digest(what)));
      const byContent = find(join(ofTable, digest(input.head.subarray(0, headBytes))));
      byContent.isOfSameContent = true;
      const [one, other] = byContent.earlier.length > 0 ? [byContent, byPath] : [byPath, byContent];
      one.#otherPath = other.#path;
      return one;
    };
    let journal = choose();
    // The holder of the lock may have written between the reading and the locking.
    while (!journal.#lock(join(folder, "locks")) || !journal.#equals(choose())) {
      journal.close();
      input.note("waiting for another import of this file to end");
      await sleep(lockRetryMs);
      if (signal?.aborted === true) throw new CliError(exitCodes.interrupted, "interrupted");
      journal = choose();
    }
    try {
      const tables = table === "" ? journal.earlier.map((batch) => batch.table) : [table];
      const isEmptied = await isEmpty(client, tables);
      if (isEmptied || flags.again === true || journal.earlier.length === 0) journal.discard();
      if (isEmptied && table !== "" && existsSync(ofTable)) {
        // The rows of the other files are gone too.
        for (const path of readdirSync(ofTable).map((name) => join(ofTable, name)))
          if (isOurs(new Journal(path, node))) journal.#change(() => rmSync(path, { force: true }));
      }
      return journal;
    } catch (error) {
      journal.close();
      throw error;
    }
  }

  close(): void {
    for (const lock of this.#locks.splice(0)) lock.close();
  }

  /** Node.js has no file locks, so these are SQLite's. They end with the process. @returns false if one is taken. */
  #lock(folder: string): boolean {
    return this.#change(() => {
      makeFolder(folder, 0o700);
      try {
        for (const path of [this.#path, this.#otherPath].sort()) {
          const lock = new Database(join(folder, digest(relative(folder, path))), { timeout: 0 });
          this.#locks.push(lock);
          lock.exec("BEGIN EXCLUSIVE");
        }
        return true;
      } catch (error) {
        if ((error as { code?: string }).code === "SQLITE_BUSY") return false;
        throw error;
      }
    });
  }

  #equals(other: Journal): boolean {
    const hasSameNames = this.#path === other.#path && this.#otherPath === other.#otherPath;
    return hasSameNames && isDeepStrictEqual(this, other);
  }

  #read(): void {
    const text = unlessThrown(() => readFileSync(this.#path, "utf8"), null);
    if (text === null) return;
    for (const json of text.split("\n")) {
      const line = unlessThrown(() => JSON.parse(json) as Line, undefined);
      // A line that was cut short; its batch was not sent.
      if (line === undefined) continue;
      const last = this.earlier.at(-1);
      this.wasFinished = line === "finished";
      if (typeof line === "object") this.earlier.push(line);
      else if (line === "refused") this.earlier.pop();
      else if (line === "written" && last !== undefined) last.isWritten = true;
    }
  }

  discard(): void {
    this.earlier = [];
    this.#isLinked = false;
    for (const path of [this.#path, this.#otherPath])
      this.#change(() => rmSync(path, { force: true }));
  }

  /** Records a batch of groups (rows that must share a transaction) before it is sent. @returns its idempotency key. */
  begin(groups: readonly Group[]): string {
    const [item] = groups.at(-1) ?? [];
    const key = randomUUID();
    const table = item === undefined ? "" : tableOf(item);
    const [node, time] = [this.#node, Date.now()];
    this.add({ groups: groups.length, hash: hashOf(groups), key, table, node, time });
    return key;
  }

  add(line: Line): void {
    this.#change(() => {
      makeFolder(dirname(this.#path), 0o700);
      appendFileSync(this.#path, `\n${JSON.stringify(line)}`, { flush: typeof line === "object" });
      if (!this.#isLinked) syncFolder(dirname(this.#path));
    });
    if (!this.#isLinked) this.#link();
  }

  #link(): void {
    this.#isLinked = true;
    try {
      mkdirSync(dirname(this.#otherPath), { recursive: true, mode: 0o700 });
      rmSync(this.#otherPath, { force: true });
      linkSync(this.#path, this.#otherPath);
    } catch {
      // On a file system without hard links, the journal is found by the file's path alone.
    }
  }

  /** @throws CliError unless this node can tell whether it has run the batch. */
  checkCanResend({ node, time }: Batch, place: string): void {
    const isOld = !isRecent(time, Date.now(), keyLifetimeMs);
    if (node.id === this.#node.id && !isOld) return;
    const advice = isOld
      ? "Delete the imported rows and run the command with --again"
      : `Only node ${node.name} knows: run the command against it`;
    throw new CliError(
      exitCodes.failure,
      `${place}: the last run ended without learning whether the batch that begins here was written. ${advice}`,
    );
  }

  #change<T>(change: () => T): T {
    try {
      return change();
    } catch (error) {
      throw usageError(
        `cannot write the import's journal ${this.#path}: ${systemReason(error)}; set XDG_STATE_HOME to a writable folder`,
      );
    }
  }
}

/** Whether the tables were emptied since. It asks in a transaction, to come after a batch that is still running. */
async function isEmpty(client: PatinaClient, tables: readonly string[]): Promise<boolean> {
  for (const table of new Set(tables)) {
    try {
      const { rows = [] } = await client.execute(`SELECT 1 FROM ${quoteName(table)} LIMIT 1`);
      if (rows.length > 0) return false;
    } catch (error) {
      if (!(error instanceof PatinaError)) throw error;
      if (error.code === "forbidden") return false;
      if (error.code !== "sql") throw error;
    }
  }
  return true;
}

function digest(text: string | Buffer): string {
  return createHash("sha256").update(text).digest("hex").slice(0, 32);
}

/** Hashes a batch's values, so their spelling and line numbers in the file do not count. */
export function hashOf(groups: readonly Group[]): string {
  let text = "";
  for (const group of groups) {
    for (const item of group) {
      text += `\n${"sql" in item ? item.sql : item.target.table.toLowerCase()}`;
      for (const value of item.values) text += `,${parameterText(value, "a value")}`;
    }
  }
  return digest(text);
}
