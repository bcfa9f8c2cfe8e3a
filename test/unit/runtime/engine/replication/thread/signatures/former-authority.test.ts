/** What was signed under an authority that has been replaced stays, and nothing is added to it behind its actor's back. */
import { beforeAll, beforeEach, describe, expect, test } from "vitest";
import type { Chunk } from "../../../../../../../core/node/store.ts";
import { encodePush } from "../../../../../../../core/wire/gossip-messages.ts";
import { encodeCredentials } from "../../../../../../../runtime/engine/security/credential-messages.ts";
import { unconfirmed } from "../../../../../../../runtime/engine/security/seal-check.ts";
import { type Fleet, makeFleet, type SigningNode } from "../../../security/fleet.ts";
import { hostOf, other, peer } from "../../../security/host.ts";

let before: Fleet;
let now: Fleet;
let alice: SigningNode;
let mallory: SigningNode;
beforeAll(async () => {
  before = await makeFleet();
  now = await makeFleet();
});
beforeEach(async () => {
  alice = await before.node("alice");
  mallory = await before.node("mallory");
});

const push = (chunk: Chunk) => encodePush(chunk, 1);
const holding = (actor: SigningNode, head: number) => ({
  known: [actor],
  heads: new Map([[actor.actor, head]]),
});

describe("after the authority was replaced", () => {
  test("keys of an authority that named the cluster otherwise count too", async () => {
    const elsewhere = await (await makeFleet("another-name")).node("alice");
    const host = hostOf(now, holding(elsewhere, 1));
    host.sealing.message(peer, "gossip", push(elsewhere.write(1)[0] as Chunk));
    await host.settled();
    expect(host.delivered).toHaveLength(1);
  });

  test("a node that joins takes all that a member has and proves, whatever the order", async () => {
    const there = hostOf(now, { known: [alice] });
    const here = hostOf(now);
    const messages = alice.write(30).reverse().map(push);
    here.sealing.message(peer, "gossip", messages[0] as Uint8Array);
    await expect.poll(() => here.sent, { interval: 20 }).toHaveLength(1);
    there.sealing.hostMessage(other, here.sent[0]?.bytes as Uint8Array);
    here.sealing.hostMessage(peer, there.sent[0]?.bytes as Uint8Array);
    await here.settled();
    here.heads.set(alice.actor, 20);
    for (const bytes of messages.slice(1)) here.sealing.message(other, "gossip", bytes);
    await here.settled();
    expect(here.delivered).toEqual(messages);
    expect([here.rejected, here.vouched]).toEqual([[], ["carol: alice"]]);
    // It can prove them to the next one.
    expect(here.saved).toEqual([alice.credential.bytes]);
  });

  test("a credential is accepted only from the peer that was asked for it", () => {
    const { sealing, saved, rejected } = hostOf(now);
    sealing.hostMessage(peer, encodeCredentials([alice.credential.bytes]));
    expect(saved).toEqual([]);
    expect(rejected).toEqual([
      "carol: a credential: its certificate was not issued by this cluster's authority (1)",
    ]);
  });

  test("one member alone cannot extend an actor's history; the actor or a second member can", async () => {
    const host = hostOf(now, holding(mallory, 2));
    const [past, , further, last] = mallory.write(4) as [Chunk, Chunk, Chunk, Chunk];
    const { sealing, delivered, rejected, settled } = host;
    sealing.message(peer, "gossip", push(past));
    await settled();
    sealing.message(peer, "gossip", push(last));
    sealing.message(peer, "gossip", push(further));
    await settled();
    expect(delivered).toEqual([push(past)]);
    expect(rejected).toEqual([`carol: ${unconfirmed} (1)`, `carol: ${unconfirmed} (1)`]);
    // The peer did nothing wrong, and is listened to.
    for (const [from, chunk] of [
      [other, further],
      [peer, further],
      [other, last],
    ] as const) {
      sealing.message(from, "gossip", push(chunk));
      await settled();
    }
    expect(delivered).toEqual([past, further, further, last].map(push));
  });

  test("one member cannot start the history of an unknown actor once the node has caught up", async () => {
    const host = hostOf(now);
    const [first, second] = mallory.write(2) as [Chunk, Chunk];
    host.sealing.message(peer, "gossip", push(first));
    await expect.poll(() => host.sent, { interval: 20 }).toHaveLength(1);
    host.sealing.hostMessage(peer, encodeCredentials([mallory.credential.bytes]));
    await host.settled();
    host.clock.ms += 600_000;
    host.sealing.message(peer, "gossip", push(second));
    await host.settled();
    expect(host.delivered).toEqual([push(first)]);
  });

  test("its own node vouches for what an actor wrote", async () => {
    const host = hostOf(now, holding(alice, 1));
    host.up.add(alice.actor);
    const further = alice.write(2)[1] as Chunk;
    host.sealing.message({ ...peer, name: "alice" }, "gossip", push(further));
    await host.settled();
    expect(host.delivered).toEqual([push(further)]);
  });

  test("if the actor is gone, a single member's version is accepted after a while", async () => {
    const host = hostOf(now, holding(mallory, 1));
    const further = mallory.write(2)[1] as Chunk;
    const offer = async (): Promise<number> => {
      host.sealing.message(peer, "gossip", push(further));
      await host.settled();
      return host.delivered.length;
    };
    expect(await offer()).toBe(0);
    host.clock.ms += 31_000;
    host.up.add(mallory.actor);
    expect(await offer()).toBe(0);
    host.up.delete(mallory.actor);
    expect(await offer()).toBe(1);
  });

  test("a running node holds its members' older keys to what it has", async () => {
    const host = hostOf(before, holding(mallory, 2));
    host.up.add(mallory.actor);
    const [chunk, late] = mallory.write(2) as [Chunk, Chunk];
    const next = await now.node("bob");
    host.sealing.message(peer, "gossip", push(chunk));
    await host.settled();
    host.sealing.adopt(`${before.authority.cert}${now.authority.cert}`, next.credential.bytes);
    host.sealing.message(peer, "gossip", push(late));
    await host.settled();
    expect(host.delivered).toHaveLength(2);
    host.sealing.adopt(now.authority.cert, next.credential.bytes);
    host.sealing.message(peer, "gossip", push(mallory.write(1)[0] as Chunk));
    host.sealing.message(peer, "gossip", push(next.write(1)[0] as Chunk));
    await host.settled();
    expect(host.delivered).toHaveLength(3);
    expect(host.rejected).toEqual([`carol: ${unconfirmed} (1)`]);
  });
});
