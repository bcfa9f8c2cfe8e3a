/** Reads the recording of a run on real nodes, for `patina repeat`. Its files may come from several hosts. */
import { readFileSync } from "node:fs";
import type {
  InputLine,
  Line,
  OutputLine,
  ProcessLine,
  RunLine,
  Setup,
} from "../real/recording.ts";
import { parseLine, RecordingError } from "./formats.ts";

export interface RecordedProcess extends ProcessLine {
  readonly steps: RecordedStep[];
  /** The node's next process. */
  next?: RecordedProcess;
  /** Whether the recording ends before the process did. */
  isCutShort?: true;
}

export interface RecordedStep extends InputLine {
  readonly process: RecordedProcess;
  /** Its place among the steps of its process. */
  readonly index: number;
  /** Absent if the handler never returned. */
  output?: OutputLine;
}

export interface Recording {
  readonly setup: Setup;
  /** The processes of each node, in order. */
  readonly nodes: readonly (readonly RecordedProcess[])[];
  /** The lines of the run that drove the clients and checked the nodes. Null unless that run was recorded to its end. */
  readonly watch: readonly RunLine[] | null;
  /** Messages for the user about what the recording lacks. */
  readonly gaps: readonly string[];
}

/** @throws RecordingError */
export function readRecording(paths: readonly string[]): Recording {
  const files = new Map<number | "run", { readonly path: string; readonly lines: Line[] }>();
  const gaps: string[] = [];
  let first: ProcessLine | undefined;
  for (const path of paths) {
    const lines = linesOf(path);
    const [head] = lines;
    if (lines.at(-1)?.k === "full") gaps.push(`${path} ends early; raise --record-limit`);
    if (head === undefined || head.k === "full") continue;
    if (head.k !== "run" && head.k !== "process")
      throw new RecordingError(`${path} lacks its first line`);
    const owner = head.k === "run" ? "run" : head.n;
    const other = files.get(owner)?.path;
    if (other !== undefined)
      throw new RecordingError(
        `${other} and ${path} have the same writer; name the files of one run, each once`,
      );
    files.set(owner, { path, lines });
    if (head.k === "run") continue;
    first ??= head;
    if (String(head.peers) !== String(first.peers) || head.setup.seed !== first.setup.seed)
      throw new RecordingError(
        `${path} is from another run: its --peers or --seed differ from those of n${first.n}`,
      );
  }
  if (first === undefined)
    throw new RecordingError(
      gaps[0] ??
        "no node's recording is among the files; copy each host's n*.recording from its --dir",
    );
  const nodes = first.peers.map((_, n) => processesOf(files.get(n)?.lines ?? []));
  for (const n of nodes.keys())
    if (!files.has(n))
      gaps.push(`the recording of n${n} is missing, or ends before its first step`);
  const watch = (files.get("run")?.lines ?? []) as RunLine[];
  const { setup } = watch[0]?.k === "run" ? watch[0] : first;
  if (setup.scenario.nodes.length !== nodes.length)
    throw new RecordingError("run.recording is from another run: its number of nodes differs");
  return { setup, nodes, gaps, watch: watch.at(-1)?.k === "end" ? watch : null };
}

/** A process that is killed may leave its last line unfinished. Any other damage is an error. */
function linesOf(path: string): Line[] {
  const lines: Line[] = [];
  let tornAt: string | null = null;
  for (const [i, text] of readFileSync(path, "utf8").split("\n").entries()) {
    if (text === "") continue;
    const place = `${path}, line ${i + 1}`;
    let given: unknown;
    try {
      given = JSON.parse(text);
    } catch {
      if (!text.startsWith("{"))
        throw new RecordingError(
          `${place}: not a line of a recording; name the folder of a recording, or its shrunk.json`,
        );
      tornAt ??= place;
      continue;
    }
    const line = parseLine(given, place);
    lines.push(line);
    if (line.k === "full") break;
    if (tornAt !== null && line.k !== "process") throw new RecordingError(`${tornAt} is damaged`);
    tornAt = null;
  }
  return lines;
}

function processesOf(lines: readonly Line[]): RecordedProcess[] {
  const processes: RecordedProcess[] = [];
  for (const line of lines) {
    const process = processes.at(-1);
    if (line.k === "process") {
      const next = { ...line, steps: [] };
      if (process !== undefined) process.next = next;
      processes.push(next);
    }
    if (process === undefined) continue;
    const { steps } = process;
    const last = steps.at(-1);
    if (line.k === "input") steps.push({ ...line, process, index: steps.length });
    else if (line.k === "output" && last !== undefined) last.output = line;
    else if (line.k === "full") {
      process.isCutShort = true;
      if (last?.output === undefined) steps.pop();
    }
  }
  return processes;
}
