/**
 * Random changes to a failing schedule, which the shrinker tries. Removing steps alone soon gets stuck, because each election or
 * write rests on the one before it. So some changes remove nothing, and only lead to a neighbouring run from which more can be
 * removed.
 */
import type { Rng } from "../../../core/base/rng.ts";
import { pick } from "../../../sim/kernel/rng.ts";
import { momentUs, type Step } from "./schedule.ts";

type Change = (steps: readonly Step[], rng: Rng) => readonly Step[];

/** From 1 to `most`, with each order of magnitude equally likely. */
function anyLength(most: number, rng: Rng): number {
  return Math.floor((most + 1) ** rng.unit());
}

function spanOf(steps: readonly Step[], rng: Rng): readonly Step[] {
  const length = anyLength(steps.length, rng);
  const from = rng.below(steps.length + length - 1) - length + 1;
  return steps.slice(Math.max(0, from), from + length);
}

/** Removes steps in such a way that the other steps keep their times. */
export function without(steps: readonly Step[], isRemoved: (step: Step) => boolean): Step[] {
  let freedUs = 0;
  return steps.flatMap((step) => {
    freedUs += step.afterUs;
    if (isRemoved(step)) return [];
    const afterUs = freedUs;
    freedUs = 0;
    return { ...step, afterUs };
  });
}

/** Removes steps with or without their time, and with or without the arrivals of their messages. */
function remove(steps: readonly Step[], chosen: readonly Step[], rng: Rng): readonly Step[] {
  const ids = new Set(chosen.map(({ id }) => id));
  if (rng.below(2) === 0)
    for (const step of steps) if (step.type === "message" && ids.has(step.cause)) ids.add(step.id);
  if (rng.below(2) === 0) return steps.filter(({ id }) => !ids.has(id));
  return without(steps, ({ id }) => ids.has(id));
}

function edit(
  steps: readonly Step[],
  chosen: readonly Step[],
  change: (step: Step) => Step,
): Step[] {
  const edited = new Set(chosen);
  return steps.map((step) => (edited.has(step) ? change(step) : step));
}

const removeSpan: Change = (steps, rng) => remove(steps, spanOf(steps, rng), rng);

const removeSimilar: Change = (steps, rng) => {
  const span = spanOf(steps, rng);
  const sortOf = pick<(step: Step) => unknown>(rng, [
    ({ n }) => n,
    ({ type }) => type,
    ({ n, type }) => `${n} ${type}`,
    (step) => (step.type === "message" ? step.kind : step.type),
  ]);
  const sort = sortOf(pick(rng, span));
  return remove(
    steps,
    span.filter((step) => sortOf(step) === sort),
    rng,
  );
};

/** Removes the steps from one event to a later one of its sort, such as from one election to the next. */
const removeRound: Change = (steps, rng) => {
  const kinds = new Map(
    steps.flatMap((step) => (step.type === "message" ? [[step.cause, step.kind] as const] : [])),
  );
  const sorts = Map.groupBy(steps, ({ type, id }) => `${type} ${kinds.get(id)}`);
  const similar = pick(rng, [...sorts.values()]);
  const i = rng.below(similar.length);
  const first = similar[i] as Step;
  const last = similar[i + anyLength(similar.length - i - 1, rng)];
  if (last === undefined) return removeSpan(steps, rng);
  const rest = steps.slice(steps.indexOf(last)).with(0, { ...last, afterUs: first.afterUs });
  const joined = rng.below(2) === 0 ? rest : rest.map((step) => swapped(step, first.n, last.n));
  return [...steps.slice(0, steps.indexOf(first)), ...joined];
};

function swapped(step: Step, a: number, b: number): Step {
  const other = (n: number): number => (n === a ? b : n === b ? a : n);
  const lost = step.lost?.map(([to, nth]) => [other(to), nth] as const);
  const moved = { ...step, n: other(step.n), lost };
  if (moved.type === "message") return { ...moved, from: other(moved.from) };
  return moved.type === "unreachable" ? { ...moved, to: other(moved.to) } : moved;
}

const swapNodes: Change = (steps, rng) => {
  const span = rng.below(2) === 0 ? spanOf(steps, rng) : steps.slice(rng.below(steps.length));
  const a = pick(rng, span).n;
  const b = pick(rng, steps).n;
  return edit(steps, span, (step) => swapped(step, a, b));
};

const hurry: Change = (steps, rng) =>
  edit(steps, spanOf(steps, rng), (step) => ({ ...step, afterUs: momentUs, took: undefined }));

const move: Change = (steps, rng) => {
  const from = rng.below(steps.length);
  const moved = steps.slice(from, from + anyLength(6, rng));
  const to = from + pick(rng, [-1, 1]) * anyLength(steps.length, rng);
  return steps.toSpliced(from, moved.length).toSpliced(Math.max(0, to), 0, ...moved);
};

/** Lets a request take the place of another. */
const replaceRequest: Change = (steps, rng) => {
  const requests = steps.filter((step) => step.type === "request");
  if (requests.length < 2) return move(steps, rng);
  const a = pick(rng, requests);
  const b = pick(rng, requests);
  return edit(steps, [a, b], (step) => {
    const { client, data, readOnly } = step === a ? b : a;
    return { ...step, type: "request", client, data, readOnly };
  });
};

const removals = [removeSpan, removeSimilar, removeRound];
const others = [swapNodes, hurry, move, move, replaceRequest];

/** @param steps at least one */
export function variantOf(steps: readonly Step[], rng: Rng): readonly Step[] {
  const draw = rng.unit();
  if (draw < 0.45) return pick(rng, removals)(steps, rng);
  const changed = pick(rng, others)(steps, rng);
  return draw < 0.6 ? pick(rng, removals)(changed, rng) : changed;
}
