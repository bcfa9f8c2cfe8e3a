/**
 * The faults that only whole nodes can have. These run all of `patina agent` on virtual time, whereas the default ("light")
 * simulator runs only the protocol and the store.
 */
import { workloadTasks } from "./workloads.ts";

/** The faults under which a node runs, and answers pings, but works badly or not at all. */
export const sicknesses = [
  "full-disk",
  "hung-writer",
  "slow-writer",
  "long-write",
  "file-lock",
] as const;

/** What an operator may do, whatever the workloads are. */
export const commonTasks = [
  "inspect",
  "voters",
  "token",
  "authority",
  "backup",
  "schema",
  "canary",
  "purge",
  "leave",
  "revoke",
] as const;

/** What happens to the scenario's `application`, with the variants of each. The first is the default. */
export const applicationEvents = {
  "service-down": [],
  load: ["steady", "burst", "sessions", "live-queries"],
  release: ["add-column", "two-tables", "type-change", "backfill", "seed-row", "new-table"],
  operator: [...commonTasks, ...Object.values(workloadTasks).flat()],
} as const;

/** The variants of each kind of `HostFault`. */
export const hostFaultVariants = {
  "full-disk": [],
  "hung-writer": [],
  "slow-writer": [],
  "long-write": [],
  "file-lock": [],
  "idle-migration": ["table", "catalog"],
  "interrupted-sync": ["any", "database", "file"],
  kill: ["writer", "readers", "live"],
  "kill-program": [],
  "pause-program": [],
  ...applicationEvents,
} as const;

/** The `kind` of a `HostFault`. */
export type HostFaultKind = keyof typeof hostFaultVariants;

/** A fault on the host of a whole node, or an event in the life of the scenario's `application`. */
export interface HostFault {
  readonly kind: HostFaultKind;
  readonly atMs: number;
  readonly node: number;
  readonly variant?: string;
  /** For `kill-program` and `pause-program`: its name. Default: all of the module's programs on the host. */
  readonly program?: string;
  /** Absent for the kinds that take no time. */
  readonly untilMs?: number | null;
}

export type Variant<Kind extends HostFaultKind> = (typeof hostFaultVariants)[Kind][number];

export function isHostFaultKind(kind: string): kind is HostFaultKind {
  return Object.hasOwn(hostFaultVariants, kind);
}

export function isHostFault(fault: { readonly kind: string }): fault is HostFault {
  return isHostFaultKind(fault.kind);
}

export function isProgramFault(kind: string): boolean {
  return kind === "kill-program" || kind === "pause-program";
}

export function isSickness(kind: string): boolean {
  return sicknesses.some((one) => one === kind);
}

/** Whether the fault keeps the node from storing writes. A slow writer does not, because it stores everything in the end. */
export function stopsStore(kind: string): boolean {
  return isSickness(kind) && kind !== "slow-writer";
}

/** Whether a fault of this kind is in force until it is lifted. */
export function lasts(kind: string): boolean {
  return !["kill", "kill-program", "release", "operator"].includes(kind);
}
