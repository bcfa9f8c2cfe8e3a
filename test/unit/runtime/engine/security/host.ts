/** A host's end of signing, with what comes out of it. */
import { expect } from "vitest";
import type { ActorId, Address } from "../../../../../core/base/ids.ts";
import type { Peer } from "../../../../../runtime/engine/transport/transport.ts";
import { Signing } from "../../../../../runtime/engine/replication/thread/signatures/signing.ts";
import { clusterId, clusterName, type Fleet, type SigningNode } from "./fleet.ts";
import { packed } from "./packed.ts";

export const peer: Peer = { address: "10.0.0.1:1" as Address, name: "carol" };
export const other: Peer = { address: "10.0.0.2:1" as Address, name: "dave" };

export interface HostOptions {
  /** Whose credentials are in its database. */
  readonly known?: readonly SigningNode[];
  /** Other members that are up. */
  readonly others?: number;
  /** The highest version that it holds, by actor. */
  readonly heads?: ReadonlyMap<ActorId, number>;
}

export function hostOf(fleet: Fleet, options: HostOptions = {}) {
  const { known = [], others = 4 } = options;
  const delivered: Uint8Array[] = [];
  const rejected: string[] = [];
  const sent: { to: Address; bytes: Uint8Array }[] = [];
  const saved: Uint8Array[] = [];
  const vouched: string[] = [];
  const clock = { ms: 1000 };
  const heads = new Map(options.heads);
  const up = new Set<ActorId>();
  const sealing = new Signing({
    clusterId,
    cluster: clusterName,
    ca: fleet.authority.cert,
    stored: packed(known.map(({ credential }) => [credential.keyId, credential.bytes])),
    nowMs: () => clock.ms,
    deliver: (_, channel, bytes) => {
      expect(["gossip", "sync"]).toContain(channel);
      delivered.push(bytes);
    },
    rejected: (from, why, count) => rejected.push(`${from.name}: ${why} (${count})`),
    unproven: () => {},
    others: () => others,
    isEmpty: heads.size === 0,
    head: (actor) => heads.get(actor) ?? 0,
    isUp: (actor) => up.has(actor),
    vouched: (by, { name }) => vouched.push(`${by.name}: ${name}`),
    send: (to, bytes) => sent.push({ to, bytes }),
    save: (_, credential) => saved.push(credential),
  });
  const settled = () => expect.poll(() => sealing.stats().waiting, { interval: 20 }).toBe(0);
  return {
    sealing,
    delivered,
    rejected,
    sent,
    saved,
    vouched,
    clock,
    heads,
    up,
    settled,
  };
}
