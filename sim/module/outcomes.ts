/** Reports which documented outcomes of API calls occurred in a run. The user's code that handles the others went untested. */
import type { Call } from "./api.ts";

interface Outcome {
  readonly name: string;
  /** Whether a call can end so. */
  fits(call: Call): boolean;
  /** @param calls those that fit */
  occurs(calls: readonly Call[], history: readonly Call[]): boolean;
}

/** For each outcome that the calls could have had, whether one had it. */
export type Outcomes = Readonly<Record<string, boolean>>;

const defaultTtlSeconds = 15;
/** How often `PatinaClient` repeats a write by default. */
const clientRetries = 3;

const isWrite = ({ op }: Call): boolean => op === "execute";
const isRead = (call: Call): boolean => call.op === "query" && !isLive(call);
const isLive = ({ route = "" }: Call): boolean =>
  /^POST \/v1\/subscriptions|\/subscriptions\/\w/.test(route);
const isResumed = ({ route = "" }: Call): boolean => /[?&]from=/.test(route);
const isOfLock = ({ route = "" }: Call): boolean => route.startsWith("POST /v1/locks/");
const hasCode = (calls: readonly Call[], ...codes: string[]): boolean =>
  calls.some(({ answer }) => answer?.ok === false && codes.includes(answer.code));
const mentions = ({ via, statements }: Call, pattern: RegExp): boolean =>
  via === "postgres" && statements.some(({ sql }) => pattern.test(sql));

const outcomes: readonly Outcome[] = [
  {
    name: "a write of unknown outcome that had committed",
    fits: isWrite,
    occurs: (calls) => unknownWrites(calls).some((tries) => tries.some((one) => one.committed)),
  },
  {
    name: "a write of unknown outcome that had not committed",
    fits: isWrite,
    occurs: (calls) =>
      unknownWrites(calls).some((tries) => tries.every((one) => one.committed === false)),
  },
  {
    name: "a wait that ran out (202)",
    fits: ({ options }) => options.wait !== undefined,
    occurs: (calls) => calls.some(({ answer }) => answer?.status === 202),
  },
  {
    name: "a write that changed nothing (409)",
    fits: ({ options }) => options.mustChange === true,
    occurs: (calls) => hasCode(calls, "nothing_changed"),
  },
  {
    name: "a query without an answer",
    fits: isRead,
    occurs: (calls) => hasCode(calls, "unreachable", "timeout", "closed"),
  },
  {
    name: "a query whose minVersion did not arrive (504)",
    fits: ({ options }) => (options.minVersion?.version ?? null) !== null,
    occurs: (calls) => hasCode(calls, "version_timeout"),
  },
  {
    name: "a lock that another held",
    fits: isOfLock,
    occurs: (calls) => calls.some((call) => stateOf(call) === "waiting"),
  },
  { name: "a lock that was lost", fits: isOfLock, occurs: hasLostLock },
  {
    name: "a live query that was resumed",
    fits: isLive,
    occurs: (calls) => calls.some((call) => isResumed(call) && call.answer?.ok === true),
  },
  { name: "a live query that began again", fits: isLive, occurs: hasBegunAgain },
  {
    name: "a serialization failure (40001)",
    fits: (call) => mentions(call, /\b(SERIALIZABLE|REPEATABLE\s+READ)\b/i),
    occurs: (_calls, history) => hasCode(history, "40001"),
  },
  {
    name: "a commit that no peer confirmed (08007)",
    fits: (call) => mentions(call, /\bremote_(write|apply)\b/i),
    occurs: (_calls, history) => hasCode(history, "08007"),
  },
];

export function outcomesOf(history: readonly Call[]): Outcomes {
  return Object.fromEntries(
    outcomes.flatMap((outcome) => {
      const calls = history.filter((call) => outcome.fits(call));
      return calls.length === 0 ? [] : [[outcome.name, outcome.occurs(calls, history)]];
    }),
  );
}

export function mergeOutcomes(a: Outcomes, b: Outcomes = {}): Outcomes {
  const names = outcomes.map(({ name }) => name).filter((name) => name in a || name in b);
  return Object.fromEntries(names.map((name) => [name, a[name] === true || b[name] === true]));
}

export function neverSeen(all: Outcomes = {}): string[] {
  return Object.keys(all).filter((name) => all[name] === false);
}

/**
 * The attempts of each write whose outcome its client could not tell. One lost answer is not enough: `PatinaClient`
 * gets the next by itself, and its program learns of nothing.
 */
function unknownWrites(calls: readonly Call[]): Call[][] {
  const isUnknown = ({ answer }: Call): boolean => answer?.ok === false && answer.mayHaveRun;
  const writes = Map.groupBy(calls, ({ id, idempotencyKey }) => idempotencyKey ?? id);
  return [...writes.values()].flatMap((tries) => {
    const firstAnswered = tries.findIndex(({ answer }) => (answer?.status ?? 0) !== 0);
    const isHidden = firstAnswered > 0 && firstAnswered <= clientRetries;
    return isHidden || !tries.some(isUnknown) ? [] : [tries.filter(isUnknown)];
  });
}

function stateOf({ answer }: Call): unknown {
  return answer?.ok === true ? answer.value?.state : undefined;
}

/** A lock is lost if its holder is told so, or goes for a TTL without a renewal. */
function hasLostLock(calls: readonly Call[]): boolean {
  const ttlsMs = new Map<unknown, number>();
  const heldUntilMs = new Map<unknown, number>();
  return calls.some((call) => {
    const { answer, data, startMs } = call;
    if (answer?.ok === true && answer.value?.session !== undefined)
      ttlsMs.set(answer.value.session, 1000 * (data?.ttl ?? defaultTtlSeconds));
    const untilMs = heldUntilMs.get(data?.session);
    if (stateOf(call) === "held")
      heldUntilMs.set(data?.session, startMs + (ttlsMs.get(data?.session) ?? Infinity));
    return untilMs !== undefined && (startMs >= untilMs || stateOf(call) === "lost");
  });
}

function hasBegunAgain(calls: readonly Call[]): boolean {
  const begun = calls
    .filter((call) => !isResumed(call) && call.answer?.ok === true)
    .map(({ client, statements }) => `${client} ${statements[0]?.sql}`);
  return new Set(begun).size < begun.length;
}
