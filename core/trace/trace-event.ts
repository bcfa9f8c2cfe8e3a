/**
 * Trace format 1: a header, then one event per line, as NDJSON. Used by the simulator, live nodes and the visualizer. A
 * reader skips kinds and fields that it does not know. `docs/reference/trace.md` is the reference.
 */
import type { MemberState, Plane, Silence } from "../node/event.ts";
import type { TaggedValue } from "./tagged-value.ts";

/** The version of the trace format. */
export const traceFormat = 1;

/** The first line of a trace. */
export interface TraceHeader {
  readonly trace: typeof traceFormat;
  readonly source: "sim" | "live";
  readonly seed?: string;
  readonly scenario?: string;
  /** The resolved scenario and nothing else. */
  readonly options: unknown;
  readonly nodes: readonly TraceNode[];
  readonly schema: readonly string[];
  /** Present if a module took part: `options` alone does not repeat the run. */
  readonly module?: {
    readonly clients: readonly string[];
    /** The nodes ran the module's own protocol. */
    readonly protocol?: true;
  };
}

/** A node in a trace's header. Events refer to it by its number, `n`. */
export interface TraceNode {
  readonly n: number;
  readonly name: string;
  readonly region: string;
  readonly actor: string;
  /** How fast its timers run, if they drift: 1.1 is 10 % fast. */
  readonly timerRate?: number;
}

/** Why a message was not delivered. */
export type DropReason = "loss" | "partition" | "cut" | "dead" | "corrupt" | "overflow" | "filter";

/** Why a node needs a snapshot: the others purged tombstones without it, or its rows differ from theirs. */
export type OutdatedReason = "forgotten" | "outlier";

/** A row that a commit changed: `[table, primary key, causal length, cells written]`, and its inserter, if known. */
export type TraceChange = readonly [
  table: string,
  pk: readonly TaggedValue[],
  cl: number,
  cells: readonly (readonly [column: string, value: TaggedValue | { readonly add: TaggedValue }])[],
  inserter?: string,
];

/** States that of the rows inserted in `versions`, only the `survivors` are still alive. They are listed without cells. */
export interface TraceCensus {
  readonly versions: readonly (readonly [actor: string, from: number, to: number])[];
  readonly survivors: readonly TraceChange[];
}

/** Parameters by position or name, or a row by column. */
export type TraceValues = readonly TaggedValue[] | Readonly<Record<string, TaggedValue>>;

/** What `patina sim` has said of a run. All fields but `verdict` are those of its `RunResult`. */
export interface TraceResult {
  /** How the run ended, in words. */
  readonly verdict: string;
  readonly ok: boolean;
  readonly convergedAfterMs: number | null;
  readonly apart?: readonly (readonly string[])[];
  readonly stopped?: readonly { readonly name: string; readonly why: string }[];
  readonly writes: Readonly<Record<"acked" | "failed" | "lost" | "lostWithDisk", number>>;
}

/** `t`: integer microseconds since the run began. `n`: the node it happens on. */
interface At {
  readonly t: number;
  readonly n: number;
}

/** A line of a trace after the header. `k` is its kind; skip the kinds that you do not know. */
export type TraceEvent =
  | (At & {
      readonly k: "send";
      readonly m: number;
      readonly to: number;
      readonly plane: Plane;
      readonly msg: string;
      readonly bytes: number;
      /** The message of a module's protocol. */
      readonly data?: unknown;
    })
  | (At & {
      readonly k: "recv";
      readonly m: number;
      readonly from: number;
      readonly plane: Plane;
      readonly msg: string;
    })
  | (At & { readonly k: "drop"; readonly m: number; readonly to: number; readonly why: DropReason })
  | (At & {
      readonly k: "member";
      readonly about: number;
      readonly state: MemberState;
      readonly inc: number;
      readonly epoch: number;
    })
  | (At & {
      /** The node leaves a member out of service discovery, because `watcher` and `witness` have reported it as silent. */
      readonly k: "silent";
      readonly about: number;
      readonly cause: Silence["cause"];
      readonly watcher: number;
      readonly witness: number;
    })
  /** The failure report has ended: the member answers, or is down. */
  | (At & { readonly k: "cleared"; readonly about: number })
  | (At & {
      readonly k: "commit";
      readonly actor: string;
      readonly version: number;
      /** The hybrid logical clock timestamp, as 16 hex digits. */
      readonly hlc: string;
      readonly changes: readonly TraceChange[];
      readonly census?: TraceCensus;
    })
  | (At & {
      readonly k: "apply";
      readonly actor: string;
      readonly version: number;
      readonly via: "gossip" | "sync" | "snapshot";
      readonly won: number;
      readonly lost: number;
    })
  | (At & {
      readonly k: "buffer";
      readonly actor: string;
      readonly version: number;
      readonly have: number;
      readonly of: number;
    })
  | (At & {
      readonly k: "need";
      readonly actor: string;
      readonly from: number;
      readonly to: number;
    })
  | (At & {
      readonly k: "state";
      readonly hash: string;
      readonly heads: Readonly<Record<string, number>>;
      readonly gaps: number;
      readonly rows: number;
      /** Set if the node holds versions that are not applied yet. */
      readonly waiting?: 1;
    })
  | {
      readonly t: number;
      readonly k: "fault" | "lift";
      readonly id: number;
      readonly fault: unknown;
    }
  | (At & { readonly k: "crash"; readonly disk: "kept" | "torn" | "lost" })
  | (At & { readonly k: "restart"; readonly actor: string })
  | (At & {
      readonly k: "leave" | "pause" | "resume";
      /** Set on `leave` if an operator has taken the node out of the cluster. */
      readonly removed?: true;
    })
  | (At & {
      readonly k: "join";
      readonly actor: string;
      readonly name: string;
      readonly region: string;
      /** The number of the node whose address this node took. */
      readonly address?: number;
    })
  | (At & {
      readonly k: "snapshot";
      readonly from: number;
      readonly heads: Readonly<Record<string, number>>;
    })
  | (At & { readonly k: "collect"; readonly era: number })
  | (At & { readonly k: "outdated"; readonly why: OutdatedReason })
  | (At & { readonly k: "move"; readonly region: string; readonly actor: string })
  | (At & { readonly k: "schema"; readonly hash: string })
  | (At & {
      readonly k: "call";
      readonly id: number;
      readonly client: string;
      readonly op: "execute" | "query" | "request";
      /** For a program's call: the interface, the program's host, and over HTTP the method and path. */
      readonly via?: "http" | "consul" | "postgres";
      readonly host?: number;
      readonly route?: string;
      readonly idempotencyKey?: string;
      /** The data of a `request`. */
      readonly data?: unknown;
      readonly statements: readonly { readonly sql: string; readonly params?: TraceValues }[];
      readonly mustChange?: true;
      readonly wait?: number | "all" | "decided";
      readonly minVersion?: { readonly actor: string; readonly version: number };
    })
  | (At & {
      readonly k: "answer";
      readonly id: number;
      readonly client: string;
      /** The HTTP status that a real node would return; 0 if the node did not answer. */
      readonly status: number;
      /** The first 20 rows of the result; `rowCount` is the total. */
      readonly rows?: readonly TraceValues[];
      readonly rowCount?: number;
      /** The reply to a `request`. */
      readonly value?: unknown;
      readonly rowsAffected?: number;
      readonly actor?: string;
      readonly version?: number;
      readonly code?: string;
      readonly error?: string;
      /** The node to which a refusal refers the client. */
      readonly redirect?: number;
      /** Set if the client cannot tell whether its write has taken effect. `committed` says so, if that is known. */
      readonly mayHaveRun?: true;
      readonly committed?: boolean;
    })
  | (At & {
      /** Later lines of the stream that the call `id` has opened, or why it has ended. */
      readonly k: "stream";
      readonly id: number;
      readonly client: string;
      readonly lines?: readonly string[];
      readonly end?: string;
    })
  | (At & { readonly k: "fail"; readonly code: string; readonly error: string })
  | (At & {
      /** A line that a program on the node's host has printed. */
      readonly k: "log";
      readonly program: string;
      readonly text: string;
      readonly stream?: "stderr";
    })
  | (At & {
      /** The end of a program's process, with its exit code or the signal that has ended it. */
      readonly k: "exit";
      readonly program: string;
      readonly code?: number;
      readonly signal?: string;
      /** The exception that it has not caught, with its stack. */
      readonly error?: string | undefined;
    })
  | (At & { readonly k: "local"; readonly state: unknown })
  | {
      readonly t: number;
      readonly k: "note";
      readonly text: string;
      readonly client?: string;
      /** The id of the call at which a fault has struck. */
      readonly call?: number;
      readonly n?: number;
    }
  | {
      readonly t: number;
      /** A custom merge policy has joined two values for the first time in this run. */
      readonly k: "merge";
      readonly n?: number;
      readonly policy: string;
      readonly a: TaggedValue;
      readonly b: TaggedValue;
      readonly value: TaggedValue;
      /** What the policy's `show` makes of `value`. */
      readonly shown?: string;
      /** The arguments that are the same state as `value`, by the policy's `equal`. */
      readonly equals?: readonly ("a" | "b")[];
    }
  | {
      readonly t: number;
      readonly k: "violation";
      readonly n?: number;
      readonly check: string;
      readonly detail: string;
      /** The ids of the calls that conflict. */
      readonly calls?: readonly number[];
    }
  | {
      readonly t: number;
      readonly k: "end";
      readonly converged: boolean;
      readonly hash: string;
      readonly result?: TraceResult;
    };

/** Formats a line of a trace, with its newline. Fields are written in the order in which they were given. */
export function traceLine(event: TraceEvent | TraceHeader): string {
  return `${JSON.stringify(event)}\n`;
}

/**
 * Parses a line; null if it is not a JSON object, such as a truncated last line.
 * @example
 * ```ts
 * import { parseTraceLine } from "patina/trace";
 *
 * const line = parseTraceLine('{"t":1500,"n":2,"k":"crash","disk":"kept"}');
 * if (line !== null && "k" in line) console.log(line.k, line.t); // => crash 1500
 * console.log(parseTraceLine('{"t":16')); // => null
 * ```
 */
export function parseTraceLine(line: string): TraceEvent | TraceHeader | null {
  try {
    const parsed: unknown = JSON.parse(line);
    return typeof parsed === "object" && parsed !== null && !Array.isArray(parsed)
      ? (parsed as TraceEvent | TraceHeader)
      : null;
  } catch {
    return null;
  }
}
