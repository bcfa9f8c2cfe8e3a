/** When a node is ready, whoever the others are and whatever they do. */
import { describe, expect, test } from "vitest";
import type { Address } from "../../../../core/base/ids.ts";
import { Readiness, type Surroundings } from "../../../../core/life-cycle/readiness.ts";
import { unreachedOf } from "../../../../runtime/engine/replication/thread/peers/other-cluster.ts";
import type { Cause } from "../../../../runtime/engine/transport/transport.ts";

const [a, b] = ["10.0.0.1:1", "10.0.0.2:1"] as Address[] as [Address, Address];
const alone: Surroundings = {
  peers: 0,
  bootstrapNodes: [a, b],
  isReseeded: false,
  told: 0,
  missing: 0,
  total: 0,
};

/** When it is ready, in seconds from its start, looked at every tenth; null: not within five minutes. */
function readyAt(
  around: Surroundings,
  unreached: Readonly<Record<string, Cause>> = {},
): number | null {
  const readiness = new Readiness(0);
  for (const [seed, cause] of Object.entries(unreached))
    readiness.unreached(seed as Address, unreachedOf("why", cause));
  for (let ms = 0; ms <= 300_000; ms += 100) {
    if (readiness.look(ms, around, 0) === null) return ms / 1000;
  }
  return null;
}

const gone = { [a]: "closed", [b]: "closed" } as const;

describe("alone", () => {
  test("RD02: a node without bootstrap nodes is the first, and ready at once", () => {
    expect(readyAt({ ...alone, bootstrapNodes: [] })).toBe(0);
  });

  test("RD02: a node with data serves it soon if all bootstrap nodes refuse the connection, and later if none answers", () => {
    expect(readyAt(alone, gone)).toBe(2);
    expect(readyAt(alone)).toBe(5);
  });

  test("RD03: a refused node is not ready, whatever it holds, and reports which peer refused it and why", () => {
    const why =
      'refused by the peer, with the reason "it belongs to the cluster with id 2, this node to 1"';
    expect(readyAt(alone, { ...gone, [b]: "refusedByPeer" })).toBeNull();
    const readiness = new Readiness(0);
    readiness.unreached(b, unreachedOf(why, "refusedByPeer"));
    expect(readiness.look(60_000, alone, 0)).toBe(
      `the node cannot join through ${b}: the peer is in the cluster with id 1, but this node has id 2; check gossip.cluster_id and gossip.bootstrap`,
    );
    readiness.unreached(b, { kind: "closed" });
    expect(readiness.look(60_000, alone, 0)).toBeNull();
  });
});

describe("among others", () => {
  const joined = { ...alone, peers: 4, told: 3 };

  test("RD01: it is ready when it holds what they held, and says until then how much is missing", () => {
    const readiness = new Readiness(0);
    expect(readiness.look(0, { ...joined, told: 1 }, 0)).toMatch(/1 of 3 peers have reported/);
    expect(readiness.look(10, { ...joined, missing: 30, total: 40 }, 0)).toMatch(
      /has fetched 10 of 40 versions; 30 are missing/,
    );
    expect(readiness.look(20, { ...joined, total: 40 }, 0)).toBeNull();
    // From then on it serves, whatever comes: others are cut off, or hold more.
    expect(readiness.look(30, { ...joined, missing: 7, total: 47 }, 0)).toBeNull();
    expect(readiness.look(40, alone, 0)).toBeNull();
  });

  test("RD01: silent peers are not waited for once another has reported", () => {
    const readiness = new Readiness(0);
    expect(readiness.look(0, { ...joined, told: 1 }, 0)).not.toBeNull();
    expect(readiness.look(4900, { ...joined, told: 1 }, 0)).not.toBeNull();
    expect(readiness.look(5000, { ...joined, told: 1 }, 0)).toBeNull();
  });

  test("RD01: it waits while data arrives, but not for versions that no peer sends", () => {
    const readiness = new Readiness(0);
    const lacking = { ...joined, missing: 5, total: 5 };
    for (let sec = 0; sec <= 600; sec++) {
      expect(readiness.look(sec * 1000, lacking, sec)).not.toBeNull();
    }
    expect(readiness.look(659_000, lacking, 600)).not.toBeNull();
    expect(readiness.look(660_000, lacking, 600)).toBeNull();
    expect(readiness.gaveUp).toBe(5);
  });

  test("RD01: missing versions are remembered when the peers that have them are gone", () => {
    const readiness = new Readiness(0);
    expect(readiness.look(50_000, { ...joined, missing: 5, total: 9 }, 1)).not.toBeNull();
    expect(readiness.look(51_000, { ...alone, missing: 5, total: 9 }, 1)).toMatch(/5 are missing/);
  });
});
