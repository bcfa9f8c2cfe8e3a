/** The types of a simulated run's result, and the command line that reproduces a run. */
import { shellWord } from "../../core/base/shell-word.ts";
import type { DropReason } from "../../core/trace/trace-event.ts";
import type { FaultKind, Scenario, UntestedReason } from "../scenario/scenario.ts";
import { buildScenario, findBuiltIn } from "../built-in/built-in.ts";
import type { CheckName } from "../host/check.ts";
import type { DetectionReport } from "./detection.ts";

/** The verdict and measurements of a run: the object that `patina sim --json` prints. */
export interface RunResult {
  readonly scenario: string;
  readonly seed: string;
  readonly store: "memory" | "sqlite";
  /** The number of nodes at the start. */
  readonly nodes: number;
  /** Whether the run had exactly the expected number of violations and, if none were expected, converged and tested something. */
  readonly ok: boolean;
  /** Why a run without violations tested nothing. Among the runs of a sweep or study, it is `ok` all the same. */
  readonly untested?: Readonly<Partial<Record<UntestedReason, string>>>;
  /** What may have gone unchecked; absent if nothing. */
  readonly warnings?: readonly string[];
  /** The timers of a module's protocol, by name; `#` stands for a number or an id in a name. */
  readonly timers?: Readonly<Record<string, TimerCount>>;
  /** The scenario's `stretchMs`, if it has one. */
  readonly stretchMs?: number;
  /** Whether the live nodes ended with the same data and correct member lists. */
  readonly converged: boolean;
  /** Set if a violation has ended a run of whole nodes before they could be compared. */
  readonly endedEarly?: true;
  /** The time from the last disturbance until all live nodes held the same data; null if they never did. */
  readonly convergedAfterMs: number | null;
  /** The state hash that all live nodes share; empty if they differ. */
  readonly stateHash: string;
  readonly traceHash: string;
  readonly virtualMs: number;
  /** Real time taken, if the caller passed `wallClock`; otherwise 0. */
  readonly wallMs: number;
  readonly events: number;
  readonly messages: number;
  readonly bytes: number;
  readonly writes: {
    /** How many transactions created a version. */
    readonly acked: number;
    /** How many transactions succeeded but changed no replicated row, such as a SELECT; absent if there were none. */
    readonly unchanged?: number;
    readonly failed: number;
    readonly lost: number;
    readonly lostWithDisk: number;
  };
  readonly violations: readonly ViolationReport[];
  readonly planes: Readonly<Record<"swim" | "gossip" | "sync", PlaneTraffic>>;
  /** How many messages were dropped, by cause. */
  readonly dropped?: Readonly<Record<DropReason, number>>;
  /** How many faults of each kind began. */
  readonly faults: Readonly<Partial<Record<FaultKind, number>>>;
  /** The partitions of the run, and how far the sides were apart when each was lifted. */
  readonly partitions: readonly PartitionReport[];
  /**
   * The number of sides into which permanent faults split the live nodes; absent if there are none.
   * Each side converges by itself.
   */
  readonly sides?: number;
  /** The names of the nodes of each side, if there are several. A side of one node is compared with nothing. */
  readonly apart?: readonly (readonly string[])[];
  /** The nodes that did not run at the end, whose data may differ; absent if all ran. */
  readonly stopped?: readonly {
    readonly name: string;
    readonly why: "down" | "left" | "removed";
  }[];
  /** The CPU time that all nodes used. Present if the scenario has `cpu`. */
  readonly cpuMs?: number;
  /** Present if the scenario has a `window`. */
  readonly window?: WindowReport;
  /** Present if the module has a `detector`, or with the option `measureDetection`. */
  readonly detection?: DetectionReport;
  /** The same scenario and seed without the module's detector. Only `patina sim` adds it. */
  readonly builtInDetection?: DetectionReport;
  /** Why transactions and queries failed; absent if none did. */
  readonly errors?: readonly ErrorReport[];
  /**
   * Set if the nodes ran a module's protocol. Convergence then means that its `eventually` properties hold, and
   * `convergedAfterMs` is null if it has none.
   */
  readonly ownProtocol?: true;
  // This and the following fields are present if a module has clients, filters, metrics or `sometimes`.
  readonly calls?: CallCounts;
  readonly workload?: WorkloadReport;
  readonly filtered?: { readonly dropped: number; readonly held: number; readonly delayed: number };
  /** How many messages each enabled filter has dropped, held or delayed. */
  readonly filteredBy?: Readonly<Record<string, number>>;
  readonly metrics?: Readonly<Record<string, number | null>>;
  /** Whether each `sometimes` condition was true at least once in this run. */
  readonly sometimes?: Readonly<Record<string, boolean>>;
  /** For each documented outcome that the module's calls could have had, such as status 202, whether one had it. */
  readonly outcomes?: Readonly<Record<string, boolean>>;
}

/** The measurements within a scenario's `window`. */
export interface WindowReport {
  readonly fromMs: number;
  readonly toMs: number;
  /** The number of messages sent in the window. */
  readonly messages: number;
  readonly bytes: number;
  /** The bytes sent per second, divided by the number of nodes at the start. */
  readonly bytesPerNodeSec: number;
  readonly planes: RunResult["planes"];
  /** Versions committed in the window. */
  readonly writes: number;
  /** The time from the commit of a version in the window until the last node that got it applied it. */
  readonly spread: Times;
  /** The calls of a module's clients that began in the window, and how long the successful ones took. */
  readonly calls?: Times & { readonly made: number; readonly ok: number };
}

/** Statistics of durations. They are null if nothing was timed. */
export interface Times {
  readonly medianMs: number | null;
  readonly p99Ms: number | null;
  readonly maxMs: number | null;
}

/** One error message, and where it first occurred. */
export interface ErrorReport {
  readonly error: string;
  /** SQLite's code, or `NOTHING_CHANGED`, `NOT_READONLY`, `NOT_RUN`. */
  readonly code: string;
  readonly count: number;
  readonly atMs: number;
  readonly nodeName: string;
}

/** How many calls a module's clients made, how they ended and how long they took. */
export interface CallCounts {
  readonly made: number;
  readonly ok: number;
  readonly failed: number;
  readonly unanswered: number;
  /** The median duration of the successful calls; null if there were none. */
  readonly medianMs: number | null;
  readonly p99Ms: number | null;
}

/** How calls of a workload ended. The times are those of the successful calls alone. */
export interface OperationCounts extends Times {
  readonly made: number;
  readonly ok: number;
  /** How many calls were refused with a redirect to another node. */
  readonly redirected: number;
  /** The share of the calls that succeeded, of those that were not redirected; null if there were none. */
  readonly availability: number | null;
}

/** The measurements of a module's `workload`, over the calls that began within `durationMs`. */
export interface WorkloadReport extends OperationCounts {
  readonly name: string;
  /** All messages between nodes in that time, divided by the successful calls. */
  readonly messagesPerOp: number | null;
  /** For `broadcast`: the time from a broadcast to the last read that lacked its value. */
  readonly stable?: Times;
  readonly ops: Readonly<Record<string, OperationCounts>>;
}

/** A check or property that failed in a run. */
export interface ViolationReport {
  readonly check: CheckName;
  readonly atMs: number;
  readonly node?: number;
  /** The node's name, if the violation concerns one node. */
  readonly nodeName?: string;
  readonly detail: string;
  /** The ids of the calls that conflict. */
  readonly calls?: readonly number[];
  /** The sort of failure, without values or times. */
  readonly kind?: string;
  /** The command that repeats the run. */
  readonly repro: string;
}

/** The traffic of one protocol: membership, broadcast or anti-entropy. */
export interface PlaneTraffic {
  readonly messages: number;
  readonly bytes: number;
}

/** A partition in a run, and how far its sides had diverged when it ended. */
export interface PartitionReport {
  readonly fromMs: number;
  readonly toMs: number;
  readonly groups: readonly (readonly number[])[];
  readonly oneway: boolean;
  /** The number of different data states among live nodes when the partition was lifted. */
  readonly states: number;
  /** How many versions the live node with the fewest was missing, out of all that live nodes held. */
  readonly versionsApart: number;
  /**
   * How many rows differed, when the partition was lifted, between the live nodes with the fewest and the most
   * versions.
   */
  readonly rowsApart: number;
}

/** The command line that reproduces a run. */
export function reproLine(command: string, seed: string): string {
  return `${command} --seed ${shellWord(seed)}`;
}

/** The longest command-line argument generated; below the operating system's limit (Linux: 128 KiB). */
const longestWord = 120_000;

/**
 * The command that runs a scenario on the memory store. A scenario that is not built in is inlined as JSON, if it fits.
 */
export function reproCommand(scenario: Scenario): string {
  const text = JSON.stringify(scenario);
  const builtIn = findBuiltIn(scenario.name);
  const nodes = scenario.nodes.length;
  if (builtIn !== null && nodes >= builtIn.minNodes)
    if (JSON.stringify(buildScenario(builtIn, nodes)) === text) {
      const resized = nodes === builtIn.nodes ? "" : ` --nodes ${nodes}`;
      return `patina sim ${shellWord(scenario.name)}${resized}`;
    }
  const word = `json:${shellSafe(text)}`;
  return `patina sim ${word.length > longestWord ? shellWord(`${scenario.name}.json`) : word}`;
}

/** Percent-encodes `text` so that no shell needs quotes around it. */
function shellSafe(text: string): string {
  const hex = (sign: string): string => `%${sign.charCodeAt(0).toString(16)}`;
  return encodeURIComponent(text).replaceAll(/[!'()*~]/g, hex);
}

/** How often the timers of one name were set and fired, and their longest delay. */
export type TimerCount = Readonly<Record<"set" | "fired" | "longestMs", number>>;
