/**
 * Finds the marks of a trace, the moments that the user can jump to: faults, divergence, convergence, violations, node starts and
 * stops, milestones.
 */
import { type AgreementSteps, behind, type HeldSteps } from "./convergence.ts";
import { formatCount } from "./format.ts";
import { Kind, kindName } from "./kinds.ts";
import { isRebuild, type Milestone, type MilestoneKind, milestoneTitle } from "./milestones.ts";
import { statusesAt, type Timeline } from "./timeline.ts";
import { lastAt, nodeName, sideObject, type Trace } from "./trace.ts";

export type MarkKind =
  | "fault"
  | "heal"
  | "divergence"
  | "convergence"
  | "violation"
  | "node"
  | MilestoneKind;

export interface Mark {
  readonly kind: MarkKind;
  readonly t: number;
  /** The event it stands for, −1 for divergence and convergence, which are not events. */
  readonly event: number;
  readonly text: string;
}

/** At most this many marks of each kind are listed; a flapping run has more than anybody can read. */
const maxMarksPerKind = 2000;

export function buildMarks(
  trace: Trace,
  timeline: Timeline,
  agreement: AgreementSteps,
  heldSteps: HeldSteps,
  milestones: readonly Milestone[],
): Mark[] {
  const marks: Mark[] = [];
  const counts = new Map<MarkKind, number>();
  const add = (mark: Mark): void => {
    const count = counts.get(mark.kind) ?? 0;
    counts.set(mark.kind, count + 1);
    if (count < maxMarksPerKind) marks.push(mark);
  };
  const end = trace.count === 0 ? 0 : (trace.t[trace.count - 1] as number);
  for (const band of timeline.bands) {
    add({ kind: "fault", t: band.from, event: band.event, text: band.text });
    if (band.to < end) add({ kind: "heal", t: band.to, event: -1, text: `end of ${band.text}` });
  }
  for (let i = 0; i < trace.count; i++) {
    const kind = trace.kind[i] as number;
    if (kind === Kind.violation) {
      const { check, detail } = sideObject(trace, trace.ref[i] as number);
      const n = trace.node[i] as number;
      const where = n < 0 ? "" : ` on ${nodeName(trace, n)}`;
      const text = `${String(check)}${where}: ${String(detail).split("\n")[0]}`;
      add({ kind: "violation", t: trace.t[i] as number, event: i, text });
    } else if (kind >= Kind.crash && kind <= Kind.join && !isRebuild(trace, i)) {
      const text = `${nodeName(trace, trace.node[i] as number)}: ${kindName(kind)}`;
      add({ kind: "node", t: trace.t[i] as number, event: i, text });
    }
  }
  for (const { kind, event, isFirst } of milestones) {
    const text = milestoneTitle(trace, event) ?? "";
    if (isFirst) add({ kind, t: trace.t[event] as number, event, text });
  }
  addAgreement(agreement, (t) => lackAt(trace, timeline, heldSteps, t), add);
  return marks.sort((a, b) => a.t - b.t || a.event - b.event);
}

/** "n3 still lacks 12 versions", of the running node that is furthest behind; null if none is. */
function lackAt(trace: Trace, timeline: Timeline, steps: HeldSteps, t: number): string | null {
  const event = lastAt(trace, t);
  const lags = statusesAt(timeline, trace.nodes.length, t).map((status, n) =>
    status === "up" && trace.nodes[n]?.known === true ? behind(steps, n, event) : 0,
  );
  const most = lags.reduce((max, lag) => Math.max(max, lag), 0);
  if (most === 0) return null;
  return `${nodeName(trace, lags.indexOf(most))} still lacks ${formatCount(most)} version${most === 1 ? "" : "s"}`;
}

/** Marks where running nodes begin to differ, and where they agree again. */
function addAgreement(
  { t, distinct, live }: AgreementSteps,
  lackOf: (t: number) => string | null,
  add: (mark: Mark) => void,
): void {
  let apart = false;
  let since = 0;
  for (let i = 0; i < t.length; i++) {
    const now = (distinct[i] as number) > 1;
    if (now === apart) continue;
    apart = now;
    const at = t[i] as number;
    if (apart) {
      since = at;
      add({ kind: "divergence", t: at, event: -1, text: "nodes begin to differ" });
    } else {
      const seconds = ((at - since) / 1e6).toFixed(3);
      // Rows are equal before all versions have arrived if later writes have replaced the missing ones.
      const lack = lackOf(at);
      const text =
        lack === null
          ? `all ${live[i]} running nodes agree, after ${seconds} s`
          : `all ${live[i]} running nodes report the same rows after ${seconds} s, though ${lack}`;
      add({ kind: "convergence", t: at, event: -1, text });
    }
  }
}

/** The next mark of one of `kinds` after `t` (or the last before it); null if there is none. */
export function nextMark(
  marks: readonly Mark[],
  kinds: readonly MarkKind[],
  t: number,
  direction: 1 | -1 = 1,
): Mark | null {
  const wanted = marks.filter((mark) => kinds.includes(mark.kind));
  if (direction === 1) return wanted.find((mark) => mark.t > t) ?? null;
  return wanted.findLast((mark) => mark.t < t) ?? null;
}
