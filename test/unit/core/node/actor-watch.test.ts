import { describe, expect, test } from "vitest";
import {
  askForMs,
  type ActorDoubt,
  ActorWatch,
  knownForMs,
  type Others,
} from "../../../../core/node/actor-watch.ts";
import type { ActorId } from "../../../../core/base/ids.ts";
import type { Effect, Now } from "../../../../core/node/event.ts";
import type { Identity } from "../../../../core/swim/identity.ts";
import type { Member } from "../../../../core/swim/member-list.ts";
import { VersionTracker } from "../../../../core/sync/version-tracker.ts";
import { identity } from "../swim/solo.ts";

const self: Identity = { ...identity("self"), epoch: 100 };
const peer = identity("peer").address;
const fresh = identity("fresh").actor;

/** A watch whose members and peers the test plays. */
function watching(doubt: ActorDoubt, alone = false) {
  const members: Member[] = [];
  const renamed: ActorId[] = [];
  const others = {
    identity: self,
    members: () => members,
    rename: (_: Now, actor: ActorId) => void renamed.push(actor),
  };
  const books = new VersionTracker([{ actor: self.actor, head: 4, gaps: [], partial: [] }]);
  const watch = new ActorWatch(doubt, self.actor, others satisfies Others, books);
  const out: Effect[] = [];
  let nowMs = 0;
  /** What the host is told: it may write, or why as another actor. */
  const told = (): (string | null)[] => {
    watch.settle({ monoMs: nowMs, wallMs: nowMs }, out);
    const found = out.flatMap((effect) =>
      effect.type === "author" ? [effect.fresh?.why ?? null] : [],
    );
    for (let i = out.length - 1; i >= 0; i--) if (out[i]?.type === "author") out.splice(i, 1);
    return found;
  };
  const passes = (ms: number): (string | null)[] => {
    const until = nowMs + ms;
    for (;;) {
      const timer = out.shift();
      if (timer?.type !== "timer" || nowMs + timer.delayMs > until) {
        if (timer !== undefined) out.unshift(timer);
        return told();
      }
      nowMs += timer.delayMs;
      watch.timer({ monoMs: nowMs, wallMs: 0 }, timer.token, out);
    }
  };
  const elsewhere = (epoch: number, state: Member["state"] = "alive"): Member => {
    const bearer = { ...identity("elsewhere"), actor: self.actor, nodeId: self.nodeId, epoch };
    return { ...bearer, state, incarnation: 0 };
  };
  const now = (): Now => ({ monoMs: nowMs, wallMs: nowMs });
  const meets = (other: Identity): void => watch.met(now(), other, out);
  const replaced = (): void => watch.replaced(now(), fresh, out);
  const holds = (head: number): void =>
    watch.told(peer, [{ actor: self.actor, held: [[1, head]], partial: [] }], true);
  watch.start({ monoMs: nowMs, wallMs: 0 }, alone, out);
  return { meets, replaced, renamed, members, told, passes, elsewhere, holds };
}

describe("a node that runs", () => {
  test("AU01: yields to a node with the same actor that started later", () => {
    const { meets, replaced, renamed, elsewhere, told } = watching("none");
    meets(elsewhere(99));
    expect(told()).toEqual([]);
    meets(elsewhere(101));
    expect(told()).toEqual(["a copy of this node was started at elsewhere"]);
    // The host is at it.
    meets(elsewhere(102));
    expect(told()).toEqual([]);
    replaced();
    expect(renamed).toEqual([fresh]);
    meets(elsewhere(103));
    expect(told()).toEqual([]);
  });

  test("AU01: also yields when an earlier node with the same actor has just done so", () => {
    const { meets, elsewhere, told } = watching("none");
    const other = identity("other").actor;
    meets({ ...elsewhere(99), actor: other });
    expect(told()).toEqual([]);
    meets(elsewhere(99));
    meets({ ...elsewhere(100), actor: other });
    expect(told()).toEqual(["the node at elsewhere has been writing under the same actor id"]);
  });

  test("AU01: of two that began in the same millisecond one gives way first", () => {
    const [one, other] = [watching("none"), watching("none")];
    one.meets({ ...one.elsewhere(100), address: identity("a").address });
    other.meets({ ...one.elsewhere(100), address: identity("z").address });
    expect([one.told().length, other.told().length]).toEqual([0, 1]);
  });

  test("AU01: keeps announcing its former actor for a while if the other node may not have seen it", () => {
    const alone = watching("none");
    alone.holds(5);
    alone.told();
    alone.replaced();
    expect(alone.renamed).toEqual([]);
    alone.passes(knownForMs);
    expect(alone.renamed).toEqual([fresh]);
    const heard = watching("none");
    heard.holds(5);
    heard.told();
    heard.replaced();
    heard.meets(heard.elsewhere(101));
    expect(heard.renamed).toEqual([fresh]);
  });

  test("AU02: takes a fresh actor when a peer holds what it has not written", () => {
    const { holds, told } = watching("none");
    holds(4);
    expect(told()).toEqual([]);
    holds(5);
    expect(told()).toEqual([expect.stringContaining("peer has later versions")]);
  });
});

describe("a node on a machine that was rebooted", () => {
  test("AU03: writes when a peer has no later versions of its actor, or no peer answers", () => {
    const { holds, passes } = watching("restarted");
    expect(passes(500)).toEqual([]);
    holds(4);
    expect(passes(100)).toEqual([null]);
    const unanswered = watching("restarted");
    expect(unanswered.passes(askForMs - 100)).toEqual([]);
    expect(unanswered.passes(100)).toEqual([null]);
    expect(watching("restarted", true).told()).toEqual([null]);
  });

  test("AU03: writes nothing under its actor if that actor continued elsewhere", () => {
    const { holds, passes, told } = watching("restarted");
    holds(9);
    expect(told()).toEqual([expect.stringContaining("older copy")]);
    expect(passes(askForMs)).toEqual([]);
  });
});

describe("a node that has another address, too", () => {
  test("AU04: keeps its actor when others know that the original has left", () => {
    const { members, elsewhere, holds, passes, renamed } = watching("moved");
    members.push(elsewhere(99, "left"));
    holds(4);
    expect(passes(askForMs - 100)).toEqual([]);
    expect(passes(100)).toEqual([null]);
    expect(renamed).toEqual([self.actor]);
  });

  test("AU04: takes a fresh actor when no member can confirm that the original has left", () => {
    const why = [expect.stringContaining("no other node has seen")];
    expect(watching("moved").passes(askForMs)).toEqual(why);
    expect(watching("moved", true).told()).toEqual(why);
    const unknown = watching("moved");
    unknown.holds(4);
    expect(unknown.passes(askForMs)).toEqual(why);
    const unanswered = watching("moved");
    unanswered.members.push(unanswered.elsewhere(99, "left"));
    expect(unanswered.passes(askForMs)).toEqual(why);
  });

  test("AU04: takes a fresh one when the original may run", () => {
    for (const state of ["alive", "suspect", "down"] as const) {
      const { members, elsewhere, holds, passes } = watching("moved");
      members.push(elsewhere(99, state));
      holds(4);
      const why = "this node may be a copy of the one at elsewhere";
      expect(passes(askForMs)).toEqual([why]);
    }
  });
});
