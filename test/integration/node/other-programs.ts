/**
 * Another program at a node's database: does random things that any SQLite tool does, until it is told
 * to end by the end of its input. `node other-programs.ts PATH SEED`
 */
import { rmSync } from "node:fs";
import Database from "better-sqlite3";

const [, , path = "", seed = "1"] = process.argv;
let state = Number(seed) >>> 0;

/** 0 to `below` − 1 (mulberry32). */
function pick(below: number): number {
  state = (state + 0x6d2b79f5) >>> 0;
  let n = Math.imul(state ^ (state >>> 15), state | 1);
  n ^= n + Math.imul(n ^ (n >>> 7), n | 61);
  return ((n ^ (n >>> 14)) >>> 0) % below;
}

const pause = (ms: number): void => {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
};

const copy = `${path}.copy`;
const db = new Database(path, { timeout: 2000 });
const reader = new Database(path, { readonly: true });

function lock(how: string): void {
  db.exec(how);
  if (pick(2) === 0) db.exec("INSERT INTO own VALUES (1)");
  pause(pick(400));
  db.exec(pick(2) === 0 ? "COMMIT" : "ROLLBACK");
}

const acts: Readonly<Record<string, () => void>> = {
  passive: () => void db.pragma("wal_checkpoint(PASSIVE)"),
  full: () => void db.pragma("wal_checkpoint(FULL)"),
  restart: () => void db.pragma("wal_checkpoint(RESTART)"),
  truncate: () => void db.pragma("wal_checkpoint(TRUNCATE)"),
  "vacuum into": () => {
    rmSync(copy, { force: true });
    db.prepare("VACUUM INTO ?").run(copy);
  },
  vacuum: () => void db.exec("VACUUM"),
  "long read": () => {
    reader.exec("BEGIN; SELECT count(*) FROM kv");
    pause(pick(800));
    reader.exec("COMMIT");
  },
  "immediate lock": () => lock("BEGIN IMMEDIATE"),
  "exclusive lock": () => lock("BEGIN EXCLUSIVE"),
  check: () => void db.pragma("quick_check"),
  "opened and closed": () => new Database(path).close(),
  analyze: () => void db.exec("ANALYZE"),
};

process.stdin.on("end", () => process.exit(0)).resume();
const names = Object.keys(acts);

function next(): void {
  const name = names[pick(names.length)] as string;
  let came = "done";
  try {
    acts[name]?.();
  } catch (error) {
    if (db.inTransaction) db.exec("ROLLBACK");
    came = (error as Error).message;
  }
  process.stdout.write(`${name}: ${came}\n`);
  setTimeout(next, pick(30));
}
next();
