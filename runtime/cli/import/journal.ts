/**
 * Remembers which parts of a file a cluster has, for rows that have no key to tell. A batch is recorded before it is
 * sent and after it is answered. If the answer is missing, the next run sends it with the same idempotency key.
 */
import { createHash, randomUUID } from "node:crypto";
import { appendFileSync, mkdirSync, readFileSync, rmSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { type PatinaClient, PatinaError } from "../../client/client.ts";
import { parameterText } from "../../client/parameter-text.ts";
import { quoteName } from "../../store/sql/quoting.ts";
import { CliError, exitCodes, systemReason, usageError } from "../exit-codes.ts";
import type { Group, ImportFlags } from "./source.ts";
import { tableOf } from "./statements.ts";

export interface Batch {
  readonly groups: number;
  readonly hash: string;
  readonly key: string;
  readonly table: string;
  readonly node: { readonly id: string; readonly actor: string; readonly name: string };
  readonly time: number;
  isWritten?: true;
}

type Line = Batch | "written" | "refused" | "finished";

/** How long a node keeps idempotency keys by default. */
const keyLifeMs = 24 * 3600 * 1000;

export class Journal {
  /** The batches of earlier runs that this one has not reached yet. */
  earlier: Batch[] = [];
  wasFinished = false;
  readonly #path: string;
  readonly #node: Batch["node"];

  private constructor(path: string, node: Batch["node"]) {
    this.#path = path;
    this.#node = node;
  }

  /** @throws CliError, PatinaError */
  static async open(client: PatinaClient, file: string, flags: ImportFlags): Promise<Journal> {
    const status = await client.status();
    const state = process.env["XDG_STATE_HOME"] || join(homedir(), ".local", "state");
    const what = JSON.stringify([file === "-" ? file : resolve(file), flags.table?.toLowerCase()]);
    const node = { id: status.node_id, actor: status.actor_id, name: status.name };
    const members = await client.members();
    const actors = new Set([...members.map((m) => m.actor_id), ...Object.keys(status.heads)]);
    // Each cluster that the file went to has a journal of its own.
    for (let n = 1; ; n++) {
      const journal = new Journal(join(state, "patina", "imports", `${digest(what)}.${n}`), node);
      journal.#read();
      const [first] = journal.earlier;
      if (first !== undefined && first.node.id !== node.id && !actors.has(first.node.actor))
        continue;
      if (first === undefined || flags.again === true || (await isEmpty(client, journal.earlier)))
        journal.forget();
      return journal;
    }
  }

  #read(): void {
    let text: string;
    try {
      text = readFileSync(this.#path, "utf8");
    } catch {
      return;
    }
    for (const json of text.split("\n")) {
      let line: Line;
      try {
        line = JSON.parse(json) as Line;
      } catch {
        // A line that was cut short; its batch was not sent.
        continue;
      }
      const last = this.earlier.at(-1);
      this.wasFinished = line === "finished";
      if (typeof line === "object") this.earlier.push(line);
      else if (line === "refused") this.earlier.pop();
      else if (line === "written" && last !== undefined) last.isWritten = true;
    }
  }

  forget(): void {
    this.earlier = [];
    this.#change(() => rmSync(this.#path, { force: true }));
  }

  /** Records a batch that is about to be sent. @returns its idempotency key. */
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
      mkdirSync(dirname(this.#path), { recursive: true, mode: 0o700 });
      appendFileSync(this.#path, `\n${JSON.stringify(line)}`, { flush: typeof line === "object" });
    });
  }

  /** @throws CliError unless this node can tell whether it has run the batch. */
  checkCanResend({ node, time }: Batch, place: string): void {
    const isOld = Date.now() - time > keyLifeMs;
    if (node.id === this.#node.id && !isOld) return;
    const advice = isOld
      ? "Delete the imported rows and run the command with --again"
      : `Only node ${node.name} knows: run the command against it`;
    throw new CliError(
      exitCodes.failure,
      `${place}: the last run ended without learning whether the batch that begins here was written. ${advice}`,
    );
  }

  #change(change: () => void): void {
    try {
      change();
    } catch (error) {
      throw usageError(
        `cannot write the import's journal ${this.#path}: ${systemReason(error)}; set XDG_STATE_HOME to a writable folder`,
      );
    }
  }
}

/** Whether the tables were emptied since. It asks in a transaction, to come after a batch that is still running. */
async function isEmpty(client: PatinaClient, batches: readonly Batch[]): Promise<boolean> {
  for (const table of new Set(batches.map((batch) => batch.table))) {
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

function digest(text: string): string {
  return createHash("sha256").update(text).digest("hex").slice(0, 32);
}

/** Of the values, not of their spelling or their lines. */
export function hashOf(groups: readonly Group[]): string {
  let text = "";
  for (const group of groups) {
    for (const item of group) {
      text += `\n${"sql" in item ? item.sql : item.target.table}`;
      for (const value of item.values) text += `,${parameterText(value, "a value")}`;
    }
  }
  return digest(text);
}
