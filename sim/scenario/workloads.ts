/**
 * The workloads of the built-in application that tests whole nodes, each with the operator's tasks that it adds.
 * `runtime/lab/whole/workloads` has their programs and judges (checkers), and `sim/built-in/workloads` the faults that they need.
 */
export const workloadTasks = {
  service: [],
  tallies: ["purge-apart", "change-key"],
  waiters: [],
  seats: [],
  "agreed-keys": [],
  locks: [],
  "session-locks": [],
  expressions: [],
  reads: ["forget-in-minority"],
  live: [],
  erasure: ["erase"],
  expiry: ["overwrite"],
  reverts: ["spoil-and-revert"],
  forgery: ["alter-messages", "alter-rows"],
  commands: [
    "partial-export",
    "partial-import",
    "unfit-reload",
    "left-out",
    "wrong-tokens",
    "list-files",
    "without-tls",
  ],
  transfers: [],
  recovery: ["keep-backup", "restore", "reseed", "join-reseed", "delete-service"],
  clocks: ["write-in-turn", "order-and-back-up", "check-backups"],
} as const satisfies Record<string, readonly string[]>;

export type WorkloadName = keyof typeof workloadTasks;

export const workloadNames = Object.keys(workloadTasks) as readonly WorkloadName[];

/** What an application runs unless its scenario names workloads. */
export const usualWorkloads: readonly WorkloadName[] = ["service", "seats"];

/** The workload without which this event, or this task of an operator, would have no effect. */
export function workloadOf(kind: string, variant: string | undefined): WorkloadName | undefined {
  if (kind !== "operator") return "service";
  return workloadNames.find((name) => workloadTasks[name].some((task) => task === variant));
}
