/** The messages by which nodes take turns to migrate (`core/turn`). */
import type { ActorId } from "../base/ids.ts";
import type { Writer } from "./writer.ts";
import type { Reader } from "./reader.ts";

/** An author's versions up to this one. */
export interface Head {
  readonly actor: ActorId;
  readonly version: number;
}

/** Requests a grant, changes its fence or renews its lease. */
export interface TurnAsk {
  readonly kind: "ask";
  /** Identifies the asker's process. */
  readonly id: number;
  /** Rises whenever the request changes. */
  readonly round: number;
  /** Of two askers that block each other, the one with the higher rank gives way. */
  readonly rank: number;
  /** By the asker's clock. The answer repeats it, so that the asker knows when the lease ends. */
  readonly sentMs: number;
  /** What the member's clients must leave alone. */
  readonly names: readonly string[];
  /** What the member must hold before its fence changes. */
  readonly after: readonly Head[];
  /** A digest of what the asker holds of absent authors; 0 if it has compared that already. */
  readonly digest: number;
}

/** `pending`: the member is catching up. `busy` and `yield`: it has granted the turn to a junior or a senior asker. */
const answerStates = ["granted", "pending", "busy", "yield"] as const;

export interface TurnAnswer extends Pick<TurnAsk, "id" | "round" | "sentMs"> {
  readonly kind: "answer";
  readonly state: (typeof answerStates)[number];
  /** With `granted`: what the asker must hold. */
  readonly heads: readonly Head[];
}

export interface TurnRelease extends Pick<TurnAsk, "id" | "round"> {
  readonly kind: "release";
}

/** An operator's order to the holder of the turn, whose request `id` and `round` name. Release 0.5.0 ignores it. */
export interface TurnTerminate extends Pick<TurnAsk, "id" | "round"> {
  readonly kind: "terminate";
  readonly session: number;
}

export type TurnMessage = TurnAsk | TurnAnswer | TurnRelease | TurnTerminate;

/** The order is the format: only append. */
const kinds = ["ask", "answer", "release", "terminate"] as const;
const maxItems = 65_536;
const maxNameBytes = 65_536;

export function writeTurnMessage(w: Writer, message: TurnMessage): void {
  w.u8(kinds.indexOf(message.kind));
  w.varint(message.id);
  w.varint(message.round);
  if (message.kind === "release") return;
  if (message.kind === "terminate") return w.varint(message.session);
  w.varint(message.sentMs);
  if (message.kind === "answer") {
    w.u8(answerStates.indexOf(message.state));
    writeHeads(w, message.heads);
    return;
  }
  w.varint(message.rank);
  w.varint(message.digest);
  writeHeads(w, message.after);
  w.varint(message.names.length);
  for (const name of message.names) w.string(name);
}

/** Null for a kind that is not known here. @throws WireError */
export function readTurnMessage(r: Reader): TurnMessage | null {
  const kind = kinds[r.u8()];
  if (kind === undefined) return null;
  const id = r.varint();
  const round = r.varint();
  if (kind === "release") return { kind, id, round };
  if (kind === "terminate") return { kind, id, round, session: r.varint() };
  const sentMs = r.varint();
  if (kind === "answer") {
    const state = answerStates[r.u8()];
    return state === undefined ? null : { kind, id, round, sentMs, state, heads: readHeads(r) };
  }
  const rank = r.varint();
  const digest = r.varint();
  const after = readHeads(r);
  const names = Array.from({ length: r.count(1, maxItems) }, () => r.string(maxNameBytes));
  return { kind, id, round, sentMs, rank, digest, after, names };
}

function writeHeads(w: Writer, heads: readonly Head[]): void {
  w.varint(heads.length);
  for (const { actor, version } of heads) {
    w.id(actor);
    w.varint(version);
  }
}

function readHeads(r: Reader): Head[] {
  return Array.from({ length: r.count(1, maxItems) }, () => ({
    actor: r.id() as ActorId,
    version: r.varint(),
  }));
}
