/** `patina repeat`: replays a recorded run of real nodes, shrinks its failure, and reports it as text and as an HTML page. */
import { accessSync, constants, existsSync, mkdirSync, readdirSync, statSync } from "node:fs";
import { basename, dirname, join, resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { ScenarioError } from "../../../sim/scenario/json-reader.ts";
import { isSameFailure } from "../../../sim/shrink/same-failure.ts";
import type { Violation } from "../../../sim/world/world.ts";
import { BundleError, ensureBundle } from "../../front/http/pages/bundle.ts";
import { recordingFormat, recordingSuffix, type Setup } from "../../lab/real/recording.ts";
import { parseSchedule, RecordingError, type ScheduleFile } from "../../lab/repeat/formats.ts";
import { readRecording } from "../../lab/repeat/read-recording.ts";
import type { Subject } from "../../lab/repeat/schedule.ts";
import { failingNear, shrinkSchedule } from "../../lab/repeat/shrink-schedule.ts";
import { allowAwait } from "../../lab/run/allow-await.ts";
import { shortStory } from "../../lab/run/short-story.ts";
import {
  CliError,
  type ExitCode,
  exitCodes,
  orUsageError,
  systemReason,
  usageError,
} from "../common/exit-codes.ts";
import { formatCount, plural } from "../common/format.ts";
import { readJsonFile } from "../common/json-file.ts";
import { assertWritable, OutputFile } from "../common/output-file.ts";
import type { Terminal } from "../common/terminal.ts";
import { writePage } from "../replay/replay.ts";
import { repeatLine } from "../run/record-options.ts";
import { moduleFingerprint, protocols } from "../sim/module-file.ts";
import type { RepeatFlags } from "./command.ts";
import { type Judgement, judgeRecording, judgeSchedule, recurring } from "./judge.ts";
import { breakpointOf, changedSetup, subjectOf } from "./subject.ts";
import { isOk, verdictLines, verdictOf } from "./verdict.ts";

const shrunkName = "shrunk.json";

interface Job {
  readonly subject: Subject;
  readonly setup: Setup;
  readonly out: string;
  readonly flags: RepeatFlags;
  readonly terminal: Terminal;
  /** Prints lines, unless the result is wanted as JSON. */
  readonly say: (...lines: readonly string[]) => void;
}

export async function repeatCommand(
  words: readonly string[],
  flags: RepeatFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  try {
    return await repeat(words.flatMap(filesOf), flags, terminal);
  } catch (error) {
    if (error instanceof RecordingError) throw usageError(error.message);
    if (error instanceof ScenarioError || error instanceof BundleError)
      throw new CliError(exitCodes.failure, error.message);
    throw error;
  }
}

async function repeat(
  files: readonly string[],
  flags: RepeatFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const [first = ""] = files;
  if (flags.trace !== undefined) assertWritable("--trace", flags.trace);
  const source =
    files.length === 1 && first.endsWith(".json") ? readSchedule(first) : readRecording(files);
  const subject = await subjectOf(source.setup, flags);
  const changed = changedSetup(source.setup, flags);
  const setup = { ...changed, use: resolve(changed.use), files: moduleFingerprint(changed.use) };
  for (const warning of protocols.get(changed.use)?.warnings ?? [])
    terminal.complain(`unlike on real nodes, ${warning}`);
  const say: Job["say"] = (...lines) => {
    if (flags.json !== true) for (const line of lines) terminal.print(line);
  };
  terminal.talk(`module ${setup.use}`);
  const job = { subject, setup, out: flags.out ?? dirname(first), flags, terminal, say };
  const judgement = await allowAwait(() => {
    if (!("steps" in source)) return withEarlierShrink(job, judgeRecording(subject, source, flags));
    const beforeStep = breakpointOf(flags, source.steps.length);
    return { ...judgeSchedule(subject, source, beforeStep), recorded: [source.violation] };
  });
  if (flags.trace !== undefined) writeFile(flags.trace, judgement.trace);
  const hasChanged = flags.set !== undefined || !isDeepStrictEqual(setup.files, source.setup.files);
  // If the order of events did not cause the failure before the change, its passing now says nothing.
  const wasNotShrunk =
    existsSync(join(job.out, "whole.html")) && !existsSync(join(job.out, shrunkName));
  const verdict = verdictOf(judgement, hasChanged && !wasNotShrunk);
  say(...verdictLines(verdict, judgement, terminal.paint));
  const { steps, exact, divergence, violations, gaps } = judgement;
  const wanted = recurring(judgement) ?? violations[0];
  let more = {};
  if (wanted !== undefined && flags.shrink && flags.break === undefined) {
    prepareFolder(job.out);
    more = await ("steps" in source
      ? tell(job, judgement, wanted, basename(first, ".json"))
      : shrink(job, judgement, wanted));
  }
  const ok = isOk(verdict);
  if (flags.json === true)
    terminal.print(
      JSON.stringify({ ok, verdict, steps, exact, divergence, gaps, violations, ...more }),
    );
  return ok ? exitCodes.ok : exitCodes.failure;
}

/** Any change may make a long run miss its bug by chance. The shrunk run aims at the bug, so it must pass too. */
function withEarlierShrink(job: Job, whole: Judgement): Judgement {
  const { subject } = job;
  const earlier = whole.violations.length > 0 || whole.exact ? null : earlierShrink(job, whole);
  if (earlier === null) return whole;
  const failing = failingNear(subject, earlier, earlier.violation);
  if (failing === null) return whole;
  const { schedule, violations, run, trace } = judgeSchedule(subject, failing);
  return { ...whole, schedule, violations, run, trace };
}

/** The minimal failing schedule (order of events) that an earlier `patina repeat` saved for this recording; null if none. */
function earlierShrink({ subject, out }: Job, whole: Judgement): ScheduleFile | null {
  const path = join(out, shrunkName);
  if (!existsSync(path)) return null;
  const earlier = readSchedule(path);
  const isOfThisRun =
    earlier.setup.seed === subject.seed &&
    earlier.machines.length === whole.schedule.machines.length;
  return isOfThisRun ? earlier : null;
}

async function shrink(job: Job, whole: Judgement, violation: Violation): Promise<object> {
  const { subject, setup, flags, terminal, say } = job;
  const progress = (runs: number, steps: number): void => {
    if (runs % 20 === 0)
      terminal.progress(`shrinking: ${formatCount(runs)} runs, down to ${plural(steps, "step")}`);
  };
  terminal.talk("shrinking; --no-shrink skips this, and --max-runs limits it");
  const shrunk = await allowAwait(() => {
    // Going on from an earlier result never replaces it with a longer one.
    const earlier = earlierShrink(job, whole);
    const stillFails =
      earlier !== null &&
      judgeSchedule(subject, earlier).violations.some((one) => isSameFailure(one, violation));
    const start = stillFails ? earlier : whole.schedule;
    return shrinkSchedule(subject, start, violation, { maxRuns: flags.maxRuns, progress });
  });
  terminal.clearProgress();
  if (shrunk === null) {
    say("", "not shrunk: the recorded order of events alone does not cause the failure");
    return whole.run.world.violations.includes(violation)
      ? tell(job, whole, violation, "whole")
      : {};
  }
  const { schedule, runs } = shrunk;
  // A new failure that a wrong fix causes must not replace the schedule by which the next fix is judged.
  const name = whole.recorded?.length && recurring(whole) === undefined ? "other" : "shrunk";
  const file = join(job.out, `${name}.json`);
  const saved: ScheduleFile = { ...schedule, format: recordingFormat, setup, violation };
  writeFile(file, [`${JSON.stringify(saved, null, 2)}\n`]);
  const steps = schedule.steps.length;
  const rest = schedule.continues ? ", after which the nodes run without faults" : "";
  say(
    "",
    `shrunk in ${plural(runs, "run")} to ${plural(steps, "step")}${rest}; messages that are not shown arrive late or never`,
  );
  const judgement = await allowAwait(() => judgeSchedule(subject, schedule));
  const told = await tell(job, judgement, violation, name);
  say(`repeat with: ${repeatLine(file)}`);
  return { shrunk: { steps, continues: schedule.continues, runs, file }, ...told };
}

/** Prints the story of a failing run, and writes its trace and its page. */
async function tell(
  { out, say }: Job,
  { run, trace, violations }: Judgement,
  wanted: Violation,
  name: string,
): Promise<object> {
  const violation = violations.find((one) => isSameFailure(one, wanted));
  // The first line describes a simulated network.
  const story = shortStory(run, trace, violation, name === "whole" ? "states" : "steps").slice(1);
  say(...story);
  const traceFile = join(out, `${name}.ndjson`);
  const page = join(out, `${name}.html`);
  writeFile(traceFile, trace);
  await ensureBundle();
  writePage(page, traceFile);
  say(`page: ${page}`);
  return { story, page };
}

function filesOf(word: string): string[] {
  let files: string[];
  try {
    files = statSync(word).isDirectory()
      ? readdirSync(word).flatMap((name) =>
          name.endsWith(recordingSuffix) ? join(word, name) : [],
        )
      : [word];
    for (const file of files) accessSync(file, constants.R_OK);
  } catch (error) {
    throw usageError(`cannot read ${word}: ${systemReason(error)}`);
  }
  if (files.length === 0)
    throw usageError(`${word} holds no recording; patina run --record DIR writes one`);
  return files.sort();
}

function readSchedule(path: string): ScheduleFile {
  return parseSchedule(readJsonFile(path, "not JSON; patina repeat DIR writes a schedule"), path);
}

function prepareFolder(out: string): void {
  orUsageError(`--out: cannot create ${out}`, () => mkdirSync(out, { recursive: true }));
  assertWritable("--out", join(out, shrunkName));
}

function writeFile(path: string, pieces: readonly string[]): void {
  const file = new OutputFile(path);
  for (const piece of pieces) file.write(piece);
  file.close();
}
