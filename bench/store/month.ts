/**
 * `npm run bench month`: the size of a file after thirty days in which as many rows are deleted as
 * are inserted. Three nodes exchange what they write, agree on deleted rows as often as real ones
 * do, and maintain their files; the days pass as fast as the machine can.
 */
import { createHash } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { actorId } from "../../core/base/ids.ts";
import type { Chunk } from "../../core/node/store.ts";
import { formatBytes } from "../../runtime/cli/common/format.ts";
import { NodeStore } from "../../runtime/engine/writer/process/node-store.ts";

const usage = `npm run bench month -- [--rows N] [--living N] [--days N] [--nodes N]
  --rows    inserted a day, and deleted (default 30,000)
  --living  live rows at any time (default 1,000)
  --days    at least 2 (default 30)
  --nodes   1 to 3 (default 3)
`;

const table =
  "CREATE TABLE session (id TEXT NOT NULL PRIMARY KEY, host TEXT NOT NULL DEFAULT '', seen INTEGER)";
const startMs = 1_780_000_000_000;
const dayMs = 86_400_000;
const slotsPerDay = 48;
const rowsPerTransaction = 10;

export async function run(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      rows: { type: "string", default: "30000" },
      living: { type: "string", default: "1000" },
      days: { type: "string", default: "30" },
      nodes: { type: "string", default: "3" },
      help: { type: "boolean", default: false },
    },
  });
  if (values.help || !(Number(values.days) >= 2)) {
    process.stdout.write(usage);
    if (!values.help) process.exitCode = 2;
    return;
  }
  const month = new Month(Number(values.living), Number(values.nodes));
  const fresh = new Month(Number(values.living), Number(values.nodes));
  try {
    const sizes: number[] = [];
    for (let day = 1; day <= Number(values.days); day++) {
      month.live(day, Number(values.rows));
      sizes.push(month.bytes());
      if (day <= 2 || day % 5 === 0) {
        process.stdout.write(`day ${day}: ${formatBytes(month.bytes())} a file\n`);
      }
    }
    const [, second = 0] = sizes;
    const last = sizes.at(-1) ?? 0;
    process.stdout.write(
      `the last day to the second: ${(last / second).toFixed(2)}; the largest: ${(Math.max(...sizes) / second).toFixed(2)}; ${month.rounds} purge rounds; ${month.check()}\n`,
    );
    fresh.live(1, Number(values.living));
    process.stdout.write(
      `the last day to a file that only ever held as many living rows: ${(last / fresh.bytes()).toFixed(2)}\n`,
    );
  } finally {
    fresh.end();
    month.end();
  }
  await Promise.resolve();
}

class Month {
  rounds = 0;
  readonly #directory = mkdtempSync(join(tmpdir(), "patina-month-"));
  readonly #living: number;
  readonly #nodes: readonly NodeStore[];
  /** Keys, the oldest first. */
  #keys: string[] = [];
  #next = 0;
  #nowMs = startMs;

  constructor(living: number, nodes: number) {
    this.#living = living;
    this.#nodes = ["a", "b", "c"].slice(0, nodes).map((letter) => {
      const path = this.#pathOf(letter);
      return new NodeStore(
        { path, actor: actorId(letter.repeat(32)), schema: [table], synchronous: "normal" },
        () => {},
      );
    });
  }

  #pathOf(letter: string): string {
    return join(this.#directory, `${letter}.db`);
  }

  live(day: number, rows: number): void {
    for (let slot = 0; slot < slotsPerDay; slot++) {
      this.#nowMs = startMs + (day - 1) * dayMs + (slot * dayMs) / slotsPerDay;
      const until = Math.round((rows * (slot + 1)) / slotsPerDay) + (day - 1) * rows;
      const sent = this.#nodes.map((): Chunk[] => []);
      while (this.#next < until) {
        const n = this.#next % this.#nodes.length;
        sent[n]?.push(...this.#write(this.#nodes[n] as NodeStore, until - this.#next));
      }
      this.#nodes.forEach(({ sqlite }, n) => {
        const others = sent.flatMap((chunks, from) => (from === n ? [] : chunks));
        sqlite.receive(this.#nowMs, others, []);
      });
      if (this.#nodes.some(({ maintenance }) => maintenance.purgeable !== null)) this.#collect();
      for (const node of this.#nodes) this.#keep(node);
    }
  }

  #write({ sqlite }: NodeStore, left: number): readonly Chunk[] {
    const born = Array.from({ length: Math.min(left, rowsPerTransaction) }, () => {
      return createHash("sha256")
        .update(String(this.#next++))
        .digest("hex")
        .slice(0, 32);
    });
    this.#keys.push(...born);
    const dead = this.#keys.splice(0, Math.max(0, this.#keys.length - this.#living));
    const outcome = sqlite.transact(this.#nowMs, (transaction) => {
      for (const key of born) {
        transaction.run("INSERT INTO session VALUES (?, ?, ?)", [key, "10.0.0.1", this.#next]);
      }
      for (const key of dead) transaction.run("DELETE FROM session WHERE id = ?", [key]);
    });
    if (outcome.type === "failed") throw new Error(outcome.error);
    return outcome.chunks;
  }

  /** Simulates a purge round in which every member has all versions (`core/purge`). */
  #collect(): void {
    this.rounds++;
    for (const { sqlite } of this.#nodes) {
      const stable = sqlite.holdings().map(({ actor, head }) => ({ actor, from: 1, to: head }));
      sqlite.keepCollection({
        era: this.rounds,
        stable,
        members: [],
        free: true,
        erases: true,
        agreed: null,
      });
    }
  }

  #keep({ sqlite, maintenance }: NodeStore): void {
    sqlite.checkpoint();
    while (maintenance.run(this.#nowMs, false) === "now") continue;
  }

  /** The size of the largest file, after a checkpoint of its write-ahead log. */
  bytes(): number {
    return Math.max(...this.#nodes.map(({ sqlite }) => sqlite.file.sizeBytes()));
  }

  /** Checks that no deleted row has come back, and no live row is missing. */
  check(): string {
    const wanted = JSON.stringify(this.#keys.toSorted());
    const isRight = this.#nodes.every(({ sqlite }) => {
      const keys = [...sqlite.rows("session")].map(([key]) => key as string);
      return JSON.stringify(keys.toSorted()) === wanted;
    });
    return isRight ? "all nodes have exactly the live rows" : "THE ROWS ARE WRONG";
  }

  end(): void {
    for (const { sqlite } of this.#nodes) sqlite.close();
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
