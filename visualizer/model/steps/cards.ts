/** Builds each step's card, the caption on its node's lane: the node's new state, or what else happened to it. */
import { isObject } from "../../../core/base/is-object.ts";
import { diskNames, Kind, kindName, stateNames } from "../kinds.ts";
import { flagText, stateText } from "../module-events.ts";
import { nodeName, sideObject, type Trace } from "../trace.ts";
import { versionName } from "../words/describe.ts";
import type { Step } from "./split.ts";

export interface CardLine {
  readonly text: string;
  /** A number that `fell` stands out, since terms, indexes and counts mostly rise. */
  readonly change: "none" | "new" | "fell";
}

const crashWords = { kept: "crash", torn: "power loss", lost: "disk lost" } as const;
const maxCardLines = 5;
const maxLineLength = 22;

/** @param conflicts events whose steps show the state even if it did not change: a stale read changes nothing */
export function cardsOf(
  trace: Trace,
  steps: readonly Step[],
  conflicts: ReadonlySet<number>,
): CardLine[][] {
  const states = new Map<number, unknown>();
  return steps.map(({ n, type, events }) => {
    if (n < 0) return [];
    const lines = events.flatMap((i): CardLine[] => {
      const text = type === "fault" && trace.kind[i] === Kind.note ? null : wordsOf(trace, i);
      return text === null ? [] : [{ text, change: "new" }];
    });
    const local = events.findLast((i) => trace.kind[i] === Kind.local);
    if (local !== undefined) {
      const { state } = sideObject(trace, trace.ref[local] as number);
      lines.push(...stateLines(state, states.has(n) ? states.get(n) : state));
      states.set(n, state);
    } else if (states.has(n) && events.some((i) => conflicts.has(i)))
      lines.push(...stateLines(states.get(n), states.get(n)));
    return fitLines(lines, maxCardLines).map((line) => ({ ...line, text: clipped(line.text) }));
  });
}

/** At most `most` lines. Those that did not change are left out first. */
export function fitLines(lines: readonly CardLine[], most: number): CardLine[] {
  const kept = lines
    .toSorted((a, b) => Number(a.change === "none") - Number(b.change === "none"))
    .slice(0, most);
  return lines.filter((line) => kept.includes(line));
}

export function clipped(text: string): string {
  return text.length <= maxLineLength ? text : `${text.slice(0, maxLineLength - 1)}…`;
}

function stateLines(state: unknown, before: unknown): CardLine[] {
  if (!isObject(state)) return [{ text: stateText(state), change: "new" }];
  return Object.entries(state).map(([name, value], i) => {
    const old = isObject(before) ? before[name] : undefined;
    if (typeof value === "number" && typeof old === "number" && value < old)
      return { text: `${name} ${old}→${value}`, change: "fell" };
    // "leader" needs no "role" before it.
    const isPhase = i === 0 && typeof value === "string" && /^[a-z]{4}/i.test(value);
    const text = isPhase ? value : stateText({ [name]: value });
    return { text, change: JSON.stringify(old) === JSON.stringify(value) ? "none" : "new" };
  });
}

function wordsOf(trace: Trace, i: number): string | null {
  const kind = trace.kind[i] as number;
  switch (kind) {
    case Kind.send:
    case Kind.recv:
    case Kind.call:
    case Kind.answer:
    case Kind.local:
    case Kind.need:
    case Kind.violation:
      return null;
    case Kind.note:
      return String(sideObject(trace, trace.ref[i] as number)["text"]).replace(
        /^handles the timer/,
        "timer",
      );
    case Kind.log:
    case Kind.exit:
      return flagText(trace, i);
    case Kind.crash:
      return crashWords[diskNames[trace.label[i] as number] ?? "kept"];
    case Kind.commit:
    case Kind.apply:
    case Kind.buffer:
      return `${kindName(kind)} ${versionName(trace, i)}`;
    case Kind.member:
      return `${nodeName(trace, trace.peer[i] as number)} ${stateNames[trace.label[i] as number]}`;
    case Kind.silent:
    case Kind.cleared:
      return `${nodeName(trace, trace.peer[i] as number)} ${kindName(kind)}`;
    default:
      return kindName(kind);
  }
}
