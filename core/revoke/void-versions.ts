/**
 * Identifies *void* versions: those of a revoked host that its revocation's *cut* (the set of versions to keep) leaves out (RV03).
 */
import type { ActorId } from "../base/ids.ts";
import { isOfRegion, markOf, nodePrefixOf } from "../node/region.ts";
import type { VersionRange } from "../node/store.ts";
import { VersionSet } from "../sync/version-set.ts";
import type { Statement } from "../wire/revocation-messages.ts";

/** The name in the credential of an actor, regional or not; undefined if the node has none. */
export type NameOf = (actor: ActorId) => string | undefined;

export class VoidVersions {
  readonly #nameOf: NameOf;
  readonly #region: () => string;
  readonly #cuts = new Map<string, { readonly region: string; readonly kept: VersionSet }>();
  readonly #names = new Map<string, string>();

  /** @param region the region whose regional versions the node holds */
  constructor(statements: Iterable<Statement>, nameOf: NameOf, region: () => string) {
    this.#nameOf = nameOf;
    this.#region = region;
    for (const one of statements) {
      if (one.generation === 0) continue;
      this.#cuts.set(one.name, { region: one.region, kept: VersionSet.of(one.kept) });
      for (const actor of one.actors) this.#names.set(nodePrefixOf(actor), one.name);
    }
  }

  get isEmpty(): boolean {
    return this.#cuts.size === 0;
  }

  has(actor: ActorId, version: number): boolean {
    return this.#keptOf(actor)?.has(actor, version) === false;
  }

  among(ranges: readonly VersionRange[]): VersionSet {
    return VersionSet.of(
      ranges.flatMap((range) => {
        const kept = this.#keptOf(range.actor);
        return kept?.hasAll(range) === false ? VersionSet.of([range]).without(kept).ranges() : [];
      }),
    );
  }

  /** Undefined if no cut applies to the actor. */
  #keptOf(actor: ActorId): VersionSet | undefined {
    const cut = this.#cuts.get(this.#nameOf(actor) ?? this.#names.get(nodePrefixOf(actor)) ?? "");
    if (cut === undefined) return undefined;
    const mark = markOf(this.#region());
    return isOfRegion(actor, mark) && mark !== cut.region ? undefined : cut.kept;
  }
}
