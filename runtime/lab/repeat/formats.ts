/** Validates what `patina repeat` reads: recordings of real runs, and saved schedules. Scenarios are left to their own parser. */
import * as v from "valibot";
import { isObject } from "../../../core/base/is-object.ts";
import type { Scenario } from "../../../sim/scenario/scenario.ts";
import type { Violation } from "../../../sim/world/world.ts";
import { type Line, recordingFormat, type Setup } from "../real/recording.ts";
import type { Report } from "../real/reports.ts";
import type { Schedule } from "./schedule.ts";

/** Thrown for files from which a run cannot be replayed. */
export class RecordingError extends Error {}

/** A shrunk failure, as it is saved. */
export interface ScheduleFile extends Schedule {
  readonly format: number;
  readonly setup: Setup;
  readonly violation: Violation;
}

const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const json = v.pipe(
  v.string(),
  v.check((text) => v.is(parsedJson, text), "expected JSON"),
);
const parsedJson = v.pipe(v.string(), v.parseJson());
const numbers = v.optional(v.array(v.number()));
const disk = v.array(v.tuple([v.string(), v.string()]));
const cut = v.nullable(v.picklist(["partition", "cut"]));
const request = { client: v.optional(v.string()), data: json, readOnly: v.boolean() };
const violation = v.custom<Violation>(
  (given) => isObject(given) && typeof given["detail"] === "string",
);
const header = {
  format: v.literal(recordingFormat, "another release of Patina has written it"),
  setup: v.object({
    use: v.string(),
    useFromProject: v.optional(v.string()),
    files: v.array(v.string()),
    workload: v.optional(v.string()),
    seed: v.string(),
    scenario: v.custom<Scenario>((given) => isObject(given) && Array.isArray(given["nodes"])),
  }),
};

const message = v.object({
  id: v.string(),
  kind: v.string(),
  reliable: v.boolean(),
  size: count,
  json,
  envelope: v.optional(v.object({ id: v.string(), isReply: v.boolean(), reliable: v.boolean() })),
});

const input = v.variant("type", [
  v.object({ type: v.literal("message"), from: count, message }),
  v.object({ type: v.literal("request"), id: count, ...request }),
  v.object({ type: v.literal("timer"), token: count }),
  v.object({ type: v.literal("start"), bootstrap: v.array(count) }),
  v.object({ type: v.literal("unreachable"), to: count }),
]);

const line = v.variant("k", [
  v.object({
    k: v.literal("input"),
    atUs: count,
    waitedUs: v.number(),
    input,
    cuts: v.optional(v.array(v.tuple([cut, cut]))),
  }),
  v.object({
    k: v.literal("output"),
    tookUs: count,
    tape: v.object({ monotonicUs: numbers, wallMs: numbers, random: numbers }),
    sent: v.array(count),
    text: v.string(),
    checksum: count,
  }),
  v.object({ k: v.literal("advance"), toUs: count, orders: count }),
  v.object({
    k: v.literal("heard"),
    n: count,
    atUs: v.number(),
    heardUs: count,
    reports: v.union([v.string(), v.array(v.custom<Report>(isObject))]),
  }),
  v.object({
    k: v.literal("process"),
    ...header,
    peers: v.array(v.string()),
    n: count,
    boot: count,
    originUs: count,
    disk: v.nullable(disk),
  }),
  v.object({ k: v.literal("run"), ...header, isRemote: v.boolean() }),
  v.object({ k: v.literal("end"), violations: v.array(violation) }),
  v.object({ k: v.literal("full") }),
]);

const step = {
  id: count,
  n: count,
  afterUs: count,
  waitedUs: v.optional(count),
  took: v.optional(v.object({ us: count, monotonicAtUs: numbers, wallAtUs: numbers })),
  random: numbers,
  lost: v.optional(v.array(v.tuple([count, count]))),
  killedAfterWrites: v.optional(count),
};

const schedule = v.object({
  ...header,
  durationMs: v.pipe(v.number(), v.minValue(1), v.maxValue(1e12)),
  violation,
  continues: v.boolean(),
  machines: v.array(v.object({ disk, wallMs: v.number() })),
  steps: v.array(
    v.variant("type", [
      v.object({ type: v.literal("start"), ...step, clockUs: v.optional(count) }),
      v.object({ type: v.literal("crash"), ...step, losesDisk: v.boolean() }),
      v.object({ type: v.literal("timer"), ...step }),
      v.object({ type: v.literal("request"), ...step, ...request }),
      v.object({ type: v.literal("unreachable"), ...step, to: count }),
      v.object({
        type: v.literal("message"),
        ...step,
        from: count,
        kind: v.string(),
        cause: count,
        nth: count,
      }),
    ]),
  ),
});

function parse<T>(schema: v.GenericSchema<unknown, T>, given: unknown, place: string): T {
  const result = v.safeParse(schema, given, { abortEarly: true });
  if (result.success) return result.output;
  const [issue] = result.issues;
  throw new RecordingError(`${place}: ${v.getDotPath(issue) ?? "the value"}: ${issue.message}`);
}

/** @throws RecordingError */
export function parseLine(given: unknown, place: string): Line {
  if (isObject(given) && "trace" in given)
    throw new RecordingError(`${place}: this is a trace, not a recording; patina replay shows it`);
  return parse<Line>(line, given, place);
}

/** @throws RecordingError */
export function parseSchedule(given: unknown, path: string): ScheduleFile {
  const place = `${path} is not a schedule that patina repeat has written`;
  const file = parse<ScheduleFile>(schedule, given, place);
  const { length } = file.setup.scenario.nodes;
  if (file.machines.length !== length || file.steps.some(({ n }) => n >= length))
    throw new RecordingError(`${place}: its steps or machines do not fit its ${length} nodes`);
  // Only shrunk schedules are saved, though older files do not say so.
  return { ...file, shrunk: true };
}
