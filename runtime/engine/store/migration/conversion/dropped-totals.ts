/**
 * Works out which increments of a dropped counter the cluster never received. An increment travels as its actor's running total,
 * and the log keeps only the last. So an absent member cannot tell how much of its total the cluster had when a counter was
 * dropped. The node that drops the counter records that (CT31).
 */
import { hashText } from "../../../../../core/base/hash.ts";
import { encodeKeyText } from "../../../../../core/crdt/key.ts";
import { countOf } from "../../../../../core/crdt/policies.ts";
import { idOf } from "../../../../../core/crdt/schema.ts";
import { generationsOf } from "../../../../../core/crdt/slots.ts";
import { integerValue } from "../../../../../core/crdt/value.ts";
import {
  type Increments,
  type LeftOut,
  type LeftOutSource,
  generationOf,
  type NamedValues,
  notConverted,
  schemaChanged,
} from "../../../../../core/node/left-out.ts";
import type { Dropped, SchemaStep } from "../../../../../core/schema/schema-history.ts";
import { dropOf } from "../../../../../core/schema/schema-undo.ts";
import type { Engine } from "../../database/engine.ts";
import { allRows } from "../../merge/key-range.ts";
import type { TablePlan } from "../../tables/table-plan.ts";
import { type Conversion, conversionIds, readConversion } from "./conversions.ts";

/**
 * The most totals that one schema change records. Overflow policy: late increments whose totals are not recorded are listed as not
 * converted.
 */
const maxTotals = 5000;

type CounterTotals = Conversion["totals"][number];

function totalName(keyText: string, generation: string, actor: string): string {
  const { hi, lo } = hashText(JSON.stringify([keyText, generation, actor]));
  return `${(hi >>> 0).toString(36)}.${(lo >>> 0).toString(36)}`;
}

/** What other nodes have added to the counters that are about to be dropped. */
export function droppedTotals(
  engine: Engine,
  drops: readonly Omit<Dropped, "digest">[],
): CounterTotals[] {
  const found: CounterTotals[] = [];
  let room = maxTotals;
  for (const { table, columns } of drops) {
    const plan = engine.byId.get(table);
    if (plan === undefined) continue;
    for (const [at, counter] of plan.rules.dataColumns.entries()) {
      const column = idOf(counter);
      if (counter.policy !== "counter" || columns?.includes(column) === false) continue;
      const one: CounterTotals = { table, column, isComplete: true, totals: {} };
      for (const [name, total] of totalsIn(engine, plan, at)) {
        one.isComplete = room > 0;
        if (!one.isComplete) break;
        one.totals[name] = total;
        room--;
      }
      found.push(one);
    }
  }
  return found;
}

function* totalsIn(engine: Engine, plan: TablePlan, at: number): Generator<[string, string]> {
  const own = engine.actorOf(plan);
  engine.flushNow();
  for (const rows of allRows(engine, plan, true)) {
    for (const generation of rows.flatMap(generationsOf)) {
      for (const { origin, total } of generation.counters?.[at]?.tallies ?? []) {
        if (origin.actor === own) continue;
        yield [
          totalName(generation.keyText, generationOf(generation), origin.actor),
          String(countOf(total)),
        ];
      }
    }
  }
}

/**
 * Reduces the increments of dropped counters, which are given as running totals, to what the cluster lacked.
 * @param steps all changes of the schema
 */
export function withoutCounted(
  engine: Engine,
  steps: readonly SchemaStep[],
  entries: readonly LeftOut[],
): readonly LeftOut[] {
  const isTotal = ({ action, reason }: LeftOut) => action === "add" && reason === schemaChanged;
  if (!entries.some(isTotal)) return entries;
  const records = conversionIds(engine).flatMap((id) => readConversion(engine, id)?.totals ?? []);
  /** Null if that is unknown. */
  const counted = (table: string, key: string, { column, life: generation, actor }: Increments) => {
    const record = records.find((one) => one.table === table && one.column === column);
    const total = record?.totals[totalName(key, generation, actor)];
    if (total !== undefined) return BigInt(total);
    if (record?.isComplete === true) return 0n;
    const drop = dropOf(steps, table, column);
    // Without either, the cluster has never had the counter.
    if (drop === undefined) return record === undefined ? 0n : null;
    return (drop.ahead[actor] ?? drop.held[actor] ?? 0) === 0 ? 0n : null;
  };
  const added = new Map<string, NamedValues>();
  const reduced = entries.flatMap((entry): LeftOut[] => {
    const { source } = entry;
    if (!isTotal(entry) || source === undefined) return [entry];
    const key = encodeKeyText([...entry.key.values()]);
    const increments: Increments[] = [];
    for (const one of source.increments) {
      const known = counted(source.table, key, one);
      if (known === null) return [{ ...entry, reason: notConverted }];
      increments.push({ ...one, amount: String(BigInt(one.total) - known) });
    }
    const values = amountsOf(entry.values, { ...source, increments });
    added.set(rowName(entry), values);
    return values.size === 0 ? [] : [{ ...entry, values, source: { ...source, increments } }];
  });
  // Otherwise an insert of the row and the entry of its increments would each add them.
  return reduced.map((entry) => {
    const amounts = entry.action === "write" ? added.get(rowName(entry)) : undefined;
    if (amounts === undefined || entry.row === null) return entry;
    const row = new Map(entry.row);
    for (const [name, amount] of amounts) {
      const shown = BigInt(countOf(row.get(name) ?? null));
      if (row.has(name)) row.set(name, integerValue(shown - BigInt(countOf(amount))));
    }
    return { ...entry, row };
  });
}

function rowName({ source, key }: LeftOut): string {
  return `${source?.table} ${encodeKeyText([...key.values()])}`;
}

/** The sum of the increments for each of the listed columns, unless it is 0. */
function amountsOf(listed: NamedValues, { columns, increments }: LeftOutSource): NamedValues {
  const values: NamedValues = new Map();
  for (const [name, id] of columns.filter(([one]) => listed.has(one))) {
    const sum = increments
      .filter(({ column }) => column === id)
      .reduce((all, { amount }) => all + BigInt(amount), 0n);
    if (sum !== 0n) values.set(name, integerValue(sum));
  }
  return values;
}
