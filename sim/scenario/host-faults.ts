/** The faults that only whole nodes can have, since they concern what the light simulator does not run. */

/** The faults under which a node runs, and answers pings, but works badly or not at all. */
export const sicknesses = [
  "full-disk",
  "hung-writer",
  "slow-writer",
  "long-write",
  "file-lock",
] as const;

/** What happens to the scenario's `application`, with the variants of each. The first is the default. */
export const applicationEvents = {
  "service-down": [],
  load: ["steady", "burst", "sessions", "live-queries"],
  release: ["add-column", "two-tables", "type-change", "backfill", "seed-row", "new-table"],
  operator: [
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
  ],
} as const;

/** The variants of each kind of `HostFault`. */
export const hostFaultVariants = {
  "full-disk": [],
  "hung-writer": [],
  "slow-writer": [],
  "long-write": [],
  "file-lock": [],
  "idle-migration": ["table", "catalog"],
  kill: ["writer", "readers", "live"],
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

export function isSickness(kind: string): boolean {
  return sicknesses.some((one) => one === kind);
}

/** Whether a fault of this kind is in force until it is lifted. */
export function lasts(kind: string): boolean {
  return !["kill", "release", "operator"].includes(kind);
}

/** The keys that each kind allows besides `kind`. */
export const hostFaultKeys = Object.fromEntries(
  Object.entries(hostFaultVariants).map(([kind, variants]) => [
    kind,
    ["atMs", "node"].concat(
      variants.length > 0 ? ["variant"] : [],
      lasts(kind) ? ["untilMs", "stays"] : [],
    ),
  ]),
) as Record<HostFaultKind, string[]>;
