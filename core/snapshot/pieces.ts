/**
 * Compares a row as two members hold it, cell by cell, to verify a snapshot (CT10). The values themselves are compared, since a
 * member that lies could find a collision of the state hash. A row has a slot for each actor that has inserted its key. The slot's
 * sentinel records the insert or delete itself, and an origin identifies the write that a value came from.
 */
import { normalise } from "../crdt/affinity.ts";
import { joinValues, sameState } from "../crdt/custom-policy.ts";
import { compareOrigins, type Origin } from "../crdt/origin.ts";
import { wins } from "../crdt/policies.ts";
import type { Purged } from "../crdt/purged.ts";
import { counterBase, type Row, siblingsOf } from "../crdt/row.ts";
import { type ColumnSchema, idOf } from "../crdt/schema.ts";
import { slotOf, slotsOf } from "../crdt/slots.ts";
import type { TableRules } from "../crdt/table-rules.ts";
import { type Value, valuesEqual } from "../crdt/value.ts";

/** One member's table. */
export interface Side {
  readonly rules: TableRules;
  readonly purged: Purged;
  /** Whether a write must be found on the other side: every member has applied its version, or no signature proves it. */
  readonly isCompared: (origin: Origin) => boolean;
}

/** A cell, one actor's total in a counter, or a sibling (one of the concurrent values of a column with a custom merge policy). */
interface Piece {
  readonly origin: Origin;
  readonly value: Value;
  readonly isTotal: boolean;
}

/**
 * Whether `other` has each compared piece of `row`, from the same version.
 * @param mayBeOverwritten also accept a different write that would win over the piece in a merge
 */
export function isCovered(
  side: Side,
  row: Row,
  otherSide: Side,
  other: Row | undefined,
  mayBeOverwritten: boolean,
): boolean {
  return slotsOf(row).every((slot) => {
    if (side.purged.isPurgeable(slot)) return true;
    const found = other && slotOf(other, slot.inserter);
    if (mayBeOverwritten && (found?.causalLength ?? 0) > slot.causalLength) return true;
    const match = found?.causalLength === slot.causalLength ? found : undefined;
    // Signed updates alone could bring back a generation that was deleted and purged.
    if (match === undefined && slot.alive && side.purged.isSettled(slot)) return false;
    return isSlotCovered(side, slot, otherSide.rules, match, mayBeOverwritten);
  });
}

function isSlotCovered(
  { rules, isCompared }: Side,
  slot: Row,
  otherRules: TableRules,
  other: Row | undefined,
  mayBeOverwritten: boolean,
): boolean {
  const isSame = (a: Origin, b: Origin): boolean =>
    compareOrigins(a, b) === 0 &&
    // Releases that did not record a row's inserter dropped the number of a version together with its content.
    (a.version === b.version || (slot.inserter === undefined && a.version * b.version === 0));
  const { sentinel } = slot;
  if (sentinel !== null && isCompared(sentinel)) {
    const held = other?.sentinel ?? null;
    const isMoot = slot.alive && !(rules.hashesSentinels && otherRules.hashesSentinels);
    const isBeaten = mayBeOverwritten && held !== null && compareOrigins(held, sentinel) > 0;
    if (other === undefined) return false;
    if (!isMoot && !isBeaten && (held === null || !isSame(sentinel, held))) return false;
  }
  return rules.dataColumns.every((column, i) => {
    const j = otherRules.position(idOf(column));
    if (j === undefined && otherRules.gone.has(idOf(column))) return true;
    return piecesIn(rules, slot, i).every((piece) => {
      if (!isCompared(piece.origin)) return true;
      if (other === undefined || j === undefined) return false;
      // One of the two may not have heard that the column has another type.
      const [ours, theirs] = [column, otherRules.dataColumns[j] as ColumnSchema];
      const { affinity } = mayBeOverwritten ? theirs : ours;
      const value = normalise(piece.value, affinity);
      return piecesIn(otherRules, other, j).some((held) => {
        if (held.isTotal !== piece.isTotal) return false;
        if (isSame(held.origin, piece.origin))
          return valuesEqual(normalise(held.value, affinity), value);
        return mayBeOverwritten && beats(theirs, held, { ...piece, value });
      });
    });
  });
}

function piecesIn(rules: TableRules, slot: Row, i: number): Piece[] {
  const isJoined = rules.joined.includes(i);
  const tallies = isJoined ? siblingsOf(slot, i) : (slot.counters?.[i]?.tallies ?? []);
  const pieces = tallies.map(({ origin, total }) => ({ origin, value: total, isTotal: !isJoined }));
  const origin = slot.origins[i] ?? null;
  if (origin !== null && !isJoined)
    pieces.push({ origin, value: counterBase(slot, i), isTotal: false });
  return pieces;
}

function beats(column: ColumnSchema, held: Piece, piece: Piece): boolean {
  if (piece.isTotal)
    return (
      held.origin.actor === piece.origin.actor && compareOrigins(held.origin, piece.origin) > 0
    );
  if (column.customPolicy !== undefined)
    return sameState(column, joinValues(column, held.value, piece.value), held.value);
  return wins(column.policy, held.value, held.origin, piece.value, piece.origin);
}
