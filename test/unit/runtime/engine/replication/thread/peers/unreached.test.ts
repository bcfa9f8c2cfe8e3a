import { expect, test } from "vitest";
import type { Address } from "../../../../../../../core/base/ids.ts";
import { Unreached } from "../../../../../../../runtime/engine/replication/thread/peers/unreached.ts";

const [a, b] = ["10.0.0.1:1" as Address, "10.0.0.2:1" as Address];
const turnedAway = 'refused by the peer, with the reason "no"';

function told(...notes: readonly Parameters<Unreached["note"]>[]): string[] {
  const lines: string[] = [];
  const unreached = new Unreached((message, fields) =>
    lines.push(`${message} ${JSON.stringify(fields)}`),
  );
  for (const note of notes) unreached.note(...note);
  return lines;
}

test("a node without peers logs each unreachable address once, and again after five minutes", () => {
  const lines = told(
    [0, a, "connection refused", "closed", true],
    [1000, a, "connection refused", "closed", true],
    [2000, b, "connection refused", "closed", true],
    [3000, a, turnedAway, "refusedByPeer", true],
    [304_000, a, turnedAway, "refusedByPeer", true],
  );
  expect(lines).toHaveLength(4);
  expect(lines[0]).toContain('bootstrap node {"to":"10.0.0.1:1","why":"connection refused"}');
  expect(lines[2]).toContain("with the reason");
});

test("a node that has peers logs only refusals by a peer", () => {
  const lines = told(
    [0, a, "connection reset by peer", "other", false],
    [0, b, turnedAway, "refusedByPeer", false],
  );
  expect(lines).toEqual([expect.stringContaining("a peer refused this node's connection")]);
});

test("a node that missed a reseed is told how to rejoin", () => {
  const why =
    'refused by the peer, with the reason "it belongs to the cluster with id 0, this node to 3141592653"';
  expect(told([0, a, why, "refusedByPeer", false])[0]).toMatch(
    /this node has id 0; .*reseed --join 3141592653/,
  );
});
