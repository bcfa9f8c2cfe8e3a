/**
 * The messages of the migration lock, which lets one node at a time change the schema (`core/migration-lock`). A node asks every
 * member for a lease (`ask`, `answer`), and then gives it back (`release`). `inquiry` and `outcome` settle whether a holder has
 * committed. `offer` and `receipt` change the set of voting members, as in Raft's joint consensus.
 */
import type { ActorId, Address } from "../base/ids.ts";
import type { Writer } from "./writer.ts";
import type { Reader } from "./reader.ts";
import { WireError } from "./wire-error.ts";

/** One entry of a version vector: an actor's versions up to this one. */
export interface Head {
  readonly actor: ActorId;
  readonly version: number;
}

/** A configuration: the voting members, of which a migration needs a majority. Each is a hash of its identity, in ascending order. */
export interface Roll {
  readonly term: number;
  readonly electors: readonly number[];
}

export interface Rolls {
  readonly inForce: Roll;
  /** The later rolls that have been proposed, in order. Any of them may be in force elsewhere. */
  readonly pending: readonly Roll[];
}

/** Asks a member to grant the lock, to change the grant's fence (see `names`), or to renew its lease. */
export interface MigrationAsk {
  readonly kind: "ask";
  /** Identifies the asker's process. */
  readonly id: number;
  /** Rises whenever the request changes. */
  readonly round: number;
  /** Of two askers that block each other, the one with the higher rank gives way. */
  readonly rank: number;
  /** By the asker's clock. The answer repeats it, so that the asker knows when the lease ends. */
  readonly sentMs: number;
  /** The fence: the names of the objects that the member's clients must leave alone. */
  readonly names: readonly string[];
  /** The versions that the member must hold before its fence changes. */
  readonly after: readonly Head[];
  /** A digest of the asker's versions of absent actors, so that the member can tell if it has more; 0 if already compared. */
  readonly digest: number;
  /** Whether the asker will commit a migration as soon as this is granted. */
  readonly commits: boolean;
  /** A digest of the rolls that the asker knows. */
  readonly rollsDigest: number;
}

/** `pending`: the member is catching up. It has granted the lock to an asker of higher (`busy`) or lower (`yield`) rank. */
const answerStates = ["granted", "pending", "busy", "yield"] as const;

export interface MigrationAnswer extends Pick<MigrationAsk, "id" | "round" | "sentMs"> {
  readonly kind: "answer";
  readonly state: (typeof answerStates)[number];
  /** With `granted`: the versions that the asker must hold. */
  readonly heads: readonly Head[];
  /** With `granted`: earlier holders that announced a commit, and may or may not have made it. The asker must find out. */
  readonly doubts: readonly Address[];
  /** With `granted`: the member's rolls, unless the asker has the same. */
  readonly rolls: Rolls | null;
}

export interface MigrationRelease extends Pick<MigrationAsk, "id" | "round"> {
  readonly kind: "release";
}

/** An operator's order to the holder of the migration lock, whose request `id` and `round` name. */
export interface MigrationTerminate extends Pick<MigrationAsk, "id" | "round"> {
  readonly kind: "terminate";
  readonly session: number;
}

/** Asks what became of the commit that this request announced. */
export interface MigrationInquiry extends Pick<MigrationAsk, "id" | "round"> {
  readonly kind: "inquiry";
}

/** The commit is over. Whoever holds these versions has the migration, if there is one. */
export interface MigrationOutcome extends Pick<MigrationAsk, "id" | "round"> {
  readonly kind: "outcome";
  readonly heads: readonly Head[];
}

/** Asks a member to store these rolls. */
export interface RollOffer extends Pick<MigrationAsk, "id" | "round"> {
  readonly kind: "offer";
  readonly rolls: Rolls;
  /** The migrations that the new electors must hold. */
  readonly after: readonly Head[];
}

/** The member has stored the offer's rolls. */
export interface RollReceipt extends Pick<MigrationAsk, "id" | "round"> {
  readonly kind: "receipt";
  /** The member's own rolls, if it knows more than the offer. */
  readonly rolls: Rolls | null;
  /** Whether it holds `after`, and knows the outcome of every commit that was announced to it. */
  readonly isCurrent: boolean;
  /** The latest migrations that it holds. */
  readonly migrations: readonly Head[];
}

export type MigrationMessage =
  | RollOffer
  | RollReceipt
  | MigrationAsk
  | MigrationAnswer
  | MigrationRelease
  | MigrationTerminate
  | MigrationInquiry
  | MigrationOutcome;

/** A kind is sent as its index in this list, so only append. */
const kinds = [
  "ask",
  "answer",
  "release",
  "terminate",
  "inquiry",
  "outcome",
  "offer",
  "receipt",
] as const;
const maxItems = 65_536;
const maxNameBytes = 65_536;
/** Leaves room for the next term in a varint. */
const maxTerm = 2 ** 48;

export function writeMigrationMessage(w: Writer, message: MigrationMessage): void {
  w.u8(kinds.indexOf(message.kind));
  w.varint(message.id);
  w.varint(message.round);
  if (message.kind === "release" || message.kind === "inquiry") return;
  if (message.kind === "outcome") return writeHeads(w, message.heads);
  if (message.kind === "terminate") return w.varint(message.session);
  if (message.kind === "offer") {
    writeRolls(w, message.rolls);
    return writeHeads(w, message.after);
  }
  if (message.kind === "receipt") {
    writeRolls(w, message.rolls);
    w.u8(Number(message.isCurrent));
    return writeHeads(w, message.migrations);
  }
  w.varint(message.sentMs);
  if (message.kind === "answer") {
    w.u8(answerStates.indexOf(message.state));
    writeHeads(w, message.heads);
    writeNames(w, message.doubts);
    writeRolls(w, message.rolls);
    return;
  }
  w.varint(message.rank);
  w.varint(message.digest);
  writeHeads(w, message.after);
  writeNames(w, message.names);
  w.u8(Number(message.commits));
  w.u32(message.rollsDigest);
}

/** Null for a kind that is not known here. @throws WireError */
export function readMigrationMessage(r: Reader): MigrationMessage | null {
  const kind = kinds[r.u8()];
  if (kind === undefined) return null;
  const id = r.varint();
  const round = r.varint();
  if (kind === "release" || kind === "inquiry") return { kind, id, round };
  if (kind === "outcome") return { kind, id, round, heads: readHeads(r) };
  if (kind === "terminate") return { kind, id, round, session: r.varint() };
  if (kind === "offer") {
    const rolls = readRolls(r);
    return rolls && { kind, id, round, rolls, after: readHeads(r) };
  }
  if (kind === "receipt") {
    const rolls = readRolls(r);
    return { kind, id, round, rolls, isCurrent: r.u8() === 1, migrations: readHeads(r) };
  }
  const sentMs = r.varint();
  if (kind === "answer") {
    const state = answerStates[r.u8()];
    if (state === undefined) return null;
    const heads = readHeads(r);
    const doubts = readNames(r) as Address[];
    const rolls = readRolls(r);
    return { kind, id, round, sentMs, state, heads, doubts, rolls };
  }
  const rank = r.varint();
  const digest = r.varint();
  const after = readHeads(r);
  const names = readNames(r);
  const commits = r.u8() === 1;
  const rollsDigest = r.u32();
  return { kind, id, round, sentMs, rank, digest, after, names, commits, rollsDigest };
}

function writeRolls(w: Writer, rolls: Rolls | null): void {
  const all = rolls === null ? [] : [rolls.inForce, ...rolls.pending];
  w.list(all, ({ term, electors }) => {
    w.varint(term);
    w.list(electors, (elector) => w.u32(elector));
  });
}

function readRolls(r: Reader): Rolls | null {
  const [inForce, ...pending] = r.list(2, maxItems, () => {
    const term = r.varint();
    if (term > maxTerm) throw new WireError("the term of a roll is too large");
    return { term, electors: r.list(4, maxItems, () => r.u32()) };
  });
  return inForce === undefined ? null : { inForce, pending };
}

export function writeNames(w: Writer, names: readonly string[]): void {
  w.list(names, (name) => w.string(name));
}

export function readNames(r: Reader): string[] {
  return r.list(1, maxItems, () => r.string(maxNameBytes));
}

export function writeHeads(w: Writer, heads: readonly Head[]): void {
  w.list(heads, ({ actor, version }) => {
    w.id(actor);
    w.varint(version);
  });
}

export function readHeads(r: Reader): Head[] {
  return r.list(1, maxItems, () => ({
    actor: r.id() as ActorId,
    version: r.varint(),
  }));
}
