/** Builds a trusted database from a snapshot's signed versions, and from its rows where a purge has emptied their versions. */
import type { Origin } from "../../../../core/crdt/origin.ts";
import type { Chunk, VersionRange, Want } from "../../../../core/node/store.ts";
import { VersionSet } from "../../../../core/sync/version-set.ts";
import { Roots } from "../../store/database/roots.ts";
import { beginLongMerge } from "../../store/merge/long-merge.ts";
import { failedVersions, missingInSchema } from "../../store/merge/quarantine.ts";
import { receiveVersions } from "../../store/merge/receive.ts";
import type { SqliteStore } from "../../store/sqlite-store.ts";

export type Proof =
  | { readonly type: "proven" }
  /** The snapshot is invalid: fetch one from another peer. */
  | { readonly type: "refused"; readonly why: string }
  /** This node's schema lacks something that the others have. */
  | { readonly type: "unfit"; readonly why: string };

/** @returns what is wrong with one of the chunks; null if all their signatures are valid */
export type Check = (chunks: readonly Chunk[]) => Promise<string | null>;

export interface BuildOptions {
  /** Whether an unsigned write is copied from the rows. By default all are. */
  readonly takes?: (origin: Origin, isRegional: boolean) => boolean;
  /** A second snapshot, as of the same purge round. Its versions are merged too: they may have overwritten the first's rows. */
  readonly witness?: {
    readonly store: SqliteStore;
    readonly check: Check;
    /** Whether its regional versions are among them. */
    readonly sharesRegion: boolean;
  };
}

/** Fills the empty store `into` from the snapshot `from`, and verifies the signature of each version with `check`. */
export async function rebuild(
  from: SqliteStore,
  into: SqliteStore,
  check: Check,
  { takes = () => true, witness }: BuildOptions = {},
): Promise<Proof> {
  const copy = (group: "schema" | "shared" | "regional"): readonly string[] =>
    into.copyStripped(from, Date.now(), group, (origin) => takes(origin, group === "regional"));
  into.enterRegion(from.region);
  const endMerge = beginLongMerge(into.engine);
  const lacking = [...copy("schema")];
  let why = await takeApplied(from, into, check, true);
  if (why === null) lacking.push(...copy("shared"), ...copy("regional"));
  lacking.push(...missingInSchema(into.engine));
  if (witness !== undefined)
    why ??= await takeApplied(witness.store, into, witness.check, witness.sharesRegion);
  endMerge(why === null);
  // Versions that the sender had in quarantine come last: it never applied their rows.
  // Those that it failed to merge are left to the writer process, which survives that.
  for (const { actor, version, why: failure } of failedVersions(from.engine, -1))
    why ??= await take(from, into, check, [{ actor, from: version, to: version }], failure);
  why ??= await take(from, into, check, from.waitingVersions());
  for (const { actor, partial } of from.holdings())
    for (const { version } of partial)
      why ??= await take(from, into, check, [{ actor, from: version, to: version }]);
  if (why !== null) return { type: "refused", why };
  if (lacking.length > 0) return { type: "unfit", why: [...new Set(lacking)].join("; ") };
  into.setBaseline(from.baseline);
  into.keepCollection(from.collection);
  return { type: "proven" };
}

/** Merges the versions that `from` has applied and `into` lacks, without what they wrote to rows that are purged since. */
async function takeApplied(
  from: SqliteStore,
  into: SqliteStore,
  check: Check,
  takesRegional: boolean,
): Promise<string | null> {
  const wants = VersionSet.heldIn(from.holdings())
    .without(VersionSet.of(from.waitingVersions()))
    .without(VersionSet.heldIn(into.holdings()))
    .ranges();
  const isRegional = ({ actor }: VersionRange): boolean => from.engine.region.has(actor);
  into.engine.roots = new Roots(from.engine);
  // Regional versions come after the others, which include the cluster's schema.
  const shared = wants.filter((want) => !isRegional(want));
  let why = await take(from, into, check, shared);
  if (takesRegional) why ??= await take(from, into, check, wants.filter(isRegional));
  into.engine.roots = null;
  return why;
}

/** Verifies and merges versions; returns why one is invalid, or null. @param failure if given, a reason to quarantine them */
async function take(
  from: SqliteStore,
  into: SqliteStore,
  check: Check,
  wants: readonly Want[],
  failure?: string,
): Promise<string | null> {
  for (let left = wants; left.length > 0; ) {
    const { chunks, overwritten, rest } = from.serve(left, into.copyBytes);
    const why = await check(chunks);
    if (why !== null) return why;
    if (failure !== undefined) receiveVersions(into.engine, Date.now(), chunks, [], failure);
    else into.receive(Date.now(), chunks, overwritten);
    left = rest;
  }
  return null;
}
