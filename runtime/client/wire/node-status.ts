/** Types for what a node reports about itself and the other members. */
import type { Integer, IsoTime } from "./json-types.ts";

/** A member of the cluster, as the node that answered sees it. */
export interface Member {
  readonly name: string;
  readonly actor_id: string;
  readonly addr: string;
  readonly state: "alive" | "suspect" | "down" | "left";
  readonly incarnation: Integer;
  readonly region: string;
  readonly rtt_ms: number | null;
  /** Present while the member should get no requests, although it is alive or suspect. */
  readonly silence?: {
    /** What does not answer. `flapping`: the member answers again, but has been silent too often. */
    readonly cause: "host" | "region" | "flapping";
    /** The addresses of the member that reported the silence, and of the member that confirmed it. */
    readonly watcher: string;
    readonly witness: string;
  };
  /** Present while the member answers, but its store makes no progress. */
  readonly stall?: {
    /** With `failing` and `hung` the member is not ready. With the others, its writer is at work. */
    readonly cause: "busy" | "merging" | "migrating" | "overloaded" | "failing" | "hung";
    readonly detail: string;
  };
}

/** A member that is not running, and has not been removed. Times are in ISO 8601. */
export interface AbsentMember {
  /** Null if the node knows only the address. */
  readonly name: string | null;
  readonly addr: string;
  readonly state: "down" | "left";
  /** The time for which the node itself was stopped does not count. */
  readonly since: IsoTime;
  /** Until when, at the latest, each kind of operation waits for this member; null if it does not wait. */
  readonly waits: {
    /** The wait of writes with `wait=decided`. */
    readonly decisions: IsoTime | null;
    readonly purges: IsoTime | null;
    /** The wait of migrations that need every member. */
    readonly migrations: IsoTime | null;
  };
}

/** Which members have erased the values that were deleted or overwritten before a purge was asked for. */
export interface PurgeReport {
  /** Whether all members have erased the values. Members removed with `patina members forget` do not count. */
  readonly erased: boolean;
  readonly members: readonly {
    /** Null if the node knows only the address. */
    readonly name: string | null;
    readonly addr: string;
    /**
     * `waiting`: the members have not agreed on the purge yet. `erasing`: the member is at work, or something holds it up.
     * `keeping`: it has erased them, except from copies that it keeps on purpose. `older`: it runs a release that cannot erase, so that the others are `blocked`.
     */
    readonly state:
      | "erased"
      | "waiting"
      | "erasing"
      | "keeping"
      | "blocked"
      | "older"
      | "absent"
      | "forgotten";
    /** Why the member may still hold the values; null if it has erased them. */
    readonly reason: string | null;
  }[];
}

/** Something that is wrong, as one node sees it. */
export interface Problem {
  /** Stable, such as `member_down`. Later releases add codes. */
  readonly code: string;
  /** An error means that work fails or data is wrong now. */
  readonly severity: "error" | "warning";
  readonly message: string;
  /** What the operator should do. */
  readonly remedy: string;
}

/** A node's identity, readiness, replication lag and database statistics. */
export interface Status {
  readonly version: string;
  readonly name: string;
  readonly actor_id: string;
  /** Why the node switched to a new actor; null if it did not. */
  readonly fresh_author: string | null;
  readonly node_id: string;
  readonly cluster_id: Integer;
  readonly region: string;
  readonly addr: string;
  readonly uptime_seconds: number;
  readonly ready: boolean;
  /** Why the node is not ready. */
  readonly unready: string | null;
  /** Why the node refuses reads; null if it has a complete copy of the cluster's data. Absent on nodes of 0.6.0. */
  readonly unreadable?: string | null;
  /** What is wrong, errors first; empty in a healthy cluster. */
  readonly problems: readonly Problem[];
  /** Where the node is in its life cycle. */
  readonly phase: "joining" | "ready" | "behind" | "leaving";
  /** Why changes from peers cannot be stored; null if they can. */
  readonly store_failing: string | null;
  readonly schema: { readonly hash: string; readonly tables: readonly string[] };
  /** Nodes whose schema files differ, and how. */
  readonly schema_differences: readonly string[];
  /** How the node's schema files differ from the cluster's schema, and which parts the node cannot apply. */
  readonly schema_trouble: readonly string[];
  /** Canary tables: which nodes apply their versions first, and how many this node holds back. */
  readonly canaries: readonly {
    readonly table: string;
    readonly first: readonly string[];
    readonly held: Integer;
    /** Seconds that each version is held back. If absent, versions are held until released. */
    readonly after?: number;
  }[];
  /** The addresses of the peers that answer pings, but take no data. */
  readonly stalled_peers: readonly string[];
  readonly sequences: readonly {
    readonly name: string;
    /** This node gives no lower number. */
    readonly next: Integer;
    /** How many more numbers this node can give without asking other nodes. */
    readonly left: Integer;
    /** The highest number that any node may have given. */
    readonly last: Integer;
  }[];
  /** Null on a node without `[catalog]`. */
  readonly catalog: {
    /** The cluster's service instances by state. */
    readonly instances: Readonly<Record<"passing" | "warning" | "critical", Integer>>;
    /** The node's own health checks by status. */
    readonly checks: Readonly<Record<"passing" | "warning" | "critical", Integer>>;
    /** Why the catalog cannot be read or written; null if it can. */
    readonly failure: string | null;
  } | null;
  readonly members: Readonly<Record<Member["state"], Integer>>;
  readonly lag: readonly {
    readonly actor_id: string;
    readonly p50: number;
    readonly p99: number;
    readonly versions_behind: Integer;
  }[];
  readonly p99_lag: number;
  readonly gaps: Integer;
  readonly heads: Readonly<Record<string, Integer>>;
  /** The nodes of the actors in `db` and `asked`, and with `allHeads` in `heads`, as far as they are known. */
  readonly actor_names?: Readonly<Record<string, string>>;
  /** With `askMembers`: the last versions that each member says it has written, or why it gave no answer. */
  readonly asked?: readonly {
    readonly name: string;
    readonly heads: Readonly<Record<string, Integer>>;
    readonly reason: string | null;
  }[];
  readonly queues: readonly {
    readonly name: string;
    readonly size: Integer;
    readonly max: number;
  }[];
  readonly queue_size: Integer;
  readonly db: {
    readonly bytes: Integer;
    readonly wal_bytes: Integer;
    readonly rows: Integer;
    readonly conflicts: Integer;
    /** Entries of `patina_left_out`: writes that could not be applied. */
    readonly left_out: Integer;
    /** Versions that have arrived and wait for an earlier write, by actor, the longest wait first. */
    readonly waiting: readonly {
      readonly actor_id: string;
      readonly versions: Integer;
      readonly cause: "version" | "row" | "schema" | "migration";
      /** Such as "version 7" or "table seats". */
      readonly waits_for: string;
      /** In ms since 1970. */
      readonly since_ms: number;
    }[];
    readonly quarantined: Integer;
    /** What the schema lacks to apply the quarantined versions. */
    readonly quarantined_for: readonly string[];
    /** How many of the quarantined versions failed to merge, and the first 20. */
    readonly failed: Integer;
    readonly failed_versions: readonly {
      readonly actor: string;
      readonly version: Integer;
      readonly why: string;
    }[];
    readonly state_hash: string;
    /** How old the sizes and counts here, and `sequences`, are at most. */
    readonly age_ms: number;
  };
  readonly counters: Readonly<Record<string, number>>;
}

/** The tables and views that a token may read. */
export interface TableList {
  /** `name` is null on a node without tokens. */
  readonly token: {
    readonly name: string | null;
    readonly admin: boolean;
    readonly reads_all: boolean;
  };
  readonly tables: readonly {
    readonly name: string;
    readonly kind: "replicated" | "local" | "virtual" | "view";
    /** Whether the token may write it. False for views and virtual tables. */
    readonly writable: boolean;
    readonly without_rowid: boolean;
    /** How many rows are kept outside the table after a merge, for example because of a duplicate `UNIQUE` value. */
    readonly aside: Integer;
    readonly columns: readonly {
      readonly name: string;
      /** As declared. */
      readonly type: string;
      readonly not_null: boolean;
      /** As SQL. */
      readonly default: string | null;
      /** The position in the primary key, from 1; else 0. */
      readonly key: Integer;
      readonly generated: boolean;
      /** Present for a column that SET can only add to, or reset with `counter_reset`. */
      readonly counter?: true;
    }[];
    /** Its foreign keys to listed tables. */
    readonly references: readonly {
      readonly columns: readonly string[];
      readonly table: string;
      readonly to: readonly string[];
      readonly on_delete: string;
    }[];
  }[];
}

/** The write that gave a column its value. */
export interface ValueOrigin {
  readonly column: string;
  /** Null if no known member has this actor any more. */
  readonly node: string | null;
  readonly actor_id: string;
  readonly version: Integer | null;
  /** ISO 8601, by the writing node's clock. */
  readonly written_at: IsoTime;
}

/** A schema file. */
export interface SchemaFile {
  readonly name: string;
  readonly text: string;
}

/** What a change of the cluster's schema would do. */
export interface SchemaPlan {
  /** Identifies the plan. Given this, `applySchema` proceeds only if neither the schema nor the files have changed since. */
  readonly plan: string;
  /** The steps of the change; empty if the cluster already has this schema. */
  readonly steps: readonly string[];
  /** The rows and values that would be dropped, replaced, filled in or set aside. Any of that needs `allowDestructive`. */
  readonly loses: readonly string[];
  /** The entries of `loses` as counts, in the same order. */
  readonly effects: readonly {
    readonly kind: "dropped" | "replaced" | "filled" | "aside";
    readonly table: string;
    readonly column: string | null;
    readonly count: Integer;
  }[];
  /** Warnings that do not require `allowDestructive`. */
  readonly notes: readonly string[];
  /** Tables that cannot be altered in place. Each node recreates them, which also needs `allowDestructive`. */
  readonly rewrites: readonly string[];
  /** An estimate of the seconds for which the rewrites block writes on each node. Absent if there are none. */
  readonly pause?: number;
  /** Nodes that will not apply the change at once, and why. */
  readonly nodes: readonly string[];
  /** Live queries that have a client, and read something the plan changes. */
  readonly subscriptions: readonly {
    readonly id: string;
    readonly sql: string;
    /** The node that runs the query, if not the node that was asked. */
    readonly node?: string;
    /** Why the query will fail under the new schema; absent if it stays valid. */
    readonly error?: string;
  }[];
}

/** A subscription on the node. */
export interface Followed {
  readonly id: string;
  readonly hash: string;
  readonly sql: string;
  /** Whether the node tracks the order of its rows. */
  readonly positions: boolean;
  readonly listeners: Integer;
  readonly rows: Integer;
  /** The number of its last change. */
  readonly change_id: Integer;
  /** How long a change has waited to be processed, in seconds. */
  readonly lag: number;
  /** CPU use over the last minute; 1 is a full core. */
  readonly cost: number;
  /** Whether the node re-runs the query only for the rows that were written, or for all rows. */
  readonly asks: "keys" | "all";
  /** Where its last run was: in the process that all subscriptions share, or in a reader process. `queued`: it waits for one. */
  readonly runs: "shared" | "reader" | "queued";
  /** The part of its SQL for which some or all writes need a full run, such as `LIMIT`; null if there is none. */
  readonly full_runs_for?: string | null;
}

/** The voters that agree on locks and chosen keys. */
export interface AgreementStatus {
  /** Null if the cluster has no group. */
  readonly group: {
    readonly id: Integer;
    readonly prefixes: readonly string[];
    /** `state` is leader, follower, joining, waiting, unreachable or lost. */
    readonly voters: readonly Readonly<Record<"name" | "addr" | "id" | "state", string>>[];
    /** Null without a leader. `spare_voters` is how many more voters may fail. */
    readonly state: Readonly<
      Record<"spare_voters" | "term" | "index" | "keys" | "sessions" | "bytes", Integer>
    > | null;
  } | null;
  /** What the operator should know or do, one line each. */
  readonly notes: readonly string[];
}
