/**
 * A scenario as the simulator runs it: every default filled in, every number checked. It is also a
 * scenario file: written out as JSON and read back it is the same scenario. `docs/reference/scenario.md` is
 * the reference.
 */
import type { Value } from "../../core/crdt/value.ts";
import type { GossipConfig } from "../../core/gossip/config.ts";
import type { SwimConfig } from "../../core/swim/config.ts";
import type { SyncConfig } from "../../core/sync/config.ts";
import type { LatencySpec } from "../network/latency.ts";
import type { TaggedValue } from "../../core/trace/tagged-value.ts";
import type { HostFault } from "./host-faults.ts";
import type { WorkloadName } from "./workloads.ts";

/** The nodes, network, workload and faults of a run, checked and with the defaults filled in. */
export interface Scenario {
  readonly name: string;
  /** A one-sentence description, shown in lists of scenarios. */
  readonly summary: string;
  readonly nodes: readonly NodeSpec[];
  readonly durationMs: number;
  /** Allows one-off faults and writes after `durationMs`, up to this time. They do not affect the run before they begin. */
  readonly lateUntilMs?: number;
  /** `CREATE` statements. Anything but a replicated table applies only to SQL stores. */
  readonly schema: readonly string[];
  readonly network: NetworkSpec;
  readonly clocks: {
    readonly skewMsMax: number;
    readonly driftPpmMax: number;
    /** How much faster or slower a node's timers and both its clocks may run. 0 if absent. */
    readonly timerDriftPpmMax?: number;
  };
  /** For a module's protocol: the mean time of `disk.sync()`. If absent, writes are safe as soon as it is called. */
  readonly syncMs?: number;
  /** Replaces `syncMs` if the handler has already sent a message or a reply, which can then outrun the sync. */
  readonly lateSyncMs?: number;
  readonly workload: readonly Workload[];
  readonly faults: readonly Fault[];
  readonly expect: {
    readonly convergeWithinMs: number;
    readonly violations: number;
    /** How many times a node may declare a running, reachable node down. Not checked if absent. */
    readonly falseDeaths?: number;
    /** How many times a node may report another as silent although no listed fault separates them. Not checked if absent. */
    readonly falseSilences?: number;
    /** The tolerated reasons for a vacuous run (one that tested nothing). Any other reason fails the run. */
    readonly allow?: readonly UntestedReason[];
  };
  /** The named set of timeouts and intervals that the membership protocol (`core/swim`) uses. */
  readonly profile: "lan" | "wan" | "fast";
  readonly broadcast: "tree" | "flood";
  /** `cold`: nodes know only their bootstrap nodes. `warm`: every node knows every other from the start. */
  readonly start: "cold" | "warm";
  /** The numbers of the nodes through which all others join. If absent, each node gets its own bootstrap list. */
  readonly seeds?: readonly number[];
  /** How often the members agree on which tombstones to purge. If absent, they never do. */
  readonly collect?: CollectSpec;
  /** Runs the service catalog on every node. Its tables are the schema. */
  readonly catalog?: CatalogSpec;
  /** Replaces every host again and again, while clients write at this rate, take locks and use a sequence. */
  readonly fleet?: { readonly ratePerSec: number; readonly careless?: boolean };
  /** Whether each node runs the whole of `patina agent`, and not only the protocol and the store. False if absent. */
  readonly wholeNodes?: boolean;
  /** For whole nodes: values of their configuration, such as `api.max_concurrent`. */
  readonly nodeSettings?: Readonly<Record<string, string | number | boolean>>;
  /** Makes the first three whole nodes voters for keys with these prefixes. Default: only if the module has programs. */
  readonly voters?: false | { readonly prefixes: readonly string[] };
  /** For whole nodes: runs a service, its clients and its migration tool on every host, and judges by what they see. */
  readonly application?: {
    /** What runs on each host, and is judged. By default `service` and `seats`. */
    readonly workloads?: readonly WorkloadName[];
    /** The migration tool to imitate, by sending the statements that it would send. */
    readonly tool: "django" | "golang-migrate" | "script";
    /** Whether the tool sets `patina.allow_absent` to `minority`. */
    readonly allowAbsent: boolean;
    /** Whether the tool connects as the user `migrate`. The script always does. */
    readonly declares?: boolean;
    /** How much extra data the cluster holds, besides the workloads' own. */
    readonly sizes?: ApplicationSizes;
  };
  /** Whether members follow the protocol for signed versions, which assumes that a member may lie. False if absent. */
  readonly signed?: boolean;
  /** Gives the nodes finite processors. If absent, work takes microseconds and nodes do not compete. */
  readonly cpu?: CpuSpec;
  /** Protocol settings that override the profile's. */
  readonly settings?: Settings;
  /** A period within `durationMs` whose traffic and latencies are reported separately. */
  readonly window?: WindowSpec;
  /** For a module: values of its parameters. */
  readonly params?: Readonly<Record<string, unknown>>;
  /** For a module: how many copies of each client run. */
  readonly clients?: Readonly<Record<string, number>>;
  /** For a module: its fault scripts and filters that are left out, such as `faults.cut`. */
  readonly off?: readonly string[];
  /** For a module's `workload`: the calls to make instead of random ones, as in a shrunk scenario. */
  readonly calls?: readonly PlannedCall[];
  /** The default seed for runs. A shrunk scenario carries the seed with which it fails. */
  readonly seed: string | null;
  /** Is mixed into the seed, to give different random numbers. Shrinking sets it, so that its result fails with the original seed. */
  readonly salt?: number;
  /** Set by `--shrink`, so that the visualizer shows the trace step by step. It does not affect the run. */
  readonly shrunk?: boolean;
  /** Slows a workload's clients to suit a protocol timeout this long: they call in eight bursts per timeout, and may stall longer. */
  readonly stretchMs?: number;
}

/** The values of `UntestedReason`. */
export const untestedReasons = [
  "failed-calls",
  "no-faults",
  "no-nodes",
  "no-properties",
  "unfinished-clients",
  "shared-variables",
  "no-calls",
  "unfinished-programs",
] as const;

/** A reason why a run was vacuous, that is, tested nothing. */
export type UntestedReason = (typeof untestedReasons)[number];

/** A request of a workload's client at a fixed time. */
export interface PlannedCall {
  readonly atMs: number;
  readonly client: string;
  readonly node: number;
  readonly request: { readonly op: string; readonly [key: string]: unknown };
  readonly timeoutMs?: number;
}

/** Protocol settings that override those of a scenario's profile. */
export interface Settings {
  readonly swim?: Partial<Omit<SwimConfig, "profile" | "detector">>;
  readonly gossip?: Partial<Omit<GossipConfig, "mode" | "spreading">>;
  readonly sync?: Partial<Omit<SyncConfig, "exchangesRows">>;
}

/** A scenario in the file format: keys with defaults may be omitted. */
export type ScenarioFile = Omit<
  Loose<Scenario>,
  "nodes" | "network" | "faults" | "workload" | "seed"
> & {
  readonly network?: Omit<Loose<NetworkSpec>, "latencyMatrix"> & {
    readonly latencyMatrix?:
      | string
      | LatencyMatrix["ms"]
      | (Partial<LatencyMatrix> & { readonly file?: string; readonly roundTrip?: boolean });
  };
  readonly nodes: number | readonly Loose<NodeSpec>[];
  readonly durationMs: number;
  readonly faults?: readonly OfFile<Fault>[];
  readonly workload?: readonly OfFile<Workload>[];
  readonly seed?: string | number | null;
  readonly $schema?: string;
};

type Loose<T> = T extends readonly unknown[]
  ? T
  : T extends object
    ? { readonly [Key in keyof T]?: Loose<T[Key]> | (Key extends "latencyMs" ? number : never) }
    : T;

/** A fault or a workload in the file format. */
export type OfFile<Entry, Without extends string = never> = Entry extends { kind: infer Kind }
  ? { readonly kind: Kind } & Loose<Omit<Entry, "kind" | "groups" | Without>> &
      (Entry extends { groups: infer Lists } ? { readonly groups?: Lists | Shares } : unknown)
  : never;

/** The groups of a partition as shares of the nodes, such as `[0.3, "rest"]`. */
export type Shares = readonly (number | "rest")[];

/** A span of virtual time that is measured separately. */
export interface WindowSpec {
  readonly fromMs: number;
  readonly toMs: number;
}

/** The delays between regions or nodes, in milliseconds. */
export interface LatencyMatrix {
  /** The region of each row. If absent, node n has row n, starting over if there are more nodes than rows. */
  readonly regions?: readonly string[];
  /** One-way delays: `ms[from][to]`. */
  readonly ms: readonly (readonly number[])[];
}

/** One of a scenario's initial nodes. */
export interface NodeSpec {
  readonly name: string;
  readonly region: string;
  /** Replaces the network's `nodeBandwidthBytesPerSec` for this node. */
  readonly bandwidthBytesPerSec?: number | null;
}

/** The processors of the simulated machines, and what work costs on them. */
export interface CpuSpec {
  /** The cores of each machine; may be a fraction. */
  readonly cores: number;
  /** This many nodes, in the order of their numbers, share a machine. */
  readonly nodesPerMachine: number;
  readonly costs: CpuCosts;
}

/** CPU time, in microseconds. */
export interface CpuCosts {
  readonly timerUs: number;
  /** One packet, with its acknowledgement. */
  readonly sendUs: number;
  readonly receiveUs: number;
  /** At each end of a new connection. */
  readonly handshakeUs: number;
  /** To make or check one signature, if the scenario is `signed`. */
  readonly signatureUs: number;
  /** A client's transaction, apart from its commit. */
  readonly requestUs?: number;
  /** A commit, which waiting transactions share, or a request to the store. */
  readonly transactionUs: number;
  /** For each version merged, or each chunk of a large one. */
  readonly mergeUs: number;
  readonly startUs: number;
}

/** When a scenario's nodes purge tombstones. */
export interface CollectSpec {
  readonly everyMs: number;
  /** A member that is down for longer than this no longer blocks purging. */
  readonly forgetAfterMs: number;
  /** The size of a snapshot on the network. If absent, a snapshot arrives in one step after 100 ms. */
  readonly snapshotBytes?: number;
}

/** The settings and workload of the service catalog in a scenario. */
export interface CatalogSpec {
  /** How long the rows of a dead node stay. */
  readonly reapAfterMs: number;
  /** The rate of registrations, deregistrations and removals, over all nodes together. */
  readonly ratePerSec: number;
}

/** The simulated network. `loss`, `duplicate` and `corrupt` are probabilities from 0 to 1. */
export interface NetworkSpec {
  readonly latencyMs: LatencySpec;
  /** With a matrix, `latencyMs` is added to its delays. */
  readonly latencyMatrix?: LatencyMatrix;
  readonly loss: number;
  readonly duplicate: number;
  readonly corrupt: number;
  /** The bandwidth of each directed link; null is unlimited. */
  readonly bandwidthBytesPerSec: number | null;
  /** The bandwidth of each node in each direction, shared by its links; null or absent is unlimited. */
  readonly nodeBandwidthBytesPerSec?: number | null;
  /**
   * What a cut does to connections. `simple`, if absent: they break at once and are back at once. `quic`: they
   * retransmit, time out and connect again as those of real nodes do.
   */
  readonly connections?: "simple" | "quic";
}

/** A row as written in the scenario file. */
export type RowJson = Readonly<Record<string, TaggedValue>>;
/** A row of a workload with its values decoded, keyed by column name. */
export type Row = Readonly<Record<string, Value>>;

/** One operation of an `ops` workload, as written in the scenario file. */
export type OpJson =
  | readonly ["insert" | "upsert", table: string, row: RowJson]
  | readonly ["update", table: string, key: RowJson, set: RowJson]
  | readonly ["delete", table: string, key: RowJson]
  | readonly [
      "fill",
      table: string,
      from: number,
      to: number,
      row: Readonly<Record<string, unknown>>,
    ];

/** The writes of a scenario: random transactions at a rate, or one transaction of operations or SQL. */
export type Workload =
  | {
      readonly kind: "random";
      readonly fromMs: number;
      readonly toMs: number;
      readonly ratePerSec: number;
      readonly table: string;
      readonly keys: number;
      readonly mix: {
        readonly insert: number;
        readonly update: number;
        readonly delete: number;
        /** Deletes a row and inserts it again in one transaction, as `REPLACE` does. */
        readonly replace?: number;
        /** Sets a counter to 0. In a table without one it is an update. */
        readonly reset?: number;
      };
      readonly rowsPerTx: number;
      /** The nodes written to; null: every node alive at the time. */
      readonly nodes: readonly number[] | null;
      /** Length of each text and blob written, in characters and bytes. */
      readonly valueBytes: number;
    }
  | {
      readonly kind: "ops";
      readonly atMs: number;
      readonly node: number;
      readonly ops: readonly OpJson[];
    }
  | {
      readonly kind: "sql";
      readonly atMs: number;
      readonly node: number;
      readonly statements: readonly unknown[];
    };

/** What a crash does to a disk. `torn` loses everything since the store's last checkpoint. */
export type DiskFate = "kept" | "torn" | "lost";
/** The values of `DiskFate`. */
export const diskFates = ["kept", "torn", "lost"] as const;

/** The values of `StepKind`. */
export const stepKinds = ["receive", "request", "send", "reply", "write", "sync", "state"] as const;
/** A step of a node at which a trigger can fire. */
export type StepKind = (typeof stepKinds)[number];

/** The values of `TriggerAction`. */
export const triggerActions = [
  "crash",
  "blackout",
  "pause",
  "block",
  "clock",
  "isolate",
  "mute",
  "deafen",
  "split",
  "unlink",
  "drop",
  "delay",
  "duplicate",
  "hold",
  "release",
  "replay",
] as const;
/** What a trigger does to the node that takes the step. */
export type TriggerAction = (typeof triggerActions)[number];
/** The actions on the messages of one kind that arrive at the node. */
export const messageActions: readonly TriggerAction[] = ["drop", "delay", "duplicate"];
/** The actions that hold a message back, or deliver a held or earlier message late. */
export const lateActions: readonly TriggerAction[] = ["hold", "release", "replay"];

/** A fault that waits, from `atMs` on, for a step of any node, and strikes that node. */
export interface Trigger {
  readonly kind: "trigger";
  readonly atMs: number;
  readonly on: StepKind;
  /** Selects steps by name: a message's kind, a request's `op`, a disk key without digits, or a state's `field` or `field=value`. */
  readonly name?: string;
  readonly action: TriggerAction;
  readonly forMs: number;
  readonly afterMs?: number;
  /** The nodes that the action is applied to. Default: the node that takes the step. */
  readonly nodes?: readonly number[];
  /** For `hold`, `release` and `replay`: the kind of message to act on. Default: all kinds. */
  readonly message?: string;
  /** For `release` and `replay`: which message of each sender and kind to deliver, counting back from the latest, which is 0. */
  readonly back?: number;
  /** The trigger ignores the first `skip` matching steps (default 0), and then fires `times` times (default 1). */
  readonly skip?: number;
  readonly times?: number;
  readonly disk?: DiskFate;
  /** Whether it ends the faults of earlier triggers. */
  readonly heals?: boolean;
  /** For a module's protocol: from then on the node's clock is as slow, and all others as fast, as the scenario allows. */
  readonly lags?: boolean;
  readonly spare?: readonly number[];
}

/** The moments of a call at which a `CallFault` can strike. */
export const callMoments = ["request", "answer", "change"] as const;

/** What a `CallFault` can do. */
export const callActions = [
  "drop",
  "delay",
  "crash",
  "isolate",
  "pause",
  "pause-program",
  "kill-program",
] as const;

/** A fault that waits, from `atMs` on, for a client's call, and strikes while that is in flight. */
export interface CallFault {
  readonly kind: "call";
  readonly atMs: number;
  /** When to strike: at the `request`, just before a successful `answer` arrives, or before a later line of a stream (`change`). */
  readonly on: (typeof callMoments)[number];
  readonly action: (typeof callActions)[number];
  readonly forMs: number;
  readonly op?: "execute" | "query" | "request";
  /** Only calls whose SQL or route contains this text match. */
  readonly match?: string;
  /** Only calls of the client or program with this name match. */
  readonly client?: string;
  /** Only calls to these nodes match. Default: calls to any node. */
  readonly nodes?: readonly number[];
  /** Whether only the calls of a program that holds a lock count. */
  readonly holdsLock?: boolean;
  /** Whether only the first of the calls with the same statement counts, so that rare calls are struck too. */
  readonly distinct?: boolean;
  /** The fault ignores the first `skip` matching calls (default 0), and then strikes `times` times (default 1). */
  readonly skip?: number;
  readonly times?: number;
  readonly disk?: DiskFate;
}

/** A nemesis that injects random faults at the protocol steps of nodes, each in the form of a `Trigger`. */
export interface Swarm {
  readonly kind: "swarm";
  readonly atMs: number;
  readonly toMs: number;
  readonly actions: readonly TriggerAction[];
  readonly disks: readonly DiskFate[];
  readonly spare?: readonly number[];
}

/** The fault kinds that the nemesis can start. */
export const nemesisKinds = [
  "partition",
  "link",
  "crash",
  "pause",
  "clock",
  "slow",
  "block",
  "leave",
  "join",
  "hostile",
  "alter",
  "move",
  "canary",
  "branch",
  "replace",
] as const;

/** The kinds that the nemesis uses by default. */
export const usualKinds = nemesisKinds.filter(
  (kind) => !["alter", "move", "canary", "branch", "replace"].includes(kind),
);

/** A kind of fault that a `random` fault (the nemesis) can start. */
export type NemesisKind = (typeof nemesisKinds)[number];

/** A fault in a scenario. With `stays` it is permanent: neither `heal` nor the end of the first phase lifts it. */
export type Fault = FaultOfKind & { readonly stays?: boolean };

type FaultOfKind =
  | Trigger
  | CallFault
  | Swarm
  | HostFault
  | {
      readonly kind: "partition";
      readonly atMs: number;
      readonly groups: readonly (readonly number[])[];
      readonly oneway: boolean;
      /** When the partition ends. If null, it lasts until a `heal` or the end of the faults. */
      readonly untilMs: number | null;
    }
  | {
      readonly kind: "link";
      readonly atMs: number;
      readonly from: number;
      readonly to: number;
      readonly loss: number;
      readonly latencyMs: LatencySpec | null;
      readonly cut: boolean;
      readonly untilMs: number | null;
    }
  | { readonly kind: "heal"; readonly atMs: number }
  | {
      readonly kind: "crash";
      readonly atMs: number;
      readonly node: number;
      readonly disk: DiskFate;
    }
  | { readonly kind: "restart"; readonly atMs: number; readonly node: number }
  /** The process stops and restarts, configured for another region. */
  | {
      readonly kind: "move";
      readonly atMs: number;
      readonly node: number;
      readonly region: string;
    }
  | {
      readonly kind: "pause" | "resume" | "block" | "unblock" | "leave";
      readonly atMs: number;
      readonly node: number;
    }
  | {
      readonly kind: "clock";
      readonly atMs: number;
      readonly node: number;
      readonly jumpMs: number;
      readonly untilMs: number | null;
    }
  | { readonly kind: "slow"; readonly atMs: number; readonly node: number; readonly factor: number }
  | {
      readonly kind: "join";
      readonly atMs: number;
      readonly name: string;
      readonly region: string;
      /** The node to bootstrap from; null for the default bootstrap nodes. */
      readonly bootstrap: number | null;
      /** The node whose address the joiner takes by misconfiguration; null for its own address. */
      readonly address: number | null;
      /** The node whose disk the joiner copies at that moment. If absent, its disk is empty. */
      readonly copyOf?: number;
      /** The joiner cannot detect locally that its disk is a copy, and can only learn it from its peers. */
      readonly unnoticed?: true;
    }
  /** Until `toMs`, the node sends garbage and corrupted copies of real messages besides its normal traffic. */
  | {
      readonly kind: "hostile";
      readonly atMs: number;
      readonly toMs: number;
      readonly node: number;
      readonly ratePerSec: number;
    }
  /** The node gets new schema files. If it is down, it reads them at its next start. */
  | {
      readonly kind: "schema";
      readonly atMs: number;
      readonly node: number;
      readonly schema: readonly string[];
    }
  /** An operator changes the cluster's schema from this node, using edit number `change` of `schema-edits.ts`. */
  | {
      readonly kind: "alter";
      readonly atMs: number;
      readonly node: number;
      readonly change: number;
    }
  /**
   * An operator makes this node apply a table's changes first, and all others `seconds` later. 0 turns the delay off.
   */
  | {
      readonly kind: "canary";
      readonly atMs: number;
      readonly node: number;
      readonly seconds: number;
    }
  /** One stored cell on the node changes its value, without the version tracker knowing. */
  | { readonly kind: "bitrot"; readonly atMs: number; readonly node: number }
  /** An operator tells another node that this one is gone for good. */
  | { readonly kind: "forget"; readonly atMs: number; readonly node: number }
  | {
      readonly kind: "random";
      readonly fromMs: number;
      readonly toMs: number;
      readonly everyMs: number;
      readonly kinds: readonly NemesisKind[];
      /** What the nemesis's crashes may do to a disk. If absent, all outcomes are possible. */
      readonly disks?: readonly DiskFate[];
      /** The nodes that it leaves alone. They keep all their links. */
      readonly spare?: readonly number[];
    };

/** The `kind` of a `Fault`. */
export type FaultKind = Fault["kind"];

/** The schema of a scenario that gives none. */
export const defaultSchema: readonly string[] = [
  "CREATE TABLE kv (k TEXT NOT NULL PRIMARY KEY, v TEXT NOT NULL DEFAULT '', n INTEGER)",
];

/** The longest run: a day of virtual time. */
export const maxDurationMs = 86_400_000;

/** The most nodes in a run. A pair of nodes must fit in one small integer (`network/links.ts`). */
export const maxNodes = 16_000;

/** The most copies of one client of a module. */
export const maxCopies = 100_000;

/** A regional table. With `fleet.careless`, the clients write to it too, if the scenario's schema has it. */
export const regionalTable =
  "CREATE TABLE near /* patina: regional */ (k TEXT NOT NULL PRIMARY KEY, v TEXT)";

export interface ApplicationSizes {
  /** Further rows of `items`, which releases convert. */
  readonly rows: number;
  readonly tables: number;
  readonly instances: number;
  /** Further live queries on each host, in the workload `live`. */
  readonly liveQueries: number;
}
