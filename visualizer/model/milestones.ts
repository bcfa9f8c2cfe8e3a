/** Finds and describes a trace's milestones, the rare events that change a cluster: schema changes, purges, rebuilds and moves. */
import { Kind } from "./kinds.ts";
import { schemaChanges } from "./words/schema-words.ts";
import { nodeName, sideObject, type Trace } from "./trace.ts";

export const milestoneKinds = ["schema", "collect", "outdated", "snapshot", "move"] as const;
export type MilestoneKind = (typeof milestoneKinds)[number];

export function isMilestoneKind(kind: string): kind is MilestoneKind {
  return (milestoneKinds as readonly string[]).includes(kind);
}

/** The legend's text for each kind of milestone. */
export const milestoneText: Readonly<Record<MilestoneKind, string>> = {
  schema: "schema change",
  collect: "purging of tombstones",
  outdated: "node needs a snapshot",
  snapshot: "node rebuilt from a snapshot",
  move: "node moved to another region",
};

export interface Milestone {
  readonly kind: MilestoneKind;
  readonly event: number;
  /**
   * False if it repeats another milestone: every node reports the same purge, and real nodes
   * the same schema change.
   */
  readonly isFirst: boolean;
}

export function findMilestones(trace: Trace): Milestone[] {
  const milestones: Milestone[] = [];
  const eras = new Set<unknown>();
  let schema: unknown = null;
  for (let event = 0; event < trace.count; event++) {
    const kind = milestoneKind(trace, event);
    if (kind === null) continue;
    let isFirst = true;
    if (kind === "collect") {
      const { era } = sideObject(trace, trace.ref[event] as number);
      isFirst = !eras.has(era);
      eras.add(era);
    } else if (trace.kind[event] === Kind.schema) {
      const { hash } = sideObject(trace, trace.ref[event] as number);
      isFirst = hash !== schema;
      schema = hash;
    } else if (kind === "schema") {
      // A real node reports its new schema just before the commit that made it, which is more
      // informative.
      const last = milestones.at(-1)?.event ?? -1;
      if (trace.kind[last] === Kind.schema && trace.node[last] === trace.node[event])
        milestones.pop();
    }
    milestones.push({ kind, event, isFirst });
  }
  return milestones;
}

function milestoneKind(trace: Trace, i: number): MilestoneKind | null {
  switch (trace.kind[i]) {
    case Kind.commit:
      return schemaChanges(trace).has(trace.ref[i] as number) ? "schema" : null;
    case Kind.schema:
      return "schema";
    case Kind.collect:
      return "collect";
    case Kind.outdated:
      return "outdated";
    case Kind.snapshot:
      return "snapshot";
    case Kind.move:
      return "move";
    default:
      return null;
  }
}

/**
 * Whether a `crash` or `restart` is only part of a `snapshot` rebuild: between them are only the
 * node's replayed writes.
 */
export function isRebuild({ kind, node }: Trace, i: number): boolean {
  let other = i + 1;
  if (kind[i] === Kind.restart) for (other = i - 1; kind[other] === Kind.commit; ) other--;
  else if (kind[i] !== Kind.crash) return false;
  return kind[other] === Kind.snapshot && node[other] === node[i];
}

/** The sentence for a milestone, or for an event that belongs to one; null for any other. */
export function milestoneTitle(trace: Trace, i: number): string | null {
  const name = nodeName(trace, trace.node[i] as number);
  const field = (key: string): unknown => sideObject(trace, trace.ref[i] as number)[key];
  switch (trace.kind[i]) {
    case Kind.commit:
    case Kind.apply: {
      const change = schemaChanges(trace).get(trace.ref[i] as number);
      if (change === undefined) return null;
      if (trace.kind[i] === Kind.commit) return `${name} changes the schema: ${change}`;
      return `${name} applies a schema change: ${change}`;
    }
    case Kind.schema:
      return `${name} now has a different schema`;
    case Kind.collect:
      return `${name} purges tombstones: all members know of these deletes`;
    case Kind.outdated:
      return field("why") === "outlier"
        ? `${name} needs a snapshot: its rows differ from those of the others`
        : `${name} needs a snapshot: the others have purged tombstones without it`;
    case Kind.crash:
      return isRebuild(trace, i) ? `${name} shuts down for a rebuild` : null;
    case Kind.snapshot:
      return `${name} is rebuilt from a snapshot of ${nodeName(trace, trace.peer[i] as number)}`;
    case Kind.restart:
      return isRebuild(trace, i) ? `${name} continues from the snapshot, as a new actor` : null;
    case Kind.move:
      return `${name} has moved to region ${String(field("region"))}`;
    default:
      return null;
  }
}
