/** Sees what every node stores, sends and commits, and notes the invariants that break. */
import type { AgreementMessage, HardState } from "../../../core/agreement/messages.ts";
import type { Change, Entry, Group, Position } from "../../../core/agreement/state.ts";
import type { Rows, Table } from "./table.ts";

/** A voter's file. */
export interface File {
  readonly hardState: HardState;
  readonly position: Position;
  /** By table and name: each row in its stored form. */
  readonly rows: Readonly<Record<string, string>>;
}

/** A state that some voter has had. */
interface Version {
  readonly group: Group;
  readonly position: Position;
  readonly text: string;
  readonly parent: Version | undefined;
  readonly changes: readonly Change[];
  readonly atMs: number;
}

export interface Hold {
  readonly client: string;
  readonly token: number;
  readonly fromMs: number;
  untilMs: number;
}

/** Timers run up to a tenth fast or slow. */
export const [fastest, slowest] = [1.1, 0.9];

export const situations = [
  "a state arrives in several parts",
  "a crash falls between a write and its sync",
  "an event is handled during a sync",
  "a stored round is overwritten",
  "a leader is elected during a change of voters",
  "a leader hands over",
  "a deposed leader is asked",
  "a voter is replaced at its own address",
  "a group grows from one voter",
  "a group shrinks from five voters",
  "the wanted voters change midway",
  "a group is recovered",
  "a mirror is newer than the surviving voters",
  "a recovery meets a torn mirror",
  "the cluster is reseeded",
  "a voter leaves",
  "every host is replaced three times",
  "a lock is granted after a recovery",
  "a node without a vote forwards",
  "an outcome is unknown",
  "a session expires",
  "a lock delay refuses",
  "a holder's blocking read fails",
  "a blocking read is woken",
] as const;

export const textOf = (bytes: Uint8Array | undefined): string =>
  String.fromCharCode(...(bytes ?? []));
const order = (a: Position, b: Position): number => a.term - b.term || a.index - b.index;
const nameOf = (group: number, { term, index }: Position): string => `${group}/${term}/${index}`;
const isMost = ({ voters }: Group, has: (id: string) => boolean): boolean =>
  voters.filter(({ id }) => has(id)).length > voters.length / 2;

function includes(version: Version | undefined, earlier: Version): boolean {
  let at = version;
  while (at !== undefined && order(at.position, earlier.position) > 0) at = at.parent;
  return at === earlier;
}

export class Witness {
  /** The first invariant that broke. */
  broken: string | null = null;
  readonly seen = new Set<(typeof situations)[number]>();
  readonly holds: Hold[] = [];
  /** The first commit of each group. */
  readonly foundings: { group: number; atMs: number; keys: Entry[] }[] = [];
  /** Of committed rounds: when the leader wrote a value, and when it ended a session. */
  readonly ranAtMs = new Map<string, number>();
  /** By node: the id in its file, and the times of its ticks. */
  readonly ids: (string | undefined)[] = [];
  readonly ticksMs: number[][] = [];
  /** The replicated table, at each node and in the rest of the fleet. */
  readonly tables: Table[] = [];
  fleet: Rows = new Map();
  readonly backups: Rows[] = [];
  /** By node: how often its disk was replaced, and until when it is slow. */
  readonly replaced: number[] = [];
  readonly slowUntilMs: number[] = [];
  /** By group: the book's highest serial number in the mirrors from which it could have been recovered. */
  readonly serialsSeen = new Map<number, number>();
  /** The nodes that wait for a sync. */
  readonly writing = new Set<number>();
  /** Why the group has not shown progress after the faults; null once it has. */
  stuck: string | null = "the faults have not ended";
  readonly #versions = new Map<string, Version>();
  /** What is synced, by voter. A lost disk stays, because its last messages may still arrive. */
  readonly #disks = new Map<string, { hardState: HardState; version: Version | undefined }>();
  /** When lock delays may end at the earliest. */
  readonly #delayedUntilMs = new Map<string, number>();
  readonly #leaders = new Map<string, number>();
  /** The last committed state of each group. */
  readonly #committed = new Map<number, Version>();

  /** The newest committed group. */
  get group(): Group | undefined {
    return this.#committed.get(this.foundings.at(-1)?.group ?? 0)?.group;
  }

  /** The group that gave this index. */
  groupOf(index: number): number {
    return this.foundings.findLast(({ group }) => group <= index)?.group ?? 0;
  }

  /** Whether a majority still has its disks, also of each change of voters that may yet be committed. */
  get isViable(): boolean {
    const last = this.#committed.get(this.group?.id ?? 0);
    if (last === undefined) return false;
    return [...this.#disks.values()].every(
      ({ hardState, version = last }) =>
        hardState.group <= last.group.id &&
        (!includes(version, last) || isMost(version.group, (id) => this.ids.includes(id))),
    );
  }

  /** Whoever writes a position first is its leader, and `before` is the position that it built on. */
  wrote(
    group: Group,
    { position, rows }: File,
    before: Position,
    changes: readonly Change[],
    atMs: number,
  ): void {
    const name = nameOf(group.id, position);
    const text = Object.values(rows).sort().join();
    const parent = this.#versions.get(nameOf(group.id, before));
    const version = this.#versions.get(name) ?? { group, position, text, parent, changes, atMs };
    this.#versions.set(name, version);
    if (version.text !== text) this.broken ??= `two states have the position ${name}`;
    if (parent !== undefined && !includes(version, parent))
      this.seen.add("a stored round is overwritten");
  }

  synced(n: number, { hardState, position }: File): void {
    this.ids[n] = hardState.id;
    const version = this.#versions.get(nameOf(hardState.group, position));
    this.#disks.set(hardState.id, { hardState, version });
    this.#checkSurvival(hardState.group);
  }

  sent(message: AgreementMessage): void {
    if (message.kind === "timeoutNow") this.seen.add("a leader hands over");
    if (message.kind === "snapshot" && message.at > 0)
      this.seen.add("a state arrives in several parts");
    if (message.kind !== "voteGranted" && message.kind !== "requestVote") return;
    const hardState = this.#disks.get(message.from)?.hardState;
    const chosen = message.kind === "voteGranted" ? message.to : message.from;
    if (hardState?.term !== message.term || hardState.vote !== chosen)
      this.broken ??= `a vote of term ${message.term} counts before it is synced`;
  }

  elected(n: number, group: Group, term: number): void {
    const name = `term ${term} of group ${group.id}`;
    if (this.#leaders.has(name))
      this.broken ??= `n${this.#leaders.get(name)} and n${n} both lead ${name}`;
    this.#leaders.set(name, n);
    if (!isSettled(group)) this.seen.add("a leader is elected during a change of voters");
  }

  committed(group: number, position: Position, changes: readonly Change[], atMs: number): void {
    const version = this.#versions.get(nameOf(group, position)) as Version;
    const last = this.#committed.get(group);
    if (last === undefined) {
      this.#delayedUntilMs.clear();
      this.#checkDelays(changes, atMs);
      const keys = changes.flatMap(({ table, value }) => (table === "key" ? (value ?? []) : []));
      if (this.foundings.push({ group, atMs, keys }) > 1) this.seen.add("a group is recovered");
    } else {
      // A deposed leader may learn late that its round was committed.
      if (includes(last, version)) return;
      if (!includes(version, last))
        this.broken ??= `${nameOf(group, position)} lacks the committed ${nameOf(group, last.position)}`;
      this.#noteChange(last.group, version.group);
      this.#noteRounds(version, last);
    }
    this.#committed.set(group, version);
    this.#checkSurvival(group);
  }

  /** Even if all voters lost power now, none could be elected without the last committed round. */
  #checkSurvival(group: number): void {
    const last = this.#committed.get(group);
    if (last === undefined) return;
    const name = nameOf(group, last.position);
    const hasLeft = (id: string) => (this.#disks.get(id)?.hardState.group ?? 0) > group;
    const stateOf = (id: string): Version | undefined => {
      const version = this.#disks.get(id)?.version;
      return version?.group.id === group ? version : undefined;
    };
    if (isMost(last.group, (id) => !hasLeft(id) && !includes(stateOf(id), last)))
      this.broken ??= `a majority has not synced the committed ${name}`;
    for (const candidate of this.#disks.keys()) {
      const own = stateOf(candidate);
      if (own === undefined || includes(own, last)) continue;
      const wouldVote = (id: string) =>
        !hasLeft(id) && order((stateOf(id) ?? own).position, own.position) <= 0;
      if (isMost(own.group, wouldVote))
        this.broken ??= `${nameOf(group, own.position)} could be elected without the committed ${name}`;
    }
  }

  #noteRounds({ parent, changes, atMs }: Version, since: Version): void {
    if (parent !== since && parent !== undefined) this.#noteRounds(parent, since);
    this.#checkDelays(changes, atMs);
    for (const [i, { table, name, value }] of changes.entries()) {
      const isEnd = table === "session" && value === null;
      const what = table === "key" ? textOf(value?.value) : isEnd ? name : "";
      // The changes of a round keep their order, within one step of the simulator's clock.
      if (!this.ranAtMs.has(what)) this.ranAtMs.set(what, atMs + (i + 1) * 1e-5);
    }
  }

  #checkDelays(changes: readonly Change[], atMs: number): void {
    const isDelayed = (key: string) => atMs < (this.#delayedUntilMs.get(key) ?? 0);
    for (const { table, name, value } of changes) {
      if (table === "delay" && value !== null)
        this.#delayedUntilMs.set(name, atMs + value / fastest);
      if (table === "key" && value?.session && [name, ""].some(isDelayed))
        this.broken ??= `${name} is acquired during a lock delay`;
    }
  }

  #noteChange(before: Group, { voters, wanted, version }: Group): void {
    if (before.version === version) return;
    const sizes = `${before.voters.length} ${voters.length}`;
    if (sizes === "1 2") this.seen.add("a group grows from one voter");
    if (sizes === "5 4") this.seen.add("a group shrinks from five voters");
    if (new Set(voters.map(({ address }) => address)).size < voters.length)
      this.seen.add("a voter is replaced at its own address");
    if (!isSettled(before) && JSON.stringify(before.wanted) !== JSON.stringify(wanted))
      this.seen.add("the wanted voters change midway");
  }
}

export const isSettled = ({ voters, wanted }: Group): boolean =>
  voters.length === wanted.length && voters.every(({ id }) => wanted.some((one) => one.id === id));
