/**
 * Two nodes write while they are away. Another writes too, recreates tables or columns, drops them or undoes that, and
 * purges at any time. Each history runs twice: with its purges, so that the nodes return by a rebuild, and without them.
 */
import { mkdtempSync } from "node:fs";
import { join } from "node:path";
import fc from "fast-check";
import { afterEach, expect, test, vi } from "vitest";
import { actorId } from "../../../core/base/ids.ts";
import { nothingPurged } from "../../../core/node/purge-state.ts";
import { markOf } from "../../../core/node/region.ts";
import { regionalVersions } from "../../../core/rejoin/copy-region.ts";
import { VersionSet } from "../../../core/sync/version-set.ts";
import { allRows } from "../../../core/rejoin/unseen-versions.ts";
import { schemaTable } from "../../../core/schema/schema-rows.ts";
import { encodeChunks } from "../../../core/wire/changes.ts";
import { NodeStore } from "../../../runtime/engine/writer/process/node-store.ts";
import { installSnapshot } from "../../../runtime/engine/writer/rebuild/install-snapshot.ts";
import { deep } from "../../depth.ts";
import { testFolder } from "../../support/folders.ts";
import { ask, sync } from "../../unit/runtime/engine/store/stores.ts";
import { undoNext } from "../../support/undo-next.ts";

const first = `CREATE TABLE t (k INTEGER NOT NULL, e TEXT NOT NULL, v INTEGER, n INTEGER DEFAULT 0,
  c INTEGER COUNTER NOT NULL DEFAULT 0, PRIMARY KEY (k));`;
const keyed = (key: string) => first.replace("KEY (k)", `KEY (${key})`);
const narrow = (table: string) => table.replace("v INTEGER, ", "");
const regional = first.replace("TABLE t", "TABLE t /* patina: regional */");

/** The schemas that are applied in turn, the first of them before any node goes away. Null is an undo. */
const changes = {
  key: [first, keyed("e")],
  "key twice": [first, keyed("e"), keyed("e, k")],
  "key and a dropped column": [first, narrow(keyed("e"))],
  policy: [first, first.replace("n INTEGER", "n INTEGER COUNTER NOT NULL")],
  "undone key": [first, keyed("e"), null],
  "undone table": [first, "", null],
  "undone column": [first, narrow(first), null],
  "undone regional table": [regional, "", null],
} as const;

const writes = {
  put: (k: number, v: number) =>
    `INSERT INTO t (k, e, n) SELECT ${k}, 'e${k}', ${v} WHERE ${k} NOT IN (SELECT k FROM t)`,
  replace: (k: number, v: number) => `REPLACE INTO t (k, e, n) VALUES (${k}, 'e${k}', ${v})`,
  set: (k: number, v: number) => `UPDATE t SET v = ${v} WHERE k = ${k}`,
  add: (k: number, v: number) => `UPDATE t SET n = n + ${v}, c = c + ${v} WHERE k = ${k}`,
  delete: (k: number) => `DELETE FROM t WHERE k = ${k}`,
};

/** Node 0 stays. */
type Step =
  | readonly [node: number, write: keyof typeof writes, k: number, v: number]
  | "change"
  | "purge"
  | "1 and 2 meet"
  | "1 returns"
  | "2 returns"
  | "8 days pass"
  | "adopt";

interface History {
  readonly change: keyof typeof changes;
  /** Where the first rows come from: a client, a change of the key, or a release that did not name them. */
  readonly rows: "inserted" | "copied" | "unnamed";
  readonly steps: readonly Step[];
}

afterEach(() => void vi.useRealTimers());

class Cluster {
  readonly nodes: NodeStore[];
  readonly #folder: string;
  readonly #purges: boolean;
  readonly #schemas: (string | null)[];
  readonly #away = new Set<number>();
  readonly #behind = new Set<number>();

  constructor(parent: string, { change, rows }: History, purges: boolean) {
    this.#folder = mkdtempSync(join(parent, "run-"));
    this.#purges = purges;
    this.nodes = [0, 1, 2].map((node) => this.#open(node));
    const [schema, ...later] = changes[change];
    this.#schemas = later;
    const isCopied = rows === "copied" && schema !== regional;
    this.#apply(isCopied ? keyed("k, e") : schema);
    if (rows === "unnamed" && schema !== regional) this.#receiveUnnamed();
    else
      this.#stayer.sqlite.commitSql(
        Date.now(),
        [1, 2, 3].map((k) => writes.put(k, 10)),
      );
    if (isCopied) this.#apply(schema);
    this.#meet();
    this.#away.add(1).add(2);
  }

  get #stayer(): NodeStore {
    return this.nodes[0] as NodeStore;
  }

  get #present(): NodeStore[] {
    return this.nodes.filter((_, node) => !this.#away.has(node));
  }

  #open(node: number): NodeStore {
    const path = node === 0 ? ":memory:" : join(this.#folder, `${node}.db`);
    const actor = actorId("abc".charAt(node).repeat(32));
    return new NodeStore({ path, actor, schema: [], synchronous: "off" }, () => {});
  }

  #receiveUnnamed(): void {
    const rows = [1, 2, 3].map((k) => {
      const values = Object.entries({ e: `e${k}`, v: null, n: 10, c: 0 });
      const cells = values.map(([column, value]) => ({ column, value }));
      return { table: "t", key: [k], causalLength: 1, cells };
    });
    const [payload] = encodeChunks(rows, 4096) as [Uint8Array];
    const hlc = { ms: Date.now(), counter: 0 };
    const chunk = { actor: actorId("f".repeat(32)), version: 1, index: 0, count: 1, hlc, payload };
    this.#stayer.sqlite.receive(Date.now(), [chunk], []);
  }

  #apply(text: string | null): void {
    const sources = [{ name: "s.sql", text: `CREATE TABLE z (id INTEGER PRIMARY KEY);${text}` }];
    if (text === null) undoNext(this.#stayer, { destructive: true });
    else this.#stayer.changeSchema(sources, { destructive: true });
  }

  #meet(nodes = this.#present): void {
    do {
      for (const from of nodes)
        for (const to of nodes) if (from !== to) sync(from.sqlite, to.sqlite, Date.now());
    } while (nodes.flatMap((node) => node.carry()).length > 0);
  }

  #purge(): void {
    if (!this.#purges) return;
    for (const { sqlite } of this.#present) {
      const [era, mark] = [sqlite.collection.era + 1, markOf(sqlite.region)];
      const region = { mark, era, stable: regionalVersions(sqlite) };
      const stable = VersionSet.heldIn(sqlite.holdings()).without(VersionSet.of(region.stable));
      sqlite.keepCollection({
        ...nothingPurged,
        era,
        stable: stable.ranges(),
        free: true,
        erases: true,
        ...(region.stable.length === 0 ? {} : { region, regions: [{ mark, era, members: [] }] }),
      });
      while (sqlite.forgetDead(50));
    }
    for (const node of this.#away) this.#behind.add(node);
  }

  async #return(node: number): Promise<void> {
    this.#away.delete(node);
    if (!this.#behind.delete(node)) return;
    const snapshot = join(this.#folder, "snapshot.db");
    this.nodes[node]?.sqlite.close();
    this.#stayer.sqlite.file.backupTo(snapshot);
    await installSnapshot(join(this.#folder, `${node}.db`), snapshot, null);
    this.nodes[node] = this.#open(node);
  }

  async run(step: Step): Promise<void> {
    vi.setSystemTime(Date.now() + (step === "8 days pass" ? 8 * 86_400_000 : 1000));
    if (step === "8 days pass")
      this.#stayer.sqlite.schemaChanges.undoing.discardOldUndo(Date.now());
    else if (step === "adopt") this.#stayer.adoptRows();
    else if (step === "purge") this.#purge();
    else if (step === "change") {
      for (const text of this.#schemas.splice(0, 1)) this.#apply(text);
    } else if (step === "1 and 2 meet") {
      if (this.#away.size === 2) this.#meet(this.nodes.slice(1));
    } else if (typeof step === "string") await this.#return(Number.parseInt(step, 10));
    else {
      const [node, kind, k, v] = step;
      const { sqlite } = this.nodes[node] as NodeStore;
      const columns = ask(sqlite, "SELECT name FROM pragma_table_info('t')").flat();
      if (columns.includes(kind === "set" ? "v" : "k"))
        expect(sqlite.commitSql(Date.now(), [writes[kind](k, v)]).type).toBe("committed");
    }
    this.#meet();
    // As on a running node, the versions of a dropped table become markers. Their contents would still overwrite late values.
    this.#stayer.sqlite.checkpoint();
  }
}

async function outcomeOf(parent: string, history: History, purges = true) {
  vi.setSystemTime(Date.UTC(2026, 0));
  const cluster = new Cluster(parent, history, purges);
  try {
    const rest = ["change", "change", "purge", "1 returns", "2 returns"] as const;
    for (const step of [...history.steps, ...rest]) await cluster.run(step);
    const stores = cluster.nodes.map(({ sqlite }) => sqlite);
    const [rows, ...others] = stores.map((store) => ask(store, "SELECT * FROM t ORDER BY k"));
    expect(others).toEqual([rows, rows]);
    expect(stores.flatMap((store) => store.check())).toEqual([]);
    // A broken invariant stops only the late rows, and is reported afterwards.
    expect(stores.flatMap(({ engine }) => engine.lateError ?? [])).toEqual([]);
    // CR36: only the rows of an earlier release have no name, and they stay in their table.
    const unnamed = stores
      .flatMap((store) => [...allRows(store)])
      .filter(({ table }) => table !== schemaTable && (table !== "t" || history.rows !== "unnamed"))
      .filter(({ slots }) => slots.some(({ inserter }) => inserter === undefined));
    expect(unnamed).toEqual([]);
    const listed = 'SELECT key, action, "values" FROM patina_left_out ORDER BY 1, 2';
    return { rows, listed: stores[1]?.engine.db.prepare(listed).raw().all() };
  } finally {
    for (const node of cluster.nodes) node.sqlite.close();
  }
}

const anyStep: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 3,
    arbitrary: fc.tuple(
      fc.nat(2),
      fc.constantFrom("put", "replace", "set", "add", "delete"),
      fc.integer({ min: 2, max: 4 }),
      fc.integer({ min: 1, max: 9 }),
    ),
  },
  {
    weight: 2,
    arbitrary: fc.constantFrom("change", "change", "purge", "purge", "1 and 2 meet", "1 returns"),
  },
);

test.each(Object.keys(changes) as History["change"][])(
  "CT27: a purge does not change what late writes make of the rows (%s)",
  async (change) => {
    const folder = testFolder();
    const rows = fc.constantFrom("inserted", "copied", "unnamed");
    const steps = fc.array(anyStep, { minLength: 6, maxLength: 24, size: "max" });
    await fc.assert(
      fc.asyncProperty(fc.record({ rows, steps }), async (drawn) => {
        const history = { change, ...drawn };
        const unpurged = await outcomeOf(folder, history, false);
        expect((await outcomeOf(folder, history)).rows).toEqual(unpurged.rows);
      }),
      { numRuns: deep(2), endOnFailure: true },
    );
  },
);

const late: Step[] = [
  [1, "add", 1, 5],
  [1, "set", 1, 6],
  [1, "add", 2, 5],
  [1, "add", 3, 5],
  [1, "put", 4, 7],
];

test.each([
  ["key", "unnamed"],
  ["key twice", "copied"],
  ["policy", "inserted"],
  ["undone table", "unnamed"],
  ["undone regional table", "inserted"],
] as const)(
  "CT27: late writes arrive, but bring back no row that was deleted and purged (%s, %s)",
  async (change, rows) => {
    const own: Step[] = [[0, "delete", 2, 0], "purge", "change", "change", [0, "delete", 3, 0]];
    const outcome = await outcomeOf(testFolder(), { change, rows, steps: [...late, ...own] });
    expect(outcome.rows).toEqual([
      [1, "e1", 6, 15, change.startsWith("undone") ? 0 : 5],
      [4, "e4", null, 7, 0],
    ]);
  },
);

test("CT27: a rebuilt node restores its writes when the undo comes later", async () => {
  const steps: Step[] = [[1, "set", 1, 6], "change", "purge", "1 returns"];
  const outcome = await outcomeOf(testFolder(), { change: "undone table", rows: "copied", steps });
  expect([outcome.rows?.[0], outcome.listed]).toEqual([[1, "e1", 6, 10, 0], []]);
});

test("CT27: a rebuilt node restores its insert although another's late delete has ended the former row", async () => {
  const steps: Step[] = [
    [1, "delete", 3, 0],
    [2, "replace", 3, 9],
  ];
  const { rows } = await outcomeOf(testFolder(), {
    change: "undone table",
    rows: "inserted",
    steps,
  });
  expect(rows?.at(-1)).toEqual([3, "e3", null, 9, 0]);
});

test("SC11: after a new key is undone, the later of two late values wins", async () => {
  const steps: Step[] = [
    [2, "put", 4, 4],
    [1, "put", 4, 7],
  ];
  const history = { change: "undone key", rows: "inserted", steps } as const;
  const { rows } = await outcomeOf(testFolder(), history, false);
  expect(rows?.at(-1)).toEqual([4, "e4", null, 7, 0]);
});

test("CT27: of a row that is carried over, only the value of a dropped column is listed", async () => {
  const change = "key and a dropped column";
  const steps = late.slice(0, 3);
  const { listed } = await outcomeOf(testFolder(), { change, rows: "inserted", steps });
  expect(listed).toEqual([['{"k":1}', "write", '{"v":6}']]);
});

test("CT27: rows that are too late to be copied can be adopted, and their increments are listed", async () => {
  const own: Step[] = [[0, "delete", 2, 0], "change", [0, "delete", 3, 0], "purge"];
  const steps: Step[] = [...late, ...own, "8 days pass", "1 returns", "adopt"];
  const history = { change: "key", rows: "inserted", steps } as const;
  const { rows, listed } = await outcomeOf(testFolder(), history);
  expect(rows).toEqual([
    [1, "e1", 6, 15, 0],
    [4, "e4", null, 7, 0],
  ]);
  expect((await outcomeOf(testFolder(), history, false)).rows).toEqual(rows);
  expect(listed).toContainEqual(['{"k":1}', "add", '{"c":5}']);
});
