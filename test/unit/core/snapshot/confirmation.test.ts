/** Whom a node asks to confirm a snapshot, and when it believes one member. */
import fc from "fast-check";
import { expect, test } from "vitest";
import { address } from "../../../../core/base/ids.ts";
import {
  Confirmation,
  type Scope,
  type Unconfirmed,
  type Witness,
} from "../../../../core/snapshot/confirmation.ts";
import { deep } from "../../../depth.ts";

function member(name: string, more: Partial<Witness> = {}): Witness {
  return { address: address(name), isUp: true, isInRegion: true, ...more };
}

function keeping(names: readonly string[], unsigned: readonly Scope[] = ["shared"]) {
  const machine = new Confirmation<Unconfirmed>();
  for (const name of names) machine.keep(0, { from: address(name), name, unsigned });
  return machine;
}

const [a, b, c] = [member("a"), member("b"), member("c")];
const confirm = (ask: string[], absent: string[] = []) => ({ type: "confirm", ask, absent });

test("CT11: the node waits for an absent member, until it is forgotten", () => {
  const machine = keeping(["a"]);
  expect(machine.next(1e9, [a, member("b", { isUp: false })])).toEqual(confirm([], ["b"]));
  expect(machine.next(1e9, [a]).type).toBe("believe");
});

test("CT11: a member with the sender's certificate name, or one that is behind, confirms nothing", () => {
  const machine = keeping(["a"]);
  const members = [a, member("b", { name: "a" }), c];
  expect(machine.next(0, members)).toEqual(confirm(["c"]));
  machine.isBehind(c.address, "shared");
  expect(machine.next(0, members).type).toBe("believe");
});

test("CT11: regional rows need a member of the region, if there is one", () => {
  const machine = keeping(["a"], ["shared", "regional"]);
  const far = member("far", { isInRegion: false });
  expect(machine.next(0, [a, far, b])).toEqual(confirm(["b"]));
  expect(machine.next(0, [a, far])).toEqual(confirm(["far"]));
  machine.isBehind(b.address, "regional");
  expect(machine.next(0, [a, far, b])).toEqual(confirm(["far", "b"]));
});

test("CT11: the snapshot of a member that is revoked or forgotten is dropped", () => {
  expect(keeping(["a"]).next(0, [b]).type).toBe("fetch");
});

test("CT11: two members that differ are followed by a third, or asked again at growing intervals", () => {
  const machine = keeping(["a", "b"]);
  expect(machine.next(0, [a, b, c])).toEqual(confirm(["c"]));
  const askedAt: number[] = [];
  for (let s = 0; s < 500; s++) {
    const step = machine.next(s * 1000, [a, b]);
    for (const from of step.type === "confirm" ? step.ask : []) {
      askedAt.push(s);
      machine.keep(s * 1000, { from, name: from, unsigned: ["shared"] });
    }
  }
  expect(askedAt).toEqual([61, 182, 423]);
});

test("CT11: whoever is asked first, a liar is never believed beside an honest member, and two honest ones end the wait", () => {
  const kind = fc.constantFrom("honest", "liar", "behind");
  const anyMember = fc.record({ kind, upAt: fc.nat(200) });
  const picks = fc.infiniteStream(fc.nat());
  const run = (plan: readonly { kind: string; upAt: number }[], picks: Iterator<number>) => {
    // The liar has one certificate, and any number of addresses.
    const nameOf = (i: number) => (plan[i]?.kind === "liar" ? "liar" : `m${i}`);
    const machine = new Confirmation<Unconfirmed>();
    const asked = new Set<number>();
    for (let s = 0; s < 2000; s++) {
      const members = plan.map(({ upAt }, i) =>
        member(String(i), { isUp: s >= upAt, name: asked.has(i) ? nameOf(i) : undefined }),
      );
      const step = machine.next(s * 1000, members);
      if (step.type === "believe") return step.kept.name;
      const ahead = members.filter(({ isUp }, i) => isUp && plan[i]?.kind !== "behind");
      const choices = step.type === "fetch" ? ahead.map((one) => one.address) : step.ask;
      const from = choices[picks.next().value % choices.length];
      if (from === undefined) continue;
      const [name, { kind } = { kind: "" }] = [nameOf(Number(from)), plan[Number(from)]];
      asked.add(Number(from));
      if (kind === "behind") machine.isBehind(from, "shared");
      else if (kind === "honest" && machine.kept.some((one) => ![name, "liar"].includes(one.name)))
        return "confirmed";
      else machine.keep(s * 1000, { from, name, unsigned: ["shared"] });
    }
    return "waits";
  };
  fc.assert(
    fc.property(fc.array(anyMember, { minLength: 1, maxLength: 6 }), picks, (plan, picks) => {
      const honest = plan.flatMap(({ kind }, i) => (kind === "honest" ? `m${i}` : []));
      const hasLiar = plan.some(({ kind }) => kind === "liar");
      fc.pre(hasLiar || honest.length > 0);
      const ofOne = hasLiar ? "waits" : honest[0];
      expect(run(plan, picks)).toBe(["liar", ofOne][honest.length] ?? "confirmed");
    }),
    { numRuns: deep(35) },
  );
});
