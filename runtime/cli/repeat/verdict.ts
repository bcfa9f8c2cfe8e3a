/** What `patina repeat` concludes, as a word for programs and as text for people. */
import { formatCount, formatDuration, plural } from "../common/format.ts";
import type { Paint } from "../common/terminal.ts";
import { type Judgement, recurring } from "./judge.ts";
import { hasServed } from "../../../sim/shrink/shrink.ts";

const sentences = {
  repeats: "the failure repeats",
  "still-fails": "the failure is still there",
  "fails-otherwise": "the run now fails in another way",
  fails: "the run fails",
  incomplete: "no verdict: the recording is incomplete",
  diverged: "no verdict: the run takes another way, and passes",
  untested: "no verdict: the run tested nothing",
  gone: "the failure is gone from this run",
  passes: "the run passes",
};

export type Verdict = keyof typeof sentences;

/** @param mayBeMended whether a run that diverges from the recording and passes counts as evidence of a fix */
export function verdictOf(judgement: Judgement, mayBeMended: boolean): Verdict {
  const { violations, recorded, exact, gaps, run } = judgement;
  const hadFailed = recorded !== null && recorded.length > 0;
  if (recurring(judgement) !== undefined) return exact ? "repeats" : "still-fails";
  if (violations.length > 0) return hadFailed ? "fails-otherwise" : "fails";
  if (gaps.length > 0) return "incomplete";
  if (!exact && !mayBeMended) return "diverged";
  // A protocol that refuses every call passes any check of its answers.
  if (hadFailed) return run.history.length > 0 && !hasServed(run) ? "untested" : "gone";
  return run.done && run.result().untested !== undefined ? "untested" : "passes";
}

export function isOk(verdict: Verdict): boolean {
  return verdict === "gone" || verdict === "passes";
}

export function verdictLines(verdict: Verdict, judgement: Judgement, paint: Paint): string[] {
  const details = [
    ...courseLines(judgement),
    ...judgement.gaps,
    ...judgement.violations.flatMap(({ check, atMs, detail }) =>
      `${paint("red", check)} at ${formatDuration(atMs)}: ${detail}`.split("\n"),
    ),
  ];
  if (judgement.recorded === null && verdict !== "incomplete")
    details.push(
      "no verdict was recorded, so the checks ran on a simulation that follows the recorded order of events",
    );
  if (verdict === "gone")
    details.push("other runs may still fail: search with patina sim --use MODULE --runs 1000");
  if (verdict === "untested" && judgement.recorded?.length)
    details.push("no call succeeded; to judge a mend, repeat the whole recording");
  if (verdict === "diverged")
    details.push(
      "unless the module has changed, the run depends on something that is not recorded, such as a file or a signal",
    );
  const mark = isOk(verdict) ? paint("green", "✓") : paint("red", "✗");
  return [`${mark} ${sentences[verdict]}`, ...details.map((line) => `  ${line}`)];
}

function courseLines({ divergence, steps }: Judgement): string[] {
  if (divergence === null) return [`${plural(steps, "step")}, all as recorded`];
  const then = "the run then followed the recorded order of events, as far as they still occur";
  if (typeof divergence === "string") return [divergence, then];
  const { step, input, recorded, now } = divergence;
  return [
    `step ${step} of ${formatCount(steps)} takes another way: ${input.slice(0, 200)}`,
    `  recorded: ${recorded}`,
    `  now:      ${now}`,
    then,
  ];
}
