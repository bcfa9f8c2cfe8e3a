/**
 * Writes to a table by nodes that have not heard yet that it began anew: they come to the same as if they had reached the
 * node on which that was asked before.
 */
import fc from "fast-check";
import { expect, test } from "vitest";
import { actorId } from "../../../core/base/ids.ts";
import type { Chunk, Op } from "../../../core/node/store.ts";
import { NodeStore } from "../../../runtime/engine/writer/process/node-store.ts";
import { deep } from "../../depth.ts";
import { ask } from "../../unit/runtime/engine/store/stores.ts";
import { type Thresholds, usualThresholds } from "../../../runtime/base/process/thresholds.ts";
import { anyThresholds } from "../arbitraries.ts";

const before =
  "CREATE TABLE t (id INTEGER PRIMARY KEY, mail TEXT, v TEXT, n INTEGER COUNTER NOT NULL DEFAULT 0, seen INTEGER, top INTEGER MAX)";
/** Another key, and another way to merge two columns. */
const afters = [
  before
    .replace("id INTEGER PRIMARY KEY", "id INTEGER")
    .replace("mail TEXT", "address /* patina: was mail */ TEXT NOT NULL PRIMARY KEY"),
  before
    .replace("n INTEGER COUNTER NOT NULL DEFAULT 0", "n INTEGER NOT NULL DEFAULT 0")
    .replace("seen INTEGER", "seen INTEGER MAX"),
  before.replace("seen INTEGER", "seen INTEGER COUNTER NOT NULL DEFAULT 0"),
];

const write = fc.record({
  node: fc.nat(2),
  row: fc.nat(2),
  what: fc.constantFrom("insert", "delete", "v", "n", "seen", "top", "mail"),
  value: fc.nat(9),
});
type Write = typeof write extends fc.Arbitrary<infer T> ? T : never;

/** Each row has a mail address of its own, whoever writes it. */
function opOf({ node, row, what, value }: Write, now: number, n: number): Op {
  const key = { id: row };
  if (what === "delete") return ["delete", "t", key];
  if (what === "insert")
    return ["upsert", "t", { ...key, mail: `m${row}`, v: `${node}${value}`, seen: n }];
  if (what === "mail") return ["update", "t", key, { mail: `m${row}${"x".repeat(value % 3)}` }];
  return [
    "update",
    "t",
    key,
    { [what]: { n: now + value, v: `${value}`, seen: n, top: value }[what] },
  ];
}

class Cluster {
  readonly nodes: readonly NodeStore[];
  readonly log: Chunk[] = [];
  #ms = Date.now();
  /** Rises, so that the last one is the largest. */
  #n = 0;

  constructor(thresholds: Thresholds) {
    this.nodes = ["a", "b", "c"].map((letter) => {
      const actor = actorId(letter.repeat(32));
      return new NodeStore({ path: ":memory:", actor, schema: [], thresholds }, () => {});
    });
  }

  write(one: Write): void {
    const { sqlite } = this.nodes[one.node] as NodeStore;
    const now = ask(sqlite, `SELECT n FROM t WHERE id = ${one.row}`)[0]?.[0] ?? 0;
    // Changes of the schema are timestamped by the real clock.
    this.#ms = Math.max(this.#ms, Date.now()) + 1;
    const outcome = sqlite.commit(this.#ms, [opOf(one, now as number, this.#n++)]);
    if (outcome.type === "failed") throw new Error(outcome.error);
    this.log.push(...outcome.chunks);
  }

  change(text: string, node = 0): void {
    const { versions } = (this.nodes[node] as NodeStore).changeSchema([{ name: "s.sql", text }], {
      destructive: true,
    });
    this.log.push(...versions.flatMap(({ chunks }) => chunks));
  }

  /** All have everything, and what that makes due. */
  settle(isReversed = false): void {
    for (let size = -1; size !== this.log.length; ) {
      size = this.log.length;
      const chunks = isReversed ? this.log.toReversed() : [...this.log];
      for (const node of this.nodes) {
        for (const chunk of chunks) node.sqlite.receive(this.#ms, [chunk], []);
        this.log.push(...node.carry().flatMap((version) => version.chunks));
      }
    }
  }

  rows(): unknown {
    const tables = this.nodes.map(({ sqlite }) => ask(sqlite, "SELECT * FROM t ORDER BY id"));
    for (const [i, { sqlite }] of this.nodes.entries()) {
      expect(tables[i]).toEqual(tables[0]);
      expect([sqlite.check(), sqlite.schemaChanges.late.waiting()]).toEqual([[], []]);
    }
    return tables[0];
  }

  close(): void {
    for (const { sqlite } of this.nodes) sqlite.close();
  }
}

test("SC11: writes made before a node learns that a table was recreated count as earlier writes", () => {
  fc.assert(
    fc.property(
      fc.constantFrom(...afters),
      fc.array(write, { maxLength: 6 }),
      fc.array(write, { minLength: 1, maxLength: 8 }),
      fc.boolean(),
      fc.constantFrom<number[]>([0], [0, 1], [2, 1, 0]),
      anyThresholds,
      (after, first, late, isReversed, makers, thresholds) => {
        const [inTime, tooLate] = [new Cluster(usualThresholds), new Cluster(thresholds)];
        try {
          for (const cluster of [inTime, tooLate]) {
            cluster.change(before);
            cluster.settle();
            for (const one of first) cluster.write(one);
            cluster.settle();
            for (const one of late) cluster.write(one);
            if (cluster === inTime) cluster.settle();
            // Several may make the same change, each before it hears of the others.
            for (const node of cluster === inTime ? [0] : makers) cluster.change(after, node);
            cluster.settle(isReversed);
          }
          expect(tooLate.rows()).toEqual(inTime.rows());
        } finally {
          for (const cluster of [inTime, tooLate]) cluster.close();
        }
      },
    ),
    {
      numRuns: deep(15),
      // A late row reaches one of two makers, and the other copies an older state after it.
      examples: [
        [
          afters[0] as string,
          [],
          [0, 2].map((node) => ({ node, row: 1, what: "insert" as const, value: 0 })),
          false,
          [0, 1],
          usualThresholds,
        ],
      ],
    },
  );
});
