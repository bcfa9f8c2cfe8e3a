/**
 * Implements `nextval`, `setval` and the other SQL functions on sequences. The next value is the least number of the sequence that
 * this node owns (`number-pool.ts`), at or above both its own position and the cluster's *floor*, which `setval` sets.
 *
 * A floor is a row of the cluster's schema table. Its `name` is NULL, so no release mistakes it for a schema object.
 */
import type { Op } from "../../../../core/node/store.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { schemaTable } from "../../../../core/schema/schema-rows.ts";
import { type Sequence, type SequenceMap, sequencesOf } from "../../../../core/schema/sequences.ts";
import type { Db, StatementCache } from "../../../base/sqlite/db.ts";
import { storedSchema } from "../file/stored-statements.ts";
import type { KeyRuns } from "../tables/key-runs.ts";
import type { NumberPool } from "./number-pool.ts";
import { type Position, Positions, positionTableSql } from "./positions.ts";
import { keyQuery, takenKeys } from "./taken-keys.ts";
import {
  type CurrentValues,
  currentValueFunctions,
  sequenceError,
  type TakenValues,
} from "../../../base/sqlite/current-values.ts";
import { type Interval, IntervalSet } from "../../../../core/base/interval-set.ts";

/** A sequence during one statement. `stored` is its state at the start, and `taken` has the numbers already in use as keys. */
interface Open {
  readonly name: string;
  readonly sequence: Sequence;
  position: Position;
  floor: number;
  readonly stored: { readonly era: number; readonly floor: number };
  readonly taken: ReadonlySet<number> | undefined;
}

const floorKey = { kind: "sequence", owner: "" };
/** A crash skips a thousandth of a sequence's values, and at most this many. */
const maxAhead = 256;

/** @param stored what the cluster's schema has for the sequence, if anything */
const floorFrom = ({ start, minvalue }: Sequence, stored: unknown): number =>
  Number.isInteger(stored) ? Math.max(stored as number, minvalue, 1) : start;

export class Sequences {
  readonly positions: Positions;
  declared: SequenceMap = new Map();
  readonly #db: Db;
  readonly #statements: StatementCache;
  readonly #pool: NumberPool;
  readonly #keys: Pick<KeyRuns, "tape">;
  readonly #keyQueries = new Map<Sequence, string | null>();
  readonly #open = new Map<string, Open>();
  /** The sequences that the statement names. The caller's rights were checked for these. */
  #called: readonly string[] | undefined;
  readonly #taken: TakenValues = {};

  constructor(db: Db, statements: StatementCache, pool: NumberPool, keys: Pick<KeyRuns, "tape">) {
    this.#db = db;
    this.#statements = statements;
    this.#pool = pool;
    this.#keys = keys;
    this.positions = new Positions(statements);
    const define = (name: string, run: (...args: unknown[]) => number | bigint | null) =>
      db.function(name, { varargs: true, directOnly: true }, (...args) => {
        const value = run(...args);
        return value === null ? null : BigInt(value);
      });
    db.function("patina_next_value", (name: unknown) =>
      BigInt(this.#next(this.#open.get(name as string) as Open)),
    );
    define("nextval", (name) => (name === null ? null : this.#next(this.#named(name))));
    for (const [name, run] of currentValueFunctions(this.#taken)) define(name, run);
    define("setval", (name, value, isUsed = 1) => {
      if ([name, value, isUsed].includes(null)) return null;
      const open = this.#named(name);
      this.#set(open, floorFor(open.sequence, value, isUsed));
      if (isUsed !== 0) (this.#taken.ofStatement ??= new Map()).set(open.name, value as number);
      return value as number;
    });
    define("raiseval", (name, value, isUsed = 1) => {
      if (value === null) return null;
      const open = this.#named(name);
      open.floor = Math.max(open.floor, floorFor(open.sequence, value, isUsed));
      return value as number;
    });
    define("restartval", (name) => {
      const open = this.#named(name);
      this.#set(open, open.sequence.start);
      return open.floor;
    });
  }

  /** Call after a schema change. */
  adopt(): void {
    this.declared = sequencesOf(storedSchema(this.#db));
    this.#keyQueries.clear();
  }

  /** Call once the schema, or a floor from another node, has been applied. */
  follow(): void {
    if (this.declared.size === 0) return;
    this.#db.exec(positionTableSql);
    this.#pool.want();
  }

  /** The range of numbers that still lies ahead of each sequence, by the sequence's name. A running statement must not call it. */
  windows(): Map<string, Interval> {
    if (this.declared.size === 0) return new Map();
    const sql = `SELECT id, place FROM ${schemaTable} WHERE kind = @kind AND owner = @owner`;
    const floors = new Map(this.#statements.get(sql).raw().all(floorKey) as [string, unknown][]);
    const positionOf = this.positions.reader();
    return new Map(
      this.declared.values().map((sequence) => {
        const floor = floorFrom(sequence, floors.get(sequence.id));
        return [sequence.name, [Math.max(floor, positionOf(sequence.id).next), sequence.maxvalue]];
      }),
    );
  }

  beginTransaction(): void {
    this.positions.keep();
    this.#taken.ofTransaction = undefined;
  }

  /** Resets the state of the last statement. @param called the sequences that the new one names (`sequencesCalled`) */
  beginStatement(called?: readonly string[]): void {
    if (this.#open.size > 0) this.#open.clear();
    this.#called = called;
    this.#taken.ofStatement = undefined;
  }

  /** Loads a sequence before a statement that may use it, as SQL functions cannot query. @param count how many values it may take */
  open(name: string, count: number): void {
    const sequence = this.declared.get(name);
    if (sequence === undefined || this.#open.has(name)) return;
    const [position, floor] = [this.positions.current(sequence.id), this.#floorOf(sequence)];
    if (!this.#keyQueries.has(sequence))
      this.#keyQueries.set(sequence, keyQuery(this.#db, sequence));
    const [sql, from] = [this.#keyQueries.get(sequence), Math.max(floor, position.next)];
    const wanted = count * sequence.increment;
    const taken = sql
      ? takenKeys(this.#statements.pluck(sql), this.#mayOwn(from, sequence.maxvalue), from, wanted)
      : undefined;
    const stored = { era: position.era, floor };
    const open = { name, sequence, position, floor, stored, taken: taken?.keys };
    if (taken !== undefined && taken.from > from) this.#advance(open, taken.from);
    this.#open.set(name, open);
  }

  /** Stores what a successful statement has set. @param write runs an operation on a replicated table */
  endStatement(returnsRows: boolean, write: (op: Op) => void): CurrentValues | undefined {
    const values = this.#taken.ofStatement;
    if (returnsRows || this.#keys.tape !== null) this.positions.keep();
    if (values)
      this.#taken.ofTransaction = new Map([...(this.#taken.ofTransaction ?? []), ...values]);
    for (const { sequence, position, floor, stored } of Array.from(this.#open.values())) {
      if (position.era !== stored.era) this.positions.makeCurrent(position);
      if (floor === stored.floor) continue;
      write(["upsert", schemaTable, { ...floorKey, id: sequence.id, place: floor }]);
      this.#pool.want();
    }
    return values;
  }

  /** The numbers that this node owns, plus the unclaimed ones, which a node without peers may claim while a statement runs. */
  #mayOwn(from: number, max: number): Interval[] {
    if (from > max) return [];
    const { granted, used, spare } = this.#pool.ranges;
    const owned = [used, spare].flatMap((set) => set.within(from, max));
    return IntervalSet.of([...owned, ...granted.gaps(from, max)]).ranges();
  }

  #floorOf(sequence: Sequence): number {
    const sql = `SELECT place FROM ${schemaTable} WHERE kind = @kind AND owner = @owner AND id = @id`;
    return floorFrom(sequence, this.#statements.pluck(sql).get({ ...floorKey, id: sequence.id }));
  }

  #named(name: unknown): Open {
    const folded = foldCase(String(name));
    if (!this.#called?.includes(folded))
      throw sequenceError("0A000", "the name of a sequence must be a string constant");
    const open = this.#open.get(folded);
    if (open === undefined) throw sequenceError("42P01", `no such sequence: ${String(name)}`);
    return open;
  }

  #next(open: Open): number {
    const value = this.#taped(`\0${open.name}`, () => this.#generate(open));
    this.#advance(open, value + open.sequence.increment);
    (this.#taken.ofStatement ??= new Map()).set(open.name, value).set("", open.name);
    return value;
  }

  #generate({ sequence, position, floor, taken }: Open): number {
    const { name, start, increment, maxvalue } = sequence;
    const least = Math.max(floor, position.next);
    for (let from = least + ((((start - least) % increment) + increment) % increment); ; ) {
      if (from > maxvalue) {
        const why = `nextval: reached maximum value of sequence "${name}" (${maxvalue})`;
        throw sequenceError("2200H", why);
      }
      try {
        const value = this.#pool.next(from, maxvalue, increment);
        if (taken?.has(value) !== true) return value;
        from = value + increment;
      } catch (error) {
        // The transaction runs again when the pool has more. A large one would never end if each attempt used it up.
        this.positions.takeBack();
        throw error;
      }
    }
  }

  #set(open: Open, floor: number): void {
    const { id, era, next } = open.position;
    const chosen = this.#taped("\0", () => (floor < next ? this.positions.newEra() : era));
    open.position = this.positions.of(id, chosen);
    open.floor = floor;
  }

  #advance({ position, sequence }: Open, next: number): void {
    const ahead = Math.min(maxAhead * sequence.increment, Math.floor(sequence.maxvalue / 1000));
    this.positions.advance(position, next, ahead);
  }

  /** Generates a value, or repeats the recorded one if the statement is being run again (`KeyTape`). */
  #taped(track: string, generate: () => number): number {
    return this.#keys.tape?.next(track, generate) ?? generate();
  }
}

function floorFor(sequence: Sequence, value: unknown, isUsed: unknown): number {
  const { name, minvalue, maxvalue, increment } = sequence;
  if (
    typeof value === "number" &&
    Number.isInteger(value) &&
    value >= minvalue &&
    value <= maxvalue
  )
    return Math.max(1, isUsed === 0 ? value : value + increment);
  const bounds = `sequence "${name}" (${minvalue}..${maxvalue})`;
  throw sequenceError("22003", `setval: value ${String(value)} is out of bounds for ${bounds}`);
}
