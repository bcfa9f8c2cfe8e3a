import { expect, test } from "vitest";
import type { Address } from "../../../../core/base/ids.ts";
import { Decrees } from "../../../../core/decree/decrees.ts";
import {
  type Decree,
  type DecreeMessage,
  decodeDecreeMessage,
  encodeDecreeMessage,
} from "../../../../core/wire/decree-messages.ts";
import { clusterTokensIn } from "../../../../runtime/engine/config/decree-file.ts";
import { hashToken } from "../../../../runtime/engine/rights/token.ts";
import {
  tokenGranted,
  tokenReplaced,
  tokenRevoked,
} from "../../../../runtime/engine/security/rulings.ts";
import { createRng, pick } from "../../../../sim/kernel/rng.ts";

/** A proof is the number of an authority. */
function decree(subject: string, generation = 1, body = "", authority = 1): Decree {
  return { subject, generation, body, proof: Uint8Array.of(authority) };
}

const addresses = Array.from({ length: 6 }, (_, i) => `10.0.0.${i}:1` as Address);
const [a, b] = addresses as [Address, Address];

/** Nodes on a network that reorders messages, and may lose them. */
class World {
  authority = 1;
  nowMs = 0;
  readonly clockErrorsMs = new Map<Address, number>();
  readonly rng;
  readonly sent: DecreeMessage[] = [];
  readonly #nodes = new Map<Address, Decrees>();
  readonly #inFlight: { from: Address; to: Address; bytes: Uint8Array }[] = [];

  constructor(seed = 0) {
    this.rng = createRng(`${seed}`);
    for (const address of addresses) this.start(address, []);
  }

  at(address: Address): Decrees {
    return this.#nodes.get(address) as Decrees;
  }

  start(from: Address, stored: readonly Decree[], isHonest = true): void {
    const others = addresses.filter((address) => address !== from);
    const host = {
      members: () => others,
      isProven: ({ proof }: Decree) => !isHonest || proof[0] === this.authority,
      hasExpired: ({ subject, generation }: Decree) =>
        subject === "expiring" && generation < this.nowMs + (this.clockErrorsMs.get(from) ?? 0),
      send: (to: Address, message: DecreeMessage) => {
        this.sent.push(message);
        this.#inFlight.push({ from, to, bytes: encodeDecreeMessage(message) });
      },
      changed: () => {},
    };
    this.#nodes.set(from, new Decrees(host, stored));
    for (const other of others) this.#nodes.get(other)?.met(this.nowMs, from);
  }

  run(seconds: number, loss = 0): void {
    for (const endMs = this.nowMs + seconds * 1000; this.nowMs < endMs; this.nowMs += 1000) {
      for (const node of this.#nodes.values()) node.tick(this.nowMs);
      while (this.#inFlight.length > 0) {
        const [next] = this.#inFlight.splice(this.rng.below(this.#inFlight.length), 1);
        if (next !== undefined && this.rng.unit() >= loss)
          this.at(next.to).heard(
            this.nowMs,
            next.from,
            decodeDecreeMessage(next.bytes) as DecreeMessage,
          );
      }
    }
  }
}

test("DE01: a member cannot make up a decree, nor end one", () => {
  const world = new World();
  world.start(a, [decree("new", 1, "", 9), decree("old", 2, "", 9)], false);
  world.at(b).publish(0, [decree("old")]);
  world.run(10);
  for (const address of addresses.slice(1))
    expect(world.at(address).list()).toEqual([decree("old")]);
});

test("DE02: after lost messages and disks, all hold the highest generation that any disk kept", () => {
  for (let seed = 0; seed < 50; seed++) {
    const world = new World(seed);
    const { rng } = world;
    for (let step = 0; step < 12; step++) {
      const address = pick(rng, addresses);
      if (rng.unit() < 0.3) world.start(address, pick(rng, [[], world.at(address).list()]));
      else
        world
          .at(address)
          .publish(world.nowMs, [decree(`${rng.below(3)}`, rng.below(4), `${rng.below(3)}`)]);
      world.run(1, 0.6);
    }
    const kept = addresses
      .flatMap((address) => world.at(address).list())
      .sort((x, y) => x.generation - y.generation || x.body.localeCompare(y.body));
    const highest = new Map(kept.map((one) => [one.subject, one]));
    world.run(70);
    for (const address of addresses)
      expect(new Set(world.at(address).list()), `seed ${seed}`).toEqual(new Set(highest.values()));
  }
});

test("DE03: one more decree costs a bucket for each member, and equal nodes send nothing", () => {
  const world = new World();
  world.at(a).publish(
    0,
    Array.from({ length: 640 }, (_, i) => decree(`${i}`)),
  );
  world.run(10);
  world.sent.length = 0;
  world.run(100);
  expect(world.sent).toEqual([]);
  world.at(a).publish(world.nowMs, [decree("more")]);
  expect(world.at(a).isConfirmedBy(b)).toBe(false);
  world.run(10);
  expect(world.at(a).isConfirmedBy(b)).toBe(true);
  expect(
    world.sent.flatMap((one) => (one.kind === "decrees" ? one.decrees : [])).length,
  ).toBeLessThan(150);
});

test("DE04: a former authority's decree stays in force, and spreads once it is signed again", () => {
  const world = new World();
  world.at(a).publish(0, [decree("token")]);
  world.run(5);
  world.authority = 2;
  for (const address of addresses) world.at(address).authoritiesChanged();
  world.start(b, []);
  world.run(5);
  expect(world.at(a).unproven()).toEqual([decree("token")]);
  expect(world.at(b).list()).toEqual([]);
  const endorsed = decree("token", 1, "", 2);
  world.at(a).publish(world.nowMs, [endorsed]);
  world.run(5);
  for (const address of addresses) expect(world.at(address).list()).toEqual([endorsed]);
});

test("DE06: a decree outlasts a wrong clock, and is gone everywhere once it has expired", () => {
  for (let seed = 0; seed < 20; seed++) {
    const world = new World(seed);
    const expiring = decree("expiring", 200_000);
    const wrong = pick(world.rng, addresses.slice(1));
    world.at(a).publish(0, [expiring, ...(seed % 2 === 0 ? [decree("lasting")] : [])]);
    world.run(10, 0.3);
    world.clockErrorsMs.set(wrong, 1e9);
    world.run(20, 0.3);
    expect(world.at(wrong).get("expiring")).toBeUndefined();
    world.clockErrorsMs.clear();
    world.run(70);
    for (const address of addresses)
      expect(world.at(address).get("expiring"), `seed ${seed}`).toEqual(expiring);
    world.run(110);
    world.sent.length = 0;
    world.run(70);
    expect(addresses.flatMap((address) => world.at(address).get("expiring") ?? [])).toEqual([]);
    expect(world.sent).toEqual([]);
  }
});

test("DE07: in any order, a token's revocation holds, then its earliest end, then its grant", () => {
  const entry = { hash: hashToken("secret"), name: "zed", expires: "2999-01-01T00:00:00.000Z" };
  const endsMs = [2e13, 9e12, 1e12];
  const rulings = [
    tokenGranted(entry),
    ...endsMs.map((ms) => tokenReplaced(entry, ms)),
    tokenRevoked(entry.hash),
  ].map((ruling) => ({ ...ruling, proof: Uint8Array.of(1) }));
  const expiries = [entry.expires, ...endsMs.map((ms) => new Date(ms).toISOString()), undefined];
  for (const [i, one] of rulings.entries()) {
    for (const [j, other] of rulings.entries()) {
      const node = new World().at(a);
      node.publish(0, [one, other]);
      expect(clusterTokensIn(node.list())[0]?.expires).toBe(expiries[Math.max(i, j)]);
    }
  }
});
