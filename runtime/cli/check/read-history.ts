/** Turns a history file's entries into calls for `patina check`. An entry is one of Jepsen's events, or a whole call. */
import { nearest } from "../../../core/base/nearest.ts";
import { brief, isEqual, type Operation, textOf } from "../../../sim/history/operation.ts";
import { LineError } from "./edn.ts";
import { type Entry, readEntries } from "./entries.ts";

export interface History {
  readonly calls: readonly Operation[];
  /** Whether a call's id is its line number or, if several entries share a line, the number of its entry. */
  readonly unit: "line" | "entry";
  /** Whether calls have times. Otherwise `start` and `end` are line or entry numbers, like ids. */
  readonly isTimed: boolean;
  /** Whether the values were `[key value]`, as `jepsen.independent` writes them. */
  readonly isIndependent: boolean;
  readonly warnings?: readonly string[];
}

type Numbered = Entry & { readonly id: number };

const outcomes = new Map<unknown, Operation["outcome"]>([
  ["ok", "ok"],
  [true, "ok"],
  ["fail", "fail"],
  [false, "fail"],
  ["info", "unknown"],
  ["unknown", "unknown"],
]);

/** Operations without an argument: their `value` is what they return. */
const observerPattern = /^(read|get|dequeue|deq|drain)$/i;

/** @throws LineError */
export function readHistory(text: string, independent = false): History {
  const all = readEntries(text);
  const unit = all.some(({ line }, i) => line === all[i - 1]?.line) ? "entry" : "line";
  const entries = all
    .map((entry, i) => ({ ...entry, id: unit === "line" ? entry.line : i + 1 }))
    .filter((entry) => word(field(entry, "process", "client")) !== "nemesis");
  const invokes = entries.filter(({ fields }) => word(fields["type"]) === "invoke");
  const isTimed =
    invokes.length === 0 && entries.some((entry) => field(entry, "start", "call") !== undefined);
  if (isTimed)
    return {
      calls: wholeCalls(entries),
      unit,
      isTimed,
      isIndependent: false,
      ...checkFields(entries),
    };
  const isIndependent = independent || looksIndependent(invokes);
  return {
    calls: pairEvents(isIndependent ? entries.map(withKey) : entries),
    unit,
    isTimed,
    isIndependent,
  };
}

const outcomeFields = ["outcome", "type", "status", "ok"];
const knownFields = [
  ...outcomeFields,
  ..."process client f op key value from to result output error start call end return id index node time".split(
    " ",
  ),
];

/**
 * A call that states no outcome, or a cas that states no result, counts as a success. Warns if such a call has an unknown field,
 * which may say otherwise. @throws LineError if the field suggests that the call failed
 */
function checkFields(entries: readonly Entry[]): Pick<History, "warnings"> {
  const warnings = new Map<string, string>();
  for (const entry of entries) {
    const lacksResult =
      /^(cas|acquire|lock)$/i.test(requestOf(entry).op) &&
      field(entry, "result", "output") === undefined;
    const lacking = field(entry, ...outcomeFields) == null ? "outcome" : lacksResult && "result";
    if (lacking === false) continue;
    for (const [name, value] of Object.entries(entry.fields)) {
      if (knownFields.includes(name)) continue;
      const problem = `the call has no "${lacking}", and its field ${brief(name)} is not understood`;
      const denies = /^succe/i.test(name)
        ? value === false
        : value === "fail" && nearest(name, outcomeFields) !== null;
      if (denies) throw new LineError(entry.line, `${problem}; add "${lacking}"`);
      if (!warnings.has(name) && warnings.size < 10)
        warnings.set(
          name,
          `line ${entry.line}: ${problem}; such calls count as successful if they have an end and no error`,
        );
    }
  }
  return warnings.size === 0 ? {} : { warnings: [...warnings.values()] };
}

function field({ fields }: Entry, ...names: string[]): unknown {
  return fields[names.find((name) => name in fields) ?? ""];
}

/** Some converters to JSON keep the colon of a keyword. */
function word(value: unknown): unknown {
  return typeof value === "string" ? value.replace(/^:/, "") : value;
}

function isPair(value: unknown): value is [unknown, unknown] {
  return Array.isArray(value) && value.length === 2;
}

/**
 * Guesses whether values are `[key value]`. A pair alone proves nothing, since a `cas` takes one and a register may hold pairs.
 * But `[key nil]` and `[key [from to]]` are unambiguous.
 */
function looksIndependent(invokes: readonly Entry[]): boolean {
  if (!invokes.every(({ fields }) => isPair(fields["value"]) && !("key" in fields))) return false;
  return invokes.some((entry) => {
    const [key, value] = entry.fields["value"] as unknown[];
    return requestOf(entry).op === "cas"
      ? isPair(value) && typeof key !== "object"
      : value === null;
  });
}

function withKey(entry: Numbered): Numbered {
  const { type, value } = entry.fields;
  if (word(type) !== "invoke" && word(type) !== "ok") return entry;
  if (!isPair(value))
    throw new LineError(entry.line, `the value must be [key value], not ${brief(value)}`);
  return { ...entry, fields: { ...entry.fields, key: value[0], value: value[1] } };
}

function requestOf(entry: Entry): Pick<Operation, "client" | "op" | "key" | "value"> {
  const op = word(field(entry, "f", "op"));
  if (typeof op !== "string")
    throw new LineError(entry.line, 'the entry names no operation: it needs "f" or "op"');
  const who = field(entry, "process", "client") ?? "";
  const client = typeof who === "string" ? who : `process ${textOf(who)}`;
  const { key, from, to, value = to === undefined ? to : [from, to] } = entry.fields;
  return { client, op, key, value };
}

/** Like Jepsen, this takes the order of events from the file, and not from their `time`. */
function pairEvents(events: readonly Numbered[]): Operation[] {
  const calls: Operation[] = [];
  const running = new Map<string, { readonly call: Operation; readonly line: number }>();
  for (const event of events) {
    const { id, line, fields } = event;
    const type = word(fields["type"]);
    const outcome = outcomes.get(type);
    if (type === undefined)
      throw new LineError(line, 'an event needs "type", and a whole call "start" and "end"');
    if (type !== "invoke" && outcome === undefined)
      throw new LineError(line, `type must be invoke, ok, fail or info, not ${brief(type)}`);
    const { client, op, key, value } = requestOf(event);
    if (client === "") throw new LineError(line, 'the event has no "process"');
    const begun = running.get(client);
    if (outcome === undefined) {
      if (begun !== undefined)
        throw new LineError(
          line,
          `${client} begins a call, but its call of line ${begun.line} has not ended`,
        );
      const call: Operation = {
        id,
        client,
        op,
        key,
        value,
        start: id,
        end: null,
        outcome: "unknown",
      };
      calls.push(call);
      running.set(client, { call, line });
    } else if (begun !== undefined) {
      const { call } = begun;
      if (op !== call.op || !isEqual(key ?? call.key, call.key))
        throw new LineError(
          line,
          `${client} ends another call than it began on line ${begun.line}`,
        );
      running.delete(client);
      Object.assign(
        call,
        { end: id, outcome },
        outcome === "ok" ? answerOf(event, op, call.value, value) : {},
      );
    } else if (outcome !== "unknown")
      throw new LineError(line, `${client} ends a call that it has not begun`);
  }
  return calls;
}

/** The argument and result of a call that succeeded. */
function answerOf(
  entry: Entry,
  op: string,
  asked: unknown,
  returned: unknown,
): Pick<Operation, "value" | "result"> {
  const { output = returned, result = output } = entry.fields;
  if (!observerPattern.test(op)) return { value: asked, result };
  if (result === undefined)
    throw new LineError(entry.line, `the ${op} has no result; write null or nil for none`);
  return { value: isEqual(asked, result) ? undefined : asked, result };
}

function wholeCalls(entries: readonly Numbered[]): Operation[] {
  let origin: bigint | undefined;
  // Nanoseconds since 1970 do not fit a double, so such times count from the first.
  const timeOf = (given: unknown, name: string, line: number): number => {
    const time = typeof given === "string" ? timeIn(given) : given;
    if (typeof time === "bigint") return Number(time - (origin ??= time));
    if (typeof time === "number") return time - Number((origin ??= 0n));
    throw new LineError(line, `${name} must be a number or an RFC 3339 time, not ${brief(given)}`);
  };
  return entries.map((entry) => {
    const { id, line } = entry;
    const request = requestOf(entry);
    const start = timeOf(field(entry, "start", "call"), "start", line);
    const until = field(entry, "end", "return") ?? null;
    const end = until === null ? null : timeOf(until, "end", line);
    const isLost = end === null || Boolean(entry.fields["error"]);
    const stated = word(field(entry, ...outcomeFields));
    // The field `end` may be misspelt. The call's outcome would then be unknown, and it would hardly be checked.
    if (end === null && stated === undefined && field(entry, "result", "output") != null)
      throw new LineError(line, 'the call has a result, but has no "end"');
    const said = stated ?? (isLost ? "unknown" : "ok");
    const outcome = outcomes.get(said);
    if (outcome === undefined)
      throw new LineError(line, `outcome must be ok, fail or unknown, not ${brief(said)}`);
    const { op, value } = request;
    const answer =
      outcome === "ok"
        ? answerOf(entry, op, value, observerPattern.test(op) ? value : undefined)
        : {};
    return { id, ...request, ...answer, start, end, outcome };
  });
}

/** Parses a time in quotes. An integer is taken as it is, and a date becomes nanoseconds since 1970. */
function timeIn(text: string): bigint | null {
  if (/^\d+$/.test(text)) return BigInt(text);
  const [, seconds, fraction = "", zone] =
    /^([\d-]{10}[T ][\d:]{8})(?:\.(\d{1,9}))?(Z|[+-]\d\d:\d\d)$/.exec(text) ?? [];
  const ms = Date.parse(`${seconds}${zone}`);
  return Number.isNaN(ms) ? null : BigInt(ms) * 1_000_000n + BigInt(fraction.padEnd(9, "0"));
}
