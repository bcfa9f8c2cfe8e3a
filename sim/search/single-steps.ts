/** A tactic for a branch (a run that repeats the beginning of an earlier run): injects the first fault in which the two differ. */
import { shuffle } from "../../core/base/rng.ts";
import type { Arena, Blow, Moment, Tactic } from "../faults/tactic.ts";
import { pick } from "../kernel/rng.ts";

/** Yields the fault to inject (a `Blow`), or null, at each step of a node, and is given the next step. */
type Script<Result = void> = Generator<Blow | null, Result, Moment>;

export function singleSteps(arena: Arena): Tactic {
  const script = pick(arena.rng, [moveMajority, crashAtWrite, swapMessages, holdUntilChange])(
    arena,
  );
  script.next();
  return (moment) => script.next(moment).value ?? null;
}

/** Injects `blow` at the present step, then waits for a step that satisfies `fits`, and returns it. */
function* until(fits: (moment: Moment) => boolean, blow: Blow | null = null): Script<Moment> {
  let moment = yield blow;
  while (!fits(moment)) moment = yield null;
  return moment;
}

function* moveMajority({ rng, nodes }: Arena, first: Blow | null = null): Script {
  const { outside } = yield* until(
    ({ step }) => step.on === "receive" && rng.below(2) === 0,
    first,
  );
  const inside = nodes.filter((n) => !outside.includes(n));
  shuffle(inside, rng);
  const minority = inside.slice(0, Math.max(1, (nodes.length - 1) >> 1));
  yield { action: pick(rng, ["hold", "isolate"]), nodes: minority, longestMs: 2000, heals: true };
}

function* crashAtWrite(arena: Arena): Script {
  yield* until(({ step }) => /write|sync|send/.test(step.on) && arena.rng.below(3) === 0);
  yield* moveMajority(arena, { action: "crash", longestMs: 1 });
}

function* swapMessages(): Script {
  const { step: first } = yield* until(({ step }) => step.on === "receive");
  const hold: Blow = { action: "hold", message: first.name, longestMs: 0 };
  yield* until(({ step }) => step.n === first.n && step.on === "receive", hold);
  yield { action: "release", message: first.name, back: 0, longestMs: 0, latestMs: 1 };
}

function* holdUntilChange({ rng }: Arena): Script {
  const { step: first } = yield* until(({ step }) => step.on === "receive");
  const hold: Blow = { action: "hold", message: first.name, longestMs: 0 };
  const isChange = ({ step, isFresh }: Moment) =>
    step.n === first.n && isFresh && rng.below(6) === 0;
  yield* until(isChange, hold);
  yield { action: "release", message: first.name, longestMs: 0 };
}
