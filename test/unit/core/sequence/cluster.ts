/** Allocators on a network without delay or loss. */
import { type Address, actorId, address } from "../../../../core/base/ids.ts";
import type { Interval } from "../../../../core/base/interval-set.ts";
import { Allocator, type AllocatorInput } from "../../../../core/sequence/allocator.ts";
import type { AllocatorView } from "../../../../core/sequence/peers.ts";
import { Ranges } from "../../../../core/sequence/ranges.ts";
import { decodeHost, encodeHost } from "../../../../core/wire/host-messages.ts";
import { createRng } from "../../../../sim/kernel/rng.ts";

export const max = 2 ** 31 - 1;
export const actor = actorId("a".repeat(32));
export const list = (names: Iterable<string>) => Array.from(names, address);

export class Cluster {
  readonly nodes = new Map<string, Allocator>();
  windows: Interval[] = [[1, max]];
  /** The windows of the nodes whose sequences stand elsewhere. */
  readonly windowsOf = new Map<string, Interval[]>();
  /** The lists of the nodes that differ from the others about who has been forgotten. */
  readonly forgottenBy = new Map<string, Address[]>();
  /** Who never hears that a claim was won. */
  deaf = "";
  /** Who does nothing, although the others list them as running. */
  unanswering = "";
  sent = 0;
  nowMs = 0;

  constructor(names: Iterable<string> = "") {
    this.run(names);
  }

  ranges(name: string): Ranges {
    return (this.nodes.get(name) as Allocator).peers.ranges;
  }

  /** Runs one side of a partition, whose membership lists no others unless `more` does. */
  run(names: Iterable<string>, more: Partial<AllocatorView> = {}, ms = 5000): void {
    const side = list(names);
    const due = new Map<string, number>();
    const mail = new Map(side.map((name) => [name, [] as AllocatorInput["heard"][number][]]));
    for (const endMs = this.nowMs + ms; this.nowMs < endMs; this.nowMs += 10) {
      for (const [self, inbox] of mail) {
        if (this.unanswering.includes(self)) continue;
        if (inbox.length === 0 && (due.get(self) ?? 0) > this.nowMs) continue;
        const up = side.filter((one) => one !== self);
        const view = {
          self,
          bootstrapNodes: 0,
          hasJoined: true,
          up,
          down: [],
          left: [],
          forgotten: this.forgottenBy.get(self) ?? [],
          ...more,
        };
        const node =
          this.nodes.get(self) ?? new Allocator(new Ranges(actor), createRng(self), view);
        this.nodes.set(self, node);
        const windows = this.windowsOf.get(self) ?? this.windows;
        const out = node.step(this.nowMs, { view, heard: inbox.splice(0) }, windows);
        due.set(self, this.nowMs + (out.delayMs ?? Infinity));
        for (const [to, message] of out.sends) {
          this.sent++;
          const got = decodeHost(encodeHost({ kind: "ranges", message }));
          if (message.kind === "won" && this.deaf.includes(to)) continue;
          if (got?.kind === "ranges") mail.get(to)?.push([self, got.message]);
        }
      }
    }
  }

  /** Whether this side gets numbers that nobody has had. */
  claims(side: string, more: Partial<AllocatorView> = {}, ms = 65_000): boolean {
    const from = (this.windows[0] as Interval)[0] + 10_000_000;
    this.windows = [[from, max]];
    this.run(side, more, ms);
    return this.ranges(side.at(-1) as string).countOwned(from, max) > 0;
  }
}
