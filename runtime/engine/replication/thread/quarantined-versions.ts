/** Tracks the versions that the store holds but cannot apply, because it lacks a table, column or merge policy that they need. */
import type { ActorId } from "../../../../core/base/ids.ts";
import { isPolicyFault } from "../../../../core/crdt/custom-policy.ts";
import type { HeldVersion } from "../../store/merge/quarantine.ts";

export class QuarantinedVersions {
  /** The reason of the first version that needs another merge module; null if none does. */
  policyFault: string | null = null;
  readonly #of = new Map<ActorId, Set<number>>();

  /** Whether any of this actor's versions from `from` to `to` is quarantined. */
  hasAny(actor: ActorId, from: number, to: number): boolean {
    const versions = this.#of.get(actor);
    if (versions === undefined || from === to) return versions?.has(from) ?? false;
    return versions.values().some((one) => one >= from && one <= to);
  }

  add({ actor, version, why = "" }: HeldVersion): void {
    if (isPolicyFault(why)) this.policyFault ??= why;
    const versions = this.#of.get(actor);
    if (versions === undefined) this.#of.set(actor, new Set([version]));
    else versions.add(version);
  }

  /** Replaces the whole set. @returns the actors that had quarantined versions before */
  replace(left: readonly HeldVersion[]): readonly ActorId[] {
    const before = [...this.#of.keys()];
    this.#of.clear();
    this.policyFault = null;
    for (const held of left) this.add(held);
    return before;
  }
}
