/**
 * Checkers for eventual consistency: convergence, and two of the session guarantees of Terry and others (1994). A key
 * is a register (`write`) or a collection that grows (`add`, `append`).
 */
import { CallError } from "./model.ts";
import { brief, groupBy, type Operation, textOf, type Verdict, violation } from "./operation.ts";

const isRead = ({ op }: Operation): boolean => op === "read" || op === "get";
const isWrite = ({ op }: Operation): boolean => op === "write" || op === "put";
const isAdd = ({ op }: Operation): boolean => op === "add" || op === "append";
const isOk = ({ outcome }: Operation): boolean => outcome === "ok";

/**
 * Checks that the last reads of each key agree. It compares the last read at each node, or else by each client, among
 * those that began after the key's last write. A key that was written but has no two such reads makes it `unknown`.
 */
export function checkConvergence(operations: readonly Operation[]): Verdict {
  return eachKey(operations, "no key was both written and read", (calls) => {
    const writes = calls.filter((call) => !isRead(call));
    const quiet = writes.reduce((at, { start, end }) => Math.max(at, end ?? start), -Infinity);
    const late = calls.filter((call) => isRead(call) && call.start >= quiet);
    const last = [...new Map(late.map((call) => [call.node ?? call.client, call])).values()];
    const isSet = writes.some(({ op }) => op === "add");
    const [a, b] = groupBy(last, (read) =>
      isSet ? [...elementsIn(read)].sort() : read.result,
    ).values();
    if (a !== undefined && b !== undefined) {
      const pair = [a[0], b[0]] as Operation[];
      return violation(
        "diverged",
        "not converged: the last reads differ, though no write came after they began",
        pair,
      );
    }
    if (!writes.some(isOk)) return null;
    if (last.length > 1) return { verdict: "ok" };
    const text = `undecided: call ${writes.at(-1)?.id} is not followed by reads at two nodes`;
    return { verdict: "unknown", text };
  });
}

/** Checks that no client reads a value older than its own last write. The values written to a key must all differ. */
export function checkReadYourWrites(operations: readonly Operation[]): Verdict {
  return eachKey(operations, "no client read a key after writing it", (calls) =>
    checkSessions(calls, (call) => !isRead(call), "a client does not read its own write"),
  );
}

/** Checks that no client reads a value older than one it has read. The values written to a key must all differ. */
export function checkMonotonicReads(operations: readonly Operation[]): Verdict {
  return eachKey(operations, "no client read a written key twice", (calls) =>
    checkSessions(calls, isRead, "a client's reads go back in time"),
  );
}

/** @param check returns null if a key has nothing to check */
function eachKey(
  operations: readonly Operation[],
  idle: string,
  check: (calls: Operation[]) => Verdict | null,
): Verdict {
  const calls = operations
    .filter((call) =>
      isRead(call)
        ? isOk(call)
        : call.outcome !== "fail" && (call.result !== false || call.value === false),
    )
    .sort((a, b) => a.start - b.start);
  const verdicts = Array.from(groupBy(calls, ({ key }) => key).values(), check);
  const first = (wanted: string) => verdicts.find((one) => one?.verdict === wanted);
  const nothing: Verdict = { verdict: "unknown", text: `nothing to check: ${idle}` };
  return first("violation") ?? first("unknown") ?? first("ok") ?? nothing;
}

function elementsIn(read: Operation): Set<string> {
  const list: unknown = read.result ?? [];
  if (Array.isArray(list) || list instanceof Set) return new Set(Array.from(list, textOf));
  throw new CallError(read, `the result of a read must be a list, not ${brief(list)}`);
}

/** Two calls of one client, of which the second must have a value at least as new as the first. */
type Pair = readonly [earlier: Operation, later: Operation];

/** Pairs each `later` call with the last `earlier` one that its client had completed. */
function pairsOf(calls: Operation[], isEarlier: typeof isRead, isLater: typeof isRead): Pair[] {
  return [...groupBy(calls, ({ client }) => client).values()].flatMap((own) => {
    const before: Operation[] = [];
    return own.flatMap((call): Pair[] => {
      const earlier = before.findLast(({ end }) => (end as number) <= call.start);
      if (isOk(call) && isEarlier(call)) before.push(call);
      return earlier !== undefined && isLater(call) ? [[earlier, call]] : [];
    });
  });
}

/** @param binds whether later reads of a client must reflect this call of it */
function checkSessions(calls: Operation[], binds: typeof isRead, kind: string): Verdict | null {
  const grows = calls.some(isAdd);
  const odd = calls.find((call) => !isRead(call) && !(grows ? isAdd : isWrite)(call));
  if (odd !== undefined)
    throw new CallError(
      odd,
      `cannot check ${brief(odd.op)}: a key must have only read and write, or only read, add and append`,
    );
  const pairs = pairsOf(calls, binds, isRead);
  if (pairs.length === 0 || calls.every(isRead)) return null;
  if (!grows) return checkVersions(calls, pairs, kind);
  const added = groupBy(calls.filter(isAdd).filter(isOk), ({ client }) => client);
  for (const [last, read] of pairs) {
    const has = elementsIn(read);
    for (const earlier of isRead(last) ? [last] : (added.get(textOf(read.client)) ?? [])) {
      const known = isRead(earlier) ? [...elementsIn(earlier)] : [textOf(earlier.value)];
      const missing = known.find((text) => !has.has(text));
      if (missing !== undefined && (earlier.end as number) <= read.start)
        return violation(kind, `${kind}: call ${read.id} lacks ${missing}`, [earlier, read]);
      if (earlier === last) break;
    }
  }
  return { verdict: "ok" };
}

/**
 * Which of two writes is newer is up to the store, whose clocks may differ from real time. So this asks only whether some
 * order of the values fits all pairs, and keeps each client's writes in order. A value that nobody wrote is the oldest.
 */
function checkVersions(calls: Operation[], pairs: Pair[], kind: string): Verdict {
  const valueOf = (call: Operation): string => textOf(isRead(call) ? call.result : call.value);
  const writers = groupBy(calls.filter(isWrite), ({ value }) => value);
  for (const [text, [first, second]] of writers) {
    if (second === undefined && text !== "null") continue;
    return {
      verdict: "unknown",
      text: `undecided: call ${(second ?? first)?.id} writes ${text}, which the key may have had before; write values that differ`,
    };
  }
  const changes = [...pairs, ...pairsOf(calls, isWrite, isWrite)].filter(
    ([a, b]) => valueOf(a) !== valueOf(b),
  );
  const toOldest = changes.find(([, later]) => !writers.has(valueOf(later)));
  if (toOldest !== undefined)
    return violation(
      kind,
      `${kind}: call ${toOldest[1].id} returns a value from before all writes`,
      toOldest,
    );
  const reads = cycleIn(changes, valueOf)
    .filter(([, later]) => isRead(later))
    .flat();
  if (reads.length === 0) return { verdict: "ok" };
  const writes = reads.flatMap((call) => writers.get(valueOf(call)) ?? []);
  return violation(kind, `${kind}: no order of these writes fits these reads`, [
    ...writes,
    ...reads,
  ]);
}

/** Pairs that lead from a value back to itself; none if there are no such. */
function cycleIn(pairs: Pair[], valueOf: (call: Operation) => string): Pair[] {
  const unvisited = groupBy(pairs, ([earlier]) => valueOf(earlier));
  for (const [root] of pairs) {
    const path: Pair[] = [[root, root]];
    const depths = new Map([[valueOf(root), 1]]);
    while (path.length > 0) {
      const value = valueOf((path.at(-1) as Pair)[1]);
      const pair = unvisited.get(textOf(value))?.pop();
      if (pair === undefined) {
        depths.delete(value);
        path.pop();
        continue;
      }
      const depth = depths.get(valueOf(pair[1]));
      if (depth !== undefined) return [...path.slice(depth), pair];
      depths.set(valueOf(pair[1]), path.push(pair));
    }
  }
  return [];
}
