/** The result of a run: the object that `patina sim --json` prints. */
import type { FaultKind, Scenario } from "./scenario/scenario.ts";
import { buildScenario, findBuiltIn } from "./scenarios/built-in.ts";
import type { CheckName } from "./check/check.ts";

export interface RunResult {
  readonly scenario: string;
  readonly seed: string;
  readonly store: "memory" | "sqlite";
  /** The number of nodes at the start. */
  readonly nodes: number;
  /** Whether the run had exactly the expected number of violations and, if none were expected, converged. */
  readonly ok: boolean;
  /** Whether the live nodes ended with the same data and correct member lists. */
  readonly converged: boolean;
  /** From the last disturbance to the moment from which every live node held the same data; null if they do not. */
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
    /** Transactions that made a version. */
    readonly acked: number;
    /** Those that succeeded but changed no replicated row, such as a SELECT; absent if there were none. */
    readonly unchanged?: number;
    readonly failed: number;
    readonly lost: number;
    readonly lostWithDisk: number;
  };
  readonly violations: readonly ViolationReport[];
  readonly planes: Readonly<Record<"swim" | "gossip" | "sync", PlaneTraffic>>;
  /** How many faults of each kind began. */
  readonly faults: Readonly<Partial<Record<FaultKind, number>>>;
  /** The partitions of the run, and how far the sides were apart when each was lifted. */
  readonly partitions: readonly PartitionReport[];
  /**
   * The number of sides into which permanent faults split the live nodes; absent if there are none.
   * Each side converges by itself.
   */
  readonly sides?: number;
  /** Present if the scenario has a `window`. */
  readonly window?: WindowReport;
  /** Why transactions and queries failed; absent if none did. */
  readonly errors?: readonly ErrorReport[];
  /**
   * The nodes ran a module's protocol. Convergence then means that its `eventually` properties
   * hold, and `convergedAfterMs` is null if it has none.
   */
  readonly ownProtocol?: true;
  // These are present if a module has clients, filters, metrics or `sometimes`.
  readonly calls?: CallCounts;
  readonly filtered?: { readonly dropped: number; readonly held: number; readonly delayed: number };
  /** How many messages each filter that is on has dropped, held or delayed. */
  readonly filteredBy?: Readonly<Record<string, number>>;
  readonly metrics?: Readonly<Record<string, number | null>>;
  /** Whether each has happened in this run. */
  readonly sometimes?: Readonly<Record<string, boolean>>;
}

export interface WindowReport {
  readonly fromMs: number;
  readonly toMs: number;
  /** Sent in the window. */
  readonly messages: number;
  readonly bytes: number;
  /** Divided by the number of nodes at the start. */
  readonly bytesPerNodeSec: number;
  readonly planes: RunResult["planes"];
  /** Versions committed in the window. */
  readonly writes: number;
  /** From the commit of such a version until it was applied on the last node that got it. */
  readonly spread: Times;
  /** The calls of a module's clients that began in the window, and how long those took that were ok. */
  readonly calls?: Times & { readonly made: number; readonly ok: number };
}

/** Null if nothing was timed. */
export interface Times {
  readonly medianMs: number | null;
  readonly p99Ms: number | null;
  readonly maxMs: number | null;
}

/** One message, and where it first occurred. */
export interface ErrorReport {
  readonly error: string;
  /** SQLite's code, or `NOTHING_CHANGED`, `NOT_READONLY`, `NOT_RUN`. */
  readonly code: string;
  readonly count: number;
  readonly atMs: number;
  readonly nodeName: string;
}

export interface CallCounts {
  readonly made: number;
  readonly ok: number;
  readonly failed: number;
  readonly unanswered: number;
  /** How long the calls that were ok took; null if there were none. */
  readonly medianMs: number | null;
  readonly p99Ms: number | null;
}

export interface ViolationReport {
  readonly check: CheckName;
  readonly atMs: number;
  readonly node?: number;
  /** The node's name, if the violation concerns one node. */
  readonly nodeName?: string;
  readonly detail: string;
  /** The command that repeats the run. */
  readonly repro: string;
}

export interface PlaneTraffic {
  readonly messages: number;
  readonly bytes: number;
}

export interface PartitionReport {
  readonly fromMs: number;
  readonly toMs: number;
  readonly groups: readonly (readonly number[])[];
  readonly oneway: boolean;
  /** Different data states among live nodes when it was lifted. */
  readonly states: number;
  /** How many versions the live node with the fewest was missing, out of all that live nodes held. */
  readonly versionsApart: number;
  /** Rows that differed then between the live node holding fewest versions and the one holding most. */
  readonly rowsApart: number;
}

/** The command line that reproduces a run. */
export function reproLine(command: string, seed: string): string {
  return `${command} --seed ${quoted(seed)}`;
}

/** Stays below the operating system's limit for one argument (Linux: 128 KiB). */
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
      return `patina sim ${quoted(scenario.name)}${resized}`;
    }
  const word = `json:${shellSafe(text)}`;
  return `patina sim ${word.length > longestWord ? quoted(`${scenario.name}.json`) : word}`;
}

/** Percent-encodes `text` so that no shell needs quotes around it. */
function shellSafe(text: string): string {
  const hex = (sign: string): string => `%${sign.charCodeAt(0).toString(16)}`;
  return encodeURIComponent(text).replaceAll(/[!'()*~]/g, hex);
}

function quoted(word: string): string {
  return /^[\w./:#@%+=,-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`;
}
