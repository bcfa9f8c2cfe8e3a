/** Checks GO20: while all nodes know the same members, no version is pushed back into its actor's region unless a member asks. */
import type { Notice } from "../../core/node/event.ts";
import type { Chunk } from "../../core/node/store.ts";
import { peekPush } from "../../core/wire/gossip-messages.ts";
import { isRegional } from "../../core/wire/regional.ts";
import type { Check, CheckContext } from "../host/check.ts";
import type { SimNode } from "../host/node.ts";
import type { SendEffect } from "../host/sender.ts";

export class RegionDetours implements Check {
  readonly #context: CheckContext;
  /** By actor: its region, and its first version since a member's state last changed or a push was requested. */
  readonly #actors = new Map<string, { readonly region: string; readonly since: number }>();

  constructor(context: CheckContext) {
    this.#context = context;
  }

  committed({ replica }: SimNode, [chunk]: readonly Chunk[]): void {
    // A module may bring a dissemination of its own.
    if (this.#context.hasClients === true) return;
    if (replica === null || chunk === undefined || this.#actors.has(chunk.actor)) return;
    this.#actors.set(chunk.actor, {
      region: replica.membership.identity.region,
      since: chunk.version,
    });
  }

  noticed(_node: SimNode, { type }: Notice): void {
    if (type === "member" && this.#actors.size > 0) this.#actors.clear();
  }

  sending({ n, replica }: SimNode, { kind, to, bytes }: SendEffect): void {
    if (kind === "graft") this.#actors.clear();
    if (kind !== "push" || replica === null || isRegional(bytes) || this.#context.hostile) return;
    const { membership } = replica;
    const region = membership.regionOf(to);
    const push = region === membership.identity.region ? null : peekPush(bytes);
    const actor = push === null ? undefined : this.#actors.get(push.actor);
    if (
      push === null ||
      actor?.region !== region ||
      push.version < actor.since ||
      !this.#viewsAgree()
    )
      return;
    this.#context.report(
      "region-detours",
      n,
      `pushes a version that was written in ${region} back to ${to} there`,
    );
  }

  #viewsAgree(): boolean {
    const views = this.#context.nodes.flatMap(({ address, replica }) => {
      if (replica === null) return [];
      const { membership } = replica;
      return [...membership.aliveAddresses(), address]
        .sort()
        .map((one) => `${one} ${membership.regionOf(one)}`)
        .join();
    });
    return new Set(views).size === 1;
  }
}
