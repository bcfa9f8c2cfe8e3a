/** The format for recording a protocol's run on real nodes: a file of JSON lines for each node, and one for the test driver. */
import type { Scenario } from "../../../sim/scenario/scenario.ts";
import type { Violation } from "../../../sim/world/world.ts";
import type { Input, Readings } from "./node-machine.ts";
import type { PeerCuts, Report } from "./reports.ts";

export const recordingFormat = 1;
export const recordingSuffix = ".recording";

/** What was run. */
export interface Setup {
  /** The module's absolute path. */
  readonly use: string;
  /** Its path from the working directory, by which a copy of the project finds its own module. */
  readonly useFromProject?: string | undefined;
  /** Hashes of the module's files. */
  readonly files: readonly string[];
  readonly workload?: string | undefined;
  readonly seed: string;
  readonly scenario: Scenario;
}

export interface RecordOptions {
  readonly dir: string;
  /** The size limit of each file. */
  readonly limitBytes: number;
  readonly setup: Setup;
}

export type DiskContents = readonly (readonly [key: string, value: string])[];

/** The clock readings and random numbers that a step has read, in order. */
export type Tape = { [Source in keyof Readings]?: number[] };

/** Begins the lines of each process of a node. */
export interface ProcessLine {
  readonly k: "process";
  readonly format: number;
  readonly setup: Setup;
  readonly peers: readonly string[];
  readonly n: number;
  readonly boot: number;
  /** The host's wall clock when the process's monotonic clock was zero. */
  readonly originUs: number;
  /** Null if the process has created its disk. */
  readonly disk: DiskContents | null;
}

/** Written before the handler runs, so that it is there if the handler never returns. */
export interface InputLine {
  readonly k: "input";
  /** By the process's monotonic clock. */
  readonly atUs: number;
  /** How long the input was queued. */
  readonly waitedUs: number;
  readonly input: Input;
  /** Present if the injected link failures have changed. */
  readonly cuts?: PeerCuts | undefined;
}

/** Written before any message or reply of the step leaves. */
export interface OutputLine {
  readonly k: "output";
  readonly tookUs: number;
  readonly tape: Tape;
  /** The receiver of each message. */
  readonly sent: readonly number[];
  /** What the step did, in words. `checksum` also covers the values, and lets a replay detect that it has diverged. */
  readonly text: string;
  readonly checksum: number;
}

/** The lines of the test driver: the reports that it `heard`, and each `advance` of its clock. Times count from its start. */
export type RunLine =
  | {
      readonly k: "run";
      readonly format: number;
      readonly setup: Setup;
      /** Whether it saw only replies, as with `--drive`. */
      readonly isRemote: boolean;
    }
  | {
      readonly k: "heard";
      readonly n: number;
      readonly atUs: number;
      readonly heardUs: number;
      /** The node's reports, or, if replaying one of its steps produces them again, the `reportsKey` of that step. */
      readonly reports: string | readonly Report[];
    }
  | { readonly k: "advance"; readonly toUs: number; readonly orders: number }
  | { readonly k: "end"; readonly violations: readonly Violation[] };

export type Line = ProcessLine | InputLine | OutputLine | RunLine | { readonly k: "full" };

/** Names what a process reports before or after its step with this index. */
export function reportsKey(boot: number, index: number, when: "before" | "after"): string {
  return `${boot.toString(36)}/${index}/${when}`;
}
