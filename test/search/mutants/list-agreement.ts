/** Faults in agreement. They name no tests, because the simulator must catch each. */
import type { Mutant } from "./mutant.ts";

const within = (name: string) => ({
  file: `core/agreement/${name}.ts`,
  sim: [{ scenario: "agreement", seeds: 1000 }],
  tests: [],
});

export const agreementMutants: readonly Mutant[] = [
  {
    name: "agreement-unsynced-vote",
    find: 'this.#storage.afterSyncInTerm(() => this.#storage.send(candidate, { kind: "voteGranted" }));',
    replace: 'this.#storage.send(candidate, { kind: "voteGranted" });',
    fault: "a vote is sent before it is synced",
    ...within("voter"),
  },
  {
    name: "agreement-fence-ignored",
    find: 'this.#storage.setHardState({ group: command.group, term: 0, vote: "" });',
    replace: "",
    fault: "an old group goes on beside its recovery",
    ...within("agreement"),
  },
  {
    name: "agreement-vote-for-lower-position",
    find: "if (comparePositions(message.position, storage.position) < 0) return;",
    replace: "",
    fault: "a candidate that lacks committed rounds gets votes",
    ...within("voter"),
  },
  {
    name: "agreement-without-no-op",
    find: "if (comparePositions(position, base) > 0)",
    replace: "if (round.changes.length > 0)",
    fault: "a new leader commits its state under the position of an earlier term",
    ...within("leader"),
  },
  {
    name: "agreement-read-without-round",
    find: "one.isCurrent && one.round === this.#rounds",
    replace: "one.isCurrent",
    fault: "a deposed leader answers reads",
    ...within("leader"),
  },
  {
    name: "agreement-difference-on-wrong-base",
    find: "comparePositions(entry.base, base) === 0);\n    return at < 0 ? null : this.#recent.slice(at);",
    replace:
      "entry.base.index === base.index);\nreturn at < 0 ? null : this.#recent.slice(at).map((entry, i) => (i === 0 ? { ...entry, base } : entry));",
    fault: "a difference is applied to a state with the same index from another term",
    ...within("storage"),
  },
  {
    name: "agreement-empty-voter-votes",
    find: "if (message.to !== storage.hardState.id ||",
    replace:
      "if (!storage.hasFile) Object.assign(storage.hardState, { id: message.to });\nif (message.to !== storage.hardState.id ||",
    fault: "a node that lost its file answers as the voter that it was",
    ...within("voter"),
  },
  {
    name: "agreement-two-changes-at-once",
    find: "if (voters !== null) executor.setVoters(voters);",
    replace:
      "if (voters !== null) executor.setVoters(voters);\nconst more = this.#nextVoters();\nif (more !== null) executor.setVoters(more);",
    fault: "one round changes two voters",
    ...within("leader"),
  },
  {
    name: "agreement-timers-kept",
    find: "else this.#endsAtMs[table].set(name, this.#context.nowMs + ms);",
    replace: `else {
const kept = ((this.#context as any).timers ??= new Map());
if (this.#endsAtMs[table].has(name) || table === "delay" || !kept.has(name)) kept.set(name, this.#context.nowMs + ms);
this.#endsAtMs[table].set(name, kept.get(name));
}`,
    fault: "a node that leads again goes on with the timers of its earlier term",
    ...within("executor"),
  },
  {
    name: "agreement-expiry-at-one-ttl",
    find: "2 * (value?.ttlMs ?? 0)",
    replace: "(value?.ttlMs ?? 0)",
    fault: "a session ends while its holder relies on it",
    ...within("executor"),
  },
  {
    name: "agreement-two-votes",
    find: 'if (this.#storage.hardState.vote !== "") return;',
    replace: "",
    fault: "a voter votes twice in a term",
    ...within("voter"),
  },
  {
    name: "agreement-vote-by-index",
    find: "comparePositions(message.position, storage.position) < 0",
    replace: "message.position.index < storage.position.index",
    fault: "a long state of an old term wins an election",
    ...within("voter"),
  },
  {
    name: "agreement-lower-term-accepted",
    find: 'if (order < 0) return storage.send(sender, { kind: "stale" });',
    replace: "",
    fault: "messages of earlier terms count",
    ...within("voter"),
  },
  {
    name: "agreement-half-is-majority",
    find: ".length > voters.length",
    replace: ".length >= voters.length",
    fault: "half of an even number of voters decides",
    ...within("state"),
  },
  {
    name: "agreement-unsynced-ack",
    find: "position: this.#storage.syncedPosition,",
    replace: "position: this.#storage.position,",
    fault: "the answer to a heartbeat names a position that is not synced",
    ...within("follower"),
  },
  {
    name: "agreement-unsynced-leader",
    find: "this.#rounds, isSynced)",
    replace: "this.#rounds)",
    fault: "a leader counts itself before it has synced",
    ...within("leader"),
  },
  {
    name: "agreement-part-out-of-place",
    find: " || at !== snapshot.rows.length",
    replace: "",
    fault: "a repeated part of a state is added again",
    ...within("follower"),
  },
  {
    name: "agreement-open-write-repeated",
    find: "isRepeatable(request.command) ? notLeader : unknown",
    replace: "notLeader",
    fault: "a write of a deposed leader's open round runs twice",
    ...within("leader"),
  },
  {
    name: "agreement-unknown-called-failed",
    find: 'isRepeatable(command) ? "unavailable" : "unknown"',
    replace: '"unavailable"',
    fault: "a write that may have run is said to have failed",
    ...within("forwarder"),
  },
  {
    name: "agreement-blocking-read-never-fails",
    find: "if (nowMs >= deadlineMs)",
    replace: "if (nowMs >= deadlineMs && !isBlocking(command))",
    fault: "a holder that is cut off does not learn of it",
    ...within("forwarder"),
  },
  {
    name: "agreement-no-lock-delay",
    find: "tables.delay.has(key)",
    replace: "false",
    fault: "a lock is granted before its last holder can know of the loss",
    ...within("operations"),
  },
  {
    name: "agreement-no-delay-after-recovery",
    find: "tables.delay.has(allKeys)",
    replace: "false",
    fault: "a recovered group grants a lock that is still held",
    ...within("operations"),
  },
  {
    name: "agreement-token-from-count",
    find: "token: index }",
    replace: "token: after.lockIndex + 1 }",
    fault: "tokens begin anew when a key is deleted",
    ...within("operations"),
  },
  {
    name: "agreement-conflict-not-undone",
    find: ' || result?.is === "conflict"',
    replace: "",
    fault: "a transaction with a conflict keeps its other writes",
    ...within("executor"),
  },
  {
    name: "agreement-deletion-keeps-index",
    find: "if (at > index && key.startsWith(read.key)) index = at;",
    replace: ";",
    fault: "a deletion does not wake the readers of a list",
    ...within("executor"),
  },
  {
    name: "agreement-inherited-sessions-last",
    find: "startTimers(changes)",
    replace: "startTimers(round.changes)",
    fault: "sessions from earlier terms never expire",
    ...within("leader"),
  },
  {
    name: "agreement-no-hand-over",
    find: "this.#open === null && this.#isLeaving",
    replace: "false",
    fault: "a leader that is to be removed stops serving, and stays",
    ...within("leader"),
  },
  {
    name: "agreement-mirror-not-repaired",
    find: 'this.#stale.set(key, "table");',
    replace: ";",
    fault: "a write that bypassed the voters stays in the mirror",
    ...within("mirror"),
  },
];
