/**
 * Several nodes keep backups in one place and collect old ones, without locks. Whatever the order in which their steps
 * meet, however slow the store is and whoever is cut off, each backup that the place lists is whole.
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import Database from "better-sqlite3";
import fc from "fast-check";
import { expect, test } from "vitest";
import { fetchBackup } from "../../../../../runtime/engine/backup/fetch-backup.ts";
import { listBackups } from "../../../../../runtime/engine/backup/find-backup.ts";
import { makeBackup } from "../../../../../runtime/engine/backup/make-backup.ts";
import { readManifest } from "../../../../../runtime/engine/backup/manifest.ts";
import { collect } from "../../../../../runtime/engine/backup/retention.ts";
import {
  BackupError,
  type Shelf,
  type Target,
} from "../../../../../runtime/engine/backup/target.ts";
import {
  applicationId,
  layout,
  layoutVersion,
} from "../../../../../runtime/engine/store/database/layout.ts";
import { deep } from "../../../../depth.ts";
import { suiteFolder } from "../../../../support/folders.ts";

const folder = suiteFolder();
const hourMs = 3_600_000;

/** A number from 0 up to `below`, as the case has it. */
type Draw = (below: number) => number;

/** A store in which a call waits for its turn before and after it does something, and may be cut off at either. */
class SlowStore {
  readonly objects = new Map<string, Buffer>();
  readonly #waiting: ((isCut: boolean) => void)[] = [];

  /** One that waits goes on, or its whole run ends there. */
  step(draw: Draw): void {
    if (this.#waiting.length === 0) return;
    const [go] = this.#waiting.splice(draw(this.#waiting.length), 1);
    go?.(draw(40) === 0);
  }

  /** @param isPatient false: its calls wait for nobody. */
  target(isPatient = true): Target {
    const { objects } = this;
    let isOver = false;
    const turn = async (): Promise<void> => {
      if (isPatient && !isOver) isOver = await new Promise((go) => this.#waiting.push(go));
      if (isOver) throw new BackupError("failed", "cut off");
    };
    const key = (shelf: Shelf, name: string): string => `${shelf}/${name}`;
    const call = async <T>(act: () => T): Promise<T> => {
      await turn();
      const result = act();
      await turn();
      return result;
    };
    return {
      place: "memory",
      list: (shelf) =>
        call(() =>
          [...objects]
            .filter(([name]) => name.startsWith(shelf))
            .map(([name, { length }]) => ({ name: name.slice(shelf.length + 1), bytes: length })),
        ),
      read: (shelf, name, from, length) =>
        call(() => {
          const found = objects.get(key(shelf, name));
          if (found === undefined) throw new BackupError("missing", `${name} is gone`);
          return found.subarray(from, from + length);
        }),
      write: (shelf, name, bytes) =>
        call(() => {
          expect(objects.has(key(shelf, name)), "a name is used once").toBe(false);
          objects.set(key(shelf, name), Buffer.from(bytes));
        }),
      remove: (shelf, name) => call(() => void objects.delete(key(shelf, name))),
    };
  }
}

/** Both tables get a row in each transaction: a state in between would show. */
class SmallNode {
  readonly path: string;
  readonly #db: Database.Database;
  written = 0;

  constructor(path: string) {
    this.path = path;
    this.#db = new Database(path);
    this.#db.pragma("journal_mode = WAL");
    this.#db.pragma("synchronous = OFF");
    this.#db.pragma(`application_id = ${applicationId}`);
    this.#db.pragma(`user_version = ${layoutVersion}`);
    this.#db.exec(layout);
    this.#db.exec("CREATE TABLE a (n INTEGER PRIMARY KEY, v); CREATE TABLE b (n INTEGER, v)");
  }

  write(draw: Draw): void {
    const write = this.#db.transaction((rows: number) => {
      for (let i = 0; i < rows; i++) {
        this.written++;
        const size = draw(4000);
        this.#db.prepare("INSERT INTO a VALUES (?, randomblob(?))").run(this.written, size);
        this.#db.prepare("INSERT INTO b VALUES (?, randomblob(100))").run(this.written);
      }
    });
    write(1 + draw(60));
    if (draw(5) === 0) this.#db.exec(`UPDATE a SET v = NULL WHERE n % 7 = ${draw(7)}`);
    if (draw(4) === 0) this.#db.pragma("wal_checkpoint(TRUNCATE)");
  }

  close(): void {
    this.#db.close();
  }
}

async function restored(target: Target, name: string, bytes: number): Promise<number> {
  const file = join(folder, "restored.db");
  for (const ending of ["", "-wal", "-shm"]) rmSync(file + ending, { force: true });
  const manifest = await readManifest(target, name, bytes);
  await fetchBackup({ target, manifest, file, progress: () => {} });
  const db = new Database(file);
  try {
    expect(db.pragma("integrity_check", { simple: true })).toBe("ok");
    const [a, b] = ["a", "b"].map((table) =>
      db.prepare(`SELECT max(n) FROM ${table}`).pluck().get(),
    );
    expect(a).toBe(b);
    return Number(a);
  } finally {
    db.close();
  }
}

test("every listed backup is complete, despite concurrent collection, stalls and interruptions", async () => {
  let cases = 0;
  const draws = fc.infiniteStream(fc.nat(2 ** 30));
  await fc.assert(
    fc.asyncProperty(draws, fc.integer({ min: 20, max: 400 }), async (stream, steps) => {
      const draw: Draw = (below) => (stream.next().value as number) % below;
      const store = new SlowStore();
      const nodes = [0, 1, 2].map((i) => new SmallNode(join(folder, `${cases}-${i}.db`)));
      cases++;
      let nowMs = Date.UTC(2026, 0, 1);
      let runs = 0;
      const failures: unknown[] = [];
      const under = new Set<Promise<unknown>>();
      /** By backup: how many rows the node had written when it began, and when it was done. */
      const rows = new Map<string, readonly [number, number]>();
      const begin = (run: Promise<unknown>): void => {
        const ended = run
          .catch((error: unknown) => {
            if (!(error instanceof BackupError) || error.kind !== "failed") failures.push(error);
          })
          .finally(() => under.delete(ended));
        under.add(ended);
      };
      const drain = async (): Promise<void> => {
        while (under.size > 0) {
          store.step(draw);
          await new Promise(setImmediate);
        }
      };
      for (let step = 0; step < steps; step++) {
        const what = draw(100);
        const i = draw(3);
        const node = nodes[i] as SmallNode;
        if (what < 8) {
          const before = node.written;
          const id = String(i);
          const about = {
            version: "1",
            // Two of them have one name.
            node: { name: `n${i >> 1}`, id, region: "" },
            cluster: { id: 0, name: null },
            keepDays: 1 + (i === 2 ? 6 : 0),
          };
          const run = (runs++).toString(16).padStart(8, "0");
          const spool = join(folder, `spool-${run}`);
          const target = store.target();
          const options = { path: node.path, spool, target, about, nowMs: () => nowMs, run };
          begin(
            makeBackup({ ...options, verifyBytes: 1 }).then(({ name }) =>
              rows.set(name, [before, node.written]),
            ),
          );
        } else if (what < 12) begin(collect(store.target(), nowMs));
        else if (what < 22) node.write(draw);
        else if (what < 25) {
          await drain();
          nowMs += draw(80) * hourMs;
        } else {
          store.step(draw);
          nowMs += draw(hourMs / 4);
        }
        await new Promise(setImmediate);
      }
      await drain();
      expect(failures).toEqual([]);
      for (const { name, bytes, head } of await listBackups(store.target(false))) {
        expect(head).not.toBeNull();
        const found = await restored(store.target(false), name, bytes);
        const [least, most] = rows.get(name) ?? [0, Infinity];
        expect(found).toBeGreaterThanOrEqual(least);
        expect(found).toBeLessThanOrEqual(most);
      }
      for (const node of nodes) node.close();
    }),
    { numRuns: deep(20), endOnFailure: true },
  );
});
