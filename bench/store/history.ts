/**
 * `npm run bench history`: what the history costs the store of the node that writes, in CPU time. A request's other
 * work is left out, such as HTTP, signing and sending, so a whole node pays a smaller share.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { actorId } from "../../core/base/ids.ts";
import { median } from "../../runtime/cli/common/format.ts";
import { formatTable } from "../../runtime/cli/common/table.ts";
import { HistoryReader } from "../../runtime/engine/store/history/history-reader.ts";
import type { WriteSource } from "../../runtime/engine/store/history/records.ts";
import type { LocalTransaction } from "../../runtime/engine/store/local/local-transaction.ts";
import { SqliteStore } from "../../runtime/engine/store/sqlite-store.ts";
import { cpuOf } from "./local.ts";

const usage = `usage: npm run bench history -- [--rounds N]

  --rounds N  rounds of each workload, of which the median is printed (default 15)
`;

const schema = [
  "CREATE TABLE services (id TEXT PRIMARY KEY NOT NULL, name TEXT, address TEXT, port INTEGER, status TEXT)",
];
const rows = 960;

type Statements = WriteSource["statements"];

const each = (make: (i: number) => Statements[number]): Statements =>
  Array.from({ length: rows }, (_, i) => make(i));
const inserts = each((i) => ({
  sql: "INSERT INTO services VALUES (?, ?, ?, ?, 'passing')",
  parameters: [`edge-7/web-${i}`, `web-${i % 50}`, `10.0.${i >> 8}.${i & 255}`, 8000 + i],
}));
const updates = each((i) => ({
  sql: "UPDATE services SET status = ? WHERE id = ?",
  parameters: ["critical", `edge-7/web-${i}`],
}));

const singly = (statements: Statements): Statements[] => statements.map((one) => [one]);
const whole = (sql: string): Statements[] => [[{ sql, parameters: [] }]];

/** In this order they leave the table empty. */
const workloads: readonly (readonly [name: string, transactions: Statements[], group: number])[] = [
  ["insert of one row", singly(inserts), 1],
  ["update of one row", singly(updates), 1],
  ["the same, 16 in a commit", singly(updates), 16],
  [`update of ${rows} rows`, whole("UPDATE services SET port = port + 1"), 1],
  [`delete of ${rows} rows`, whole("DELETE FROM services"), 1],
  [`insert of ${rows} rows`, [inserts], 1],
];

/** @returns µs for each row */
function measure(store: SqliteStore, transactions: Statements[], group: number): number {
  const bodies = transactions.map((statements) => (transaction: LocalTransaction) => {
    store.engine.source = { token: "deployer", statements };
    for (const { sql, parameters } of statements) transaction.run(sql, parameters);
  });
  const us = cpuOf(() => {
    for (let i = 0; i < bodies.length; i += group) {
      const [outcome] = store.commitGroup(Date.now(), bodies.slice(i, i + group));
      if (outcome?.type !== "committed") throw new Error("a transaction has failed");
    }
    store.fold();
  });
  return us / rows;
}

export function run(args: readonly string[]): Promise<void> {
  return Promise.try(print, args);
}

function print(args: readonly string[]): void {
  const { values } = parseArgs({
    args: [...args],
    options: { rounds: { type: "string", default: "15" }, help: { type: "boolean" } },
  });
  const rounds = Number(values.rounds);
  if (values.help === true || !(Number.isInteger(rounds) && rounds > 0)) {
    process.stderr.write(usage);
    process.exitCode = 2;
    return;
  }
  const folder = mkdtempSync(join(tmpdir(), "patina-history-"));
  const [without, recording] = [undefined, { keptMs: 86_400_000, maxBytes: 2 ** 28 }].map(
    (history, i) =>
      new SqliteStore({
        path: join(folder, `${i}.db`),
        actor: actorId("a".repeat(32)),
        schema,
        history,
      }),
  ) as [SqliteStore, SqliteStore];
  const bytes = (): number => recording.engine.history?.files.bytes ?? 0;
  try {
    // The stores take turns, so that both meet the same machine. The first rounds pay for JIT compilation.
    const measured = Array.from({ length: rounds + 3 }, () => {
      for (const store of [without, recording]) measure(store, whole("DELETE FROM services"), 1);
      return workloads.map(([, transactions, group]) => {
        const before = bytes();
        const [off = 0, on = 0] = [without, recording].map((one) =>
          measure(one, transactions, group),
        );
        return [off, on, 100 * (on / off - 1), (bytes() - before) / rows];
      });
    }).slice(3);
    const lines = workloads.map(([name], i) => [
      name,
      ...[0, 1, 2, 3].map((k) => median(measured.map((round) => round[i]?.[k] ?? 0)).toFixed(1)),
    ]);
    const head = ["", "µs a row without", "with history", "% more", "bytes a row"];
    const printed = formatTable([head, ...lines], ["left", "right", "right", "right", "right"]);
    let count = 0;
    const readUs = cpuOf(() => {
      for (const _ of new HistoryReader(join(folder, "1.db")).transactions()) count++;
    });
    printed.push(`reading: ${(readUs / count).toFixed(1)} µs a transaction`);
    process.stdout.write(`${printed.join("\n")}\n`);
  } finally {
    for (const store of [without, recording]) store.close();
    rmSync(folder, { recursive: true });
  }
}
