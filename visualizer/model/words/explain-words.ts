/** The sentences that explain a cell's value; `explain.ts` gathers the facts. */
import type { MergePolicy } from "../../../core/crdt/schema.ts";
import { coveredFrom } from "../covered.ts";
import { Kind } from "../kinds.ts";
import type { Candidate, Question } from "./explain.ts";
import { formatDuration, formatOrdinal } from "../format.ts";
import { heldSince, holds } from "../held.ts";
import type { RowReader } from "../row-reader.ts";
import { nodeName, type Trace } from "../trace.ts";
import { eventsOf, type TraceIndex } from "../trace-index.ts";

/** Why the winner won, or why there is none. */
export function whyShown(
  reader: RowReader,
  index: TraceIndex,
  question: Question,
  policy: MergePolicy,
  candidates: readonly Candidate[],
): string[] {
  const { trace } = reader;
  const who = question.node < 0 ? "The merge" : nodeName(trace, question.node);
  const winner = candidates.find(({ verdict }) => verdict === "wins");
  const sentences: string[] = [];
  const state = reader.state(question.row, question.vision);
  if (state.cells[question.column]?.siblings !== undefined)
    return whyJoined(reader.customPolicy(question.row, question.column) ?? "", candidates, who);
  if (state.lengths.size === 0) sentences.push(`${who} has not received any write of this row.`);
  else if (!state.alive && winner?.generation != null)
    sentences.push(
      `${who} has deleted the row: every insert of it has been ended, last by ${winner.name}. A delete ` +
        "ends the inserts that its actor has seen, and wins over every update made to them.",
    );
  else if (!state.alive && winner !== undefined)
    sentences.push(
      `${who} has deleted the row: ${winner.name} raised its causal length to ` +
        `${winner.causalLength}, an even number, and a delete wins over every update made to ` +
        "the row before it was deleted.",
    );
  else if (winner === undefined) sentences.push(whyDefault(trace, candidates, policy, who));
  else if (question.column < 0) sentences.push(...whyThere(winner, candidates, who));
  else sentences.push(...whyWins(reader.trace, index, winner, candidates, policy, who));
  const counting = candidates.filter(({ verdict }) => verdict === "counts");
  if (counting.length > 0)
    sentences.push(
      `It is a counter: ${counting.map(({ name }) => name).join(", ")} ` +
        `${counting.length === 1 ? "adds" : "all add"} to it, in any order.`,
    );
  return sentences;
}

function whyJoined(policy: string, candidates: readonly Candidate[], who: string): string[] {
  const names = candidates.filter(({ verdict }) => verdict === "counts").map(({ name }) => name);
  const included = candidates.filter(({ verdict }) => verdict === "included").length;
  const shows =
    names.length === 1
      ? `what ${names[0]} wrote`
      : `the join of ${new Intl.ListFormat("en").format(names)}`;
  const sentences = [
    `The column merges by the policy ${policy}, so no write loses to a later one.`,
    `${who} shows ${shows}.`,
  ];
  if (included > 0)
    sentences.push(
      `That value already includes ${included === 1 ? "one other write" : `${included} other writes`}.`,
    );
  return sentences;
}

/** Explains a column that no visible write has set since the row was last inserted. */
function whyDefault(
  { header }: Trace,
  candidates: readonly Candidate[],
  policy: MergePolicy,
  who: string,
): string {
  if (header.source === "live")
    return `What ${who} shows was written before this trace began, or by a node that is not traced.`;
  const start = policy === "counter" ? "starts from" : "shows";
  const known = candidates.some(({ verdict }) => verdict === "not received");
  return known
    ? `${who} ${start} the column's default: no write that set it since the row was last ` +
        "inserted has arrived."
    : `${who} ${start} the column's default: no write has set it since the row was last inserted.`;
}

function whyWins(
  trace: Trace,
  index: TraceIndex,
  winner: Candidate,
  candidates: readonly Candidate[],
  policy: MergePolicy,
  who: string,
): string[] {
  const alone = candidates.every((one) => one === winner || one.verdict === "not received");
  const shows = policy === "counter" ? "starts from" : "shows";
  const sentences = [
    alone
      ? `${who} ${shows} ${winner.value}, written by ${winner.name}: nothing else competes for it.`
      : `${who} ${shows} ${winner.value}, written by ${winner.name}.`,
  ];
  const rival = candidates.find(({ verdict }) => verdict === "older timestamp");
  if (rival !== undefined)
    sentences.push(overTimestamp(winner, rival), whoKnew(trace, index, winner, rival));
  const lesser = candidates.find(({ verdict }) => verdict === "lesser value");
  if (lesser !== undefined)
    sentences.push(
      `The column keeps the ${policy === "max" ? "largest" : "smallest"} value, so ` +
        `${lesser.name} (${lesser.value}) loses regardless of its timestamp.`,
    );
  const old = candidates.filter(
    ({ verdict }) => verdict === "older generation" || verdict === "undone",
  );
  if (old.length > 0 && [winner, ...old].some(({ generation }) => generation !== null))
    sentences.push(whySurvives(old, winner));
  else if (old.length > 0)
    sentences.push(
      `The row was deleted and inserted again, so its causal length is ${winner.causalLength}: ${generationSentence(old, winner)}`,
    );
  return sentences;
}

/** Explains the existence of the row itself, by its generations. */
function whyThere(winner: Candidate, candidates: readonly Candidate[], who: string): string[] {
  const old = candidates.filter(
    ({ verdict }) => verdict === "older generation" || verdict === "undone",
  );
  if (candidates.some((one) => one.generation !== null && one.verdict !== "not received")) {
    const alive = candidates.filter(
      ({ verdict }) => verdict === "wins" || verdict === "older timestamp",
    );
    const inserts = [...new Set(alive.map((one) => one.generation ?? "an earlier write"))];
    const by = `inserted by ${new Intl.ListFormat("en").format(inserts)}`;
    const merged = inserts.length > 1 ? ", which merge column by column" : "";
    const sentence = `${who} has the row, ${by}${merged}; last written by ${winner.name}.`;
    return old.length === 0 ? [sentence] : [sentence, whySurvives(old, winner)];
  }
  const generation = (winner.causalLength + 1) / 2;
  const sentence =
    `${who} has the row, inserted for the ${generation === 1 ? "first" : formatOrdinal(generation)} time ` +
    `(causal length ${winner.causalLength}); last written by ${winner.name}.`;
  if (old.length === 0) return [sentence];
  return [sentence, `It was deleted and inserted again: ${generationSentence(old, winner)}`];
}

/** Why a generation counts although other generations of its key have ended. */
function whySurvives(old: readonly Candidate[], winner: Candidate): string {
  const insert = winner.generation === null ? "this insert" : `the insert ${winner.generation}`;
  const count =
    old.length === 1
      ? "one write of an ended generation no longer counts"
      : `${old.length} writes of ended generations no longer count`;
  const late = old.some((one) => later(one, winner)) ? ", although one has a later timestamp" : "";
  return `A delete ends only the inserts that its actor has seen, and none here has seen ${insert}. The ${count}${late}.`;
}

function generationSentence(old: readonly Candidate[], winner: Candidate): string {
  const count = old.length === 1 ? "the one write" : `the ${old.length} writes`;
  const late = old.some((one) => later(one, winner));
  return `${count} from before the delete no longer count${old.length === 1 ? "s" : ""}${late ? ", although one of them has a later timestamp" : ""}.`;
}

function later(a: Candidate, b: Candidate): boolean {
  return a.ms !== b.ms ? a.ms > b.ms : a.counter > b.counter;
}

function overTimestamp(winner: Candidate, rival: Candidate): string {
  const apart = winner.ms - rival.ms;
  const over = `${rival.name} wrote ${rival.value}`;
  if (apart > 0) {
    const order =
      winner.committedAt < rival.committedAt
        ? ` (although ${winner.name} was written earlier: its node's clock was ahead)`
        : "";
    return `${over}, but its timestamp is ${formatDuration(apart * 1000)} older, and the later timestamp wins${order}.`;
  }
  if (winner.counter !== rival.counter)
    return `${over} in the same millisecond with counter ${rival.counter}; ${winner.name} has ${winner.counter}, and the larger counter wins.`;
  return (
    `${over} with an identical timestamp, so the larger actor id wins: ` +
    `${winner.actor.slice(0, 8)}… over ${rival.actor.slice(0, 8)}….`
  );
}

/** Whether the winner's actor held the other write when it wrote. */
function whoKnew(
  { versions }: Trace,
  { held }: TraceIndex,
  winner: Candidate,
  rival: Candidate,
): string {
  if (winner.actor === rival.actor) return "One node wrote both, one after the other.";
  const knew = (one: Candidate, other: Candidate): boolean => {
    const commit = versions.commit[one.version] as number;
    return holds(heldSince(held, one.node, commit), other.version, commit);
  };
  if (knew(winner, rival)) return `${winner.name} was written by a node that had ${rival.name}.`;
  // A write normally has a later timestamp than those its actor held; a badly skewed clock may break
  // that.
  if (knew(rival, winner)) return `${rival.name} was written by a node that had ${winner.name}.`;
  return "They were concurrent: neither node had the other's write.";
}

/** At most this many missing writes are described in sentences; the table lists them all. */
const maxMissingTold = 3;

/** What node `node` has not received yet, and what becomes of it. */
export function whatIsMissing(
  trace: Trace,
  index: TraceIndex,
  { node }: Question,
  candidates: readonly Candidate[],
  event: number,
): string[] {
  if (node < 0) return [];
  const now = trace.t[event] ?? 0;
  const who = nodeName(trace, node);
  const missing = candidates
    .filter(({ verdict }) => verdict === "not received")
    .sort((a, b) => b.committedAt - a.committedAt);
  const told = missing.slice(0, maxMissingTold).map((one) => {
    const ago = formatDuration(Math.max(0, now - one.committedAt));
    return `${who} has not received ${one.name} (${one.value}), written ${ago} ago; ${fate(trace, index, node, one, event)}.`;
  });
  const rest = missing.length - told.length;
  return rest > 0 ? [...told, `${rest} more writes of this row are missing here.`] : told;
}

/** What becomes of a write that node `node` lacks. */
function fate(
  trace: Trace,
  index: TraceIndex,
  node: number,
  { heldFrom, version }: Candidate,
  event: number,
): string {
  const now = trace.t[event] ?? 0;
  const since = heldSince(index.held, node, event)?.[version] ?? -1;
  if (heldFrom > now && trace.kind[since] !== Kind.state)
    return `it arrives ${formatDuration(heldFrom - now)} later`;
  const { actor, number } = trace.versions;
  const covered = coveredFrom(
    trace,
    eventsOf(index, node),
    actor[version] as number,
    number[version] as number,
    event,
  );
  if (covered < 0) return "it never arrives within this trace";
  const later = formatDuration((trace.t[covered] as number) - now);
  return `newer writes replace it within ${later}, so its content is never sent`;
}
