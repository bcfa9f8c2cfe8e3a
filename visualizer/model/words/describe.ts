/** Describes an event of a trace in words: a title, and name-value pairs for the inspector. */
import type { TraceCensus, TraceChange } from "../../../core/trace/trace-event.ts";
import { untagValue } from "../../../core/trace/tagged-value.ts";
import { RowReader } from "../row-reader.ts";
import { isObject } from "../../../core/base/is-object.ts";
import {
  formatBytes,
  formatCount,
  formatDuration,
  formatTimestamp,
  formatTime,
  formatValue,
} from "../format.ts";
import { Kind, diskNames, dropReasons, kindName, stateNames, viaNames } from "../kinds.ts";
import { isNodeNumber, type JsonObject } from "../ingest/line-fields.ts";
import { isRebuild, milestoneTitle } from "../milestones.ts";
import { moduleTitle, statementsOf, valuesText } from "../module-events.ts";
import { orderText, plainText } from "../timeline.ts";
import {
  actorName,
  nodeName,
  pairFirst,
  pairSecond,
  planeOf,
  sideObject,
  type Trace,
} from "../trace.ts";
import { isWait } from "../waits.ts";
import { silenceReason } from "./silence-reason.ts";

export interface Field {
  readonly name: string;
  readonly value: string;
  /** Shown in a fixed-width face. */
  readonly mono?: boolean;
}

/** Descriptions for message kinds whose names are not self-explanatory. */
const messageWords = new Map([
  ["collectOrder", "a step of a purge"],
  ["retired", "the members that are gone for good"],
  ["collectAnswer", "an answer in a purge"],
]);

const watchPurposes = new Map([
  ["heartbeat", "tells the sender's watcher that the sender is running"],
  ["inquiry", "asks a witness to ping hosts or regions that do not answer their watcher"],
  ["findings", "tells a watcher who has answered the witness, and who has not"],
  ["verdicts", "spreads which hosts or regions are silent, or answer again"],
]);

/** "n1 → n3: push (gossip)", "n2 commits n2:17", "n0: n4 is suspect". */
export function titleOf(trace: Trace, i: number): string {
  const told = milestoneTitle(trace, i) ?? moduleTitle(trace, i);
  if (told !== null) return told;
  const kind = trace.kind[i] as number;
  const name = nodeName(trace, trace.node[i] as number);
  const peer = nodeName(trace, trace.peer[i] as number);
  const label = trace.labels[trace.label[i] as number]?.msg ?? "message";
  const msg = messageWords.get(label) ?? label;
  switch (kind) {
    case Kind.send:
      return `${name} sends ${msg} to ${peer}`;
    case Kind.recv:
      return `${name} receives ${msg} from ${peer}`;
    case Kind.drop:
      return `${msg} from ${name} to ${peer} is lost`;
    case Kind.member:
      return `${name} considers ${peer} ${stateNames[trace.label[i] as number]}`;
    case Kind.silent:
      return `${name} takes ${peer} for silent: ${failureReportReason(trace, i)}`;
    case Kind.cleared:
      return `${name} no longer takes ${peer} for silent`;
    case Kind.commit:
      return `${name} commits ${versionName(trace, i)}`;
    case Kind.apply:
      return `${name} applies ${versionName(trace, i)}`;
    case Kind.buffer:
      return isWait(trace, i)
        ? `${versionName(trace, i)} has arrived at ${name} and waits for an earlier write`
        : `${name} buffers ${versionName(trace, i)}`;
    case Kind.need:
      return `${name} misses ${versionName(trace, i)}${rangeEnd(trace, i)}`;
    case Kind.state:
      return `${name} reports its state`;
    case Kind.fault:
    case Kind.lift:
      return faultTitle(trace, i);
    case Kind.leave:
      return sideObject(trace, trace.ref[i] as number)["removed"] === true
        ? `${name} is switched off, since it was removed from the cluster`
        : `${name}: leave`;
    case Kind.violation:
      return `violation of ${String(sideObject(trace, trace.ref[i] as number)["check"])}`;
    case Kind.merge:
      return "a merge policy joins two values";
    case Kind.end:
      return "end of the run";
    default:
      return `${name}: ${kindName(kind)}`;
  }
}

/** "n2:17": actor and number of the version that an event is about. */
export function versionName(trace: Trace, i: number): string {
  const actor = trace.actors[trace.peer[i] as number];
  const name =
    actor === undefined || actor.node < 0
      ? (actor?.id.slice(0, 6) ?? "?")
      : nodeName(trace, actor.node);
  return `${name}:${trace.value[i]}`;
}

/** "n2:17 since 1.5 s, and 3 more". @param open the events that began the waits, oldest first */
export function waitingText(trace: Trace, open: readonly number[]): string {
  const [oldest] = open;
  if (oldest === undefined) return "none";
  const more = open.length > 1 ? `, and ${formatCount(open.length - 1)} more` : "";
  return `${versionName(trace, oldest)} since ${formatTime(trace.t[oldest] as number)}${more}`;
}

/** For a `silent` event: which member reported the failure (the watcher), which confirmed it (the witness), and why. */
export function failureReportReason(trace: Trace, i: number): string {
  const { cause, watcher, witness } = sideObject(trace, trace.ref[i] as number);
  return silenceReason(
    cause,
    judgeName(trace, watcher) ?? "its watcher",
    judgeName(trace, witness) ?? "a witness",
  );
}

/** A failure report may come from a member that the node has not heard of. */
function judgeName(trace: Trace, n: unknown): string | null {
  return isNodeNumber(n) ? nodeName(trace, n) : null;
}

function rangeEnd(trace: Trace, i: number): string {
  const to = trace.aux[i] as number;
  return to > (trace.value[i] as number) ? `–${to}` : "";
}

function faultTitle(trace: Trace, i: number): string {
  const { fault: given } = sideObject(trace, trace.ref[i] as number);
  const fault: JsonObject = isObject(given) ? given : {};
  const kind = typeof fault["kind"] === "string" ? fault["kind"] : "fault";
  const [order, plain] = [orderText(trace, fault), plainText(trace, fault)];
  if (trace.kind[i] === Kind.fault) return order ?? plain ?? `fault: ${kind}`;
  if (order !== null) return "the operator is done";
  return plain === null ? `lifted: ${kind}` : `end of “${plain}”`;
}

export function fieldsOf(trace: Trace, i: number, rows?: RowReader): Field[] {
  const kind = trace.kind[i] as number;
  const fields: Field[] = [
    { name: "time", value: formatTime(trace.t[i] as number, 1), mono: true },
  ];
  switch (kind) {
    case Kind.send:
    case Kind.recv:
    case Kind.drop:
      return [...fields, ...messageFields(trace, i, kind)];
    case Kind.member:
      return [
        ...fields,
        { name: "about", value: nodeName(trace, trace.peer[i] as number) },
        { name: "state", value: stateNames[trace.label[i] as number] ?? "unknown" },
        { name: "incarnation", value: formatCount(trace.value[i] as number) },
        { name: "identity epoch", value: String(trace.aux[i]), mono: true },
      ];
    case Kind.silent:
    case Kind.cleared:
      return [...fields, ...failureReportFields(trace, i)];
    case Kind.commit:
      return [...fields, ...commitFields(trace, i, rows)];
    case Kind.apply:
      return [
        ...fields,
        ...versionFields(trace, i),
        { name: "via", value: viaNames[trace.label[i] as number] ?? "gossip" },
        { name: "cells won", value: formatCount(pairFirst(trace.aux[i] as number)) },
        { name: "cells lost", value: formatCount(pairSecond(trace.aux[i] as number)) },
      ];
    case Kind.buffer:
      return [
        ...fields,
        ...versionFields(trace, i),
        {
          name: "parts",
          value: `${pairFirst(trace.aux[i] as number)} of ${pairSecond(trace.aux[i] as number)}`,
        },
      ];
    case Kind.need:
      return [...fields, ...versionFields(trace, i), { name: "to", value: String(trace.aux[i]) }];
    case Kind.state:
      return [...fields, ...stateFields(trace, i)];
    case Kind.snapshot:
      return [...fields, ...snapshotFields(trace, i)];
    default:
      return [...fields, ...sideFields(trace, i)];
  }
}

function failureReportFields(trace: Trace, i: number): Field[] {
  const about = { name: "about", value: nodeName(trace, trace.peer[i] as number) };
  if (trace.kind[i] === Kind.cleared)
    return [
      about,
      {
        name: "why",
        value: "it answers again, is down or has left, or the failure report has expired",
      },
    ];
  const { cause, watcher, witness } = sideObject(trace, trace.ref[i] as number);
  return [
    about,
    { name: "cause", value: String(cause) },
    { name: "watcher", value: judgeName(trace, watcher) ?? "unknown" },
    { name: "witness", value: judgeName(trace, witness) ?? "unknown" },
  ];
}

function messageFields(trace: Trace, i: number, kind: number): Field[] {
  const fields: Field[] = [
    { name: "plane", value: planeText(trace, planeOf(trace, i) ?? "unknown") },
    { name: "bytes", value: formatBytes(trace.value[i] as number) },
    { name: "message id", value: String(trace.aux[i]), mono: true },
  ];
  if (kind === Kind.drop)
    fields[1] = { name: "why", value: dropReasons[trace.value[i] as number] ?? "unknown" };
  const purpose = watchPurposes.get(trace.labels[trace.label[i] as number]?.msg ?? "");
  // A module's protocol may have a heartbeat of its own, but never on this plane.
  if (purpose !== undefined && planeOf(trace, i) === "swim")
    fields.unshift({ name: "purpose", value: purpose });
  const other = trace.ref[i] as number;
  const line = trace.sendLines.get(kind === Kind.send ? i : other);
  const data = line === undefined ? undefined : sideObject(trace, line)["data"];
  if (data !== undefined) fields.unshift({ name: "data", value: JSON.stringify(data), mono: true });
  if (other < 0) return fields;
  const between = Math.abs((trace.t[i] as number) - (trace.t[other] as number));
  return [...fields, { name: "in transit for", value: formatDuration(between) }];
}

/** A module's protocol has datagrams on the plane of gossip, and reliable messages on that of sync. */
export function planeText({ header }: Trace, plane: string): string {
  if (header.module !== "protocol") return plane;
  return plane === "gossip" ? "datagram" : plane === "sync" ? "reliable" : plane;
}

function versionFields(trace: Trace, i: number): Field[] {
  const actor = trace.actors[trace.peer[i] as number]?.id ?? "";
  return [
    { name: "version", value: versionName(trace, i) },
    { name: "actor", value: actor, mono: true },
  ];
}

function commitFields(trace: Trace, i: number, rows = new RowReader(trace)): Field[] {
  const version = trace.ref[i] as number;
  const { ms, counter, side } = trace.versions;
  const commit = sideObject(trace, side[version] as number);
  const changes = (commit["changes"] ?? []) as unknown[];
  const fields: Field[] = [
    ...versionFields(trace, i),
    {
      name: "timestamp",
      value: formatTimestamp(ms[version] as number, counter[version] as number),
      mono: true,
    },
  ];
  const census = commit["census"] as TraceCensus | undefined;
  if (census !== undefined) {
    const ranges = census.versions.map(
      ([actor, from, to]) => `${actorName(trace, actor)}:${from}–${to}`,
    );
    const alive = formatCount(census.survivors.length);
    fields.push({
      name: "census",
      value: `of the rows inserted in ${ranges.join(", ")}, ${alive} remain`,
    });
  }
  for (const change of changes.slice(0, 12)) fields.push(changeField(change, rows));
  if (changes.length > 12)
    fields.push({ name: "", value: `and ${formatCount(changes.length - 12)} more rows` });
  return fields;
}

function changeField(change: unknown, rows: RowReader): Field {
  const [table, key, length, cells, inserter] = change as TraceChange;
  const name = `${table}[${key.map(formatValue).join(", ")}]`;
  const generation =
    inserter === undefined
      ? `causal length ${length}`
      : `a generation begun by ${actorName(rows.trace, inserter)}`;
  if (length % 2 === 0) return { name, value: `deleted (${generation})`, mono: true };
  const text = (column: string, tagged: unknown): string => {
    const policy = rows.policies.custom(table, column);
    const read = policy === undefined ? null : untagValue(tagged);
    return read?.ok ? rows.text(read.value, policy) : formatValue(tagged);
  };
  const written = cells.map(([column, value]) => `${column} = ${text(column, value)}`).join("\n");
  return {
    name,
    value: written === "" ? `inserted (${generation})` : written,
    mono: true,
  };
}

function stateFields(trace: Trace, i: number): Field[] {
  return [
    { name: "state hash", value: trace.hashes[trace.value[i] as number] ?? "", mono: true },
    { name: "rows", value: formatCount(trace.peer[i] as number) },
    { name: "versions held", value: formatCount(pairFirst(trace.aux[i] as number)) },
    { name: "gaps", value: formatCount(pairSecond(trace.aux[i] as number)) },
    ...(trace.label[i] === 1 ? [{ name: "waiting", value: "some are not applied yet" }] : []),
  ];
}

function snapshotFields(trace: Trace, i: number): Field[] {
  const { heads } = sideObject(trace, trace.ref[i] as number);
  const counts = isObject(heads) ? Object.values(heads).map(Number) : [];
  const versions = formatCount(counts.reduce((sum, head) => sum + head, 0));
  return [
    { name: "from", value: nodeName(trace, trace.peer[i] as number) },
    { name: "versions in it", value: counts.length === 0 ? "not in this trace" : versions },
  ];
}

function sideFields(trace: Trace, i: number): Field[] {
  const object = sideObject(trace, trace.ref[i] as number);
  const fields: Field[] = [];
  for (const [name, value] of Object.entries(object)) {
    if (name === "t" || name === "k") continue;
    if (name === "statements" || (name === "rows" && Array.isArray(value))) {
      const lines = name === "rows" ? (value as unknown[]).map(valuesText) : statementsOf(object);
      if (lines.length > 0) fields.push({ name, value: lines.join("\n"), mono: true });
      continue;
    }
    const text = typeof value === "string" ? value : JSON.stringify(value);
    fields.push({
      name: name === "n" ? "node" : name,
      value: text,
      mono: typeof value === "object",
    });
  }
  const kind = trace.kind[i];
  if (isRebuild(trace, i)) return fields.filter(({ name }) => name !== "disk");
  if (kind === Kind.crash)
    return fields
      .filter(({ name }) => name !== "disk")
      .concat({
        name: "disk",
        value: diskNames[trace.label[i] as number] ?? "kept",
      });
  return fields;
}
