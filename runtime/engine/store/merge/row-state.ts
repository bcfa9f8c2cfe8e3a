/** Reports on one row, for diagnosis: its values, which versions wrote it, and which writes to it are not applied. */
import { hash } from "node:crypto";
import type { ActorId } from "../../../../core/base/ids.ts";
import { isPolicyFault } from "../../../../core/crdt/custom-policy.ts";
import { encodeKeyText, normaliseKey } from "../../../../core/crdt/key.ts";
import type { Row } from "../../../../core/crdt/row.ts";
import { slotsOf } from "../../../../core/crdt/slots.ts";
import type { Value } from "../../../../core/crdt/value.ts";
import type { Chunk, WaitingWrites } from "../../../../core/node/store.ts";
import { heldFor } from "../../../../core/schema/canary.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { quoteText } from "../../../../core/sql/quoting.ts";
import { outlineChanges } from "../../../../core/wire/changes.ts";
import { WireError } from "../../../../core/wire/wire-error.ts";
import { literalText } from "../../../client/wire/row-writer.ts";
import type { Engine } from "../database/engine.ts";
import { behindFailure, failedPrefix, versionKey } from "../database/isolation.ts";
import { leftOutOfTable, valuesIn } from "../database/left-out-table.ts";
import { listSegments, readSegment } from "../database/stage-table.ts";
import { isRefused } from "../tables/reasons.ts";
import type { TablePlan } from "../tables/table-plan.ts";
import { quarantinedChunks } from "./quarantine.ts";
import { rowWithKey } from "./row-origins.ts";

export interface VersionName {
  readonly actor: string;
  readonly version: number;
}

/** A version that writes the row, and is not applied. */
export interface UnappliedWrite extends VersionName {
  /** `absent`: the store has nothing of it. `partial`: some chunks. `staged`: it waits for an earlier write. */
  readonly place: "absent" | "partial" | "staged" | "schema" | "policy" | "canary" | "failed";
  /** What it waits for. This may name any table. */
  readonly detail: string;
}

export interface ShownValue {
  readonly column: string;
  /** An SQL literal, cut short. */
  readonly text: string;
  readonly digest: string;
}

export interface StoredRowState {
  readonly state: "present" | "missing" | "deleted" | "aside" | "no table";
  /** The values of the columns outside the key, if the row is present. */
  readonly values: readonly ShownValue[];
  /** Why it stands aside. */
  readonly aside: "unique" | "refused" | null;
  /** The versions that wrote its current state, tombstones included, with their timestamps in ms since 1970. */
  readonly origins: readonly (VersionName & { readonly ms: number })[];
  readonly unapplied: readonly UnappliedWrite[];
  readonly leftOut: readonly { readonly id: number; readonly reason: string }[];
  /** False if too much is waiting to search it all for the key. */
  readonly isSearched: boolean;
}

/** The search is limited because writes wait while it runs. */
const maxSearchedBytes = 8 * 2 ** 20;
const maxLeftOutSearched = 20_000;
const maxListed = 100;
const maxShownLength = 60;

export function shownValue(column: string, value: Value): ShownValue {
  const isBytes = value instanceof Uint8Array;
  const start = isBytes || typeof value === "string" ? value.slice(0, maxShownLength) : value;
  const literal = typeof start === "string" ? quoteText(start.toWellFormed()) : literalText(start);
  const isCut = literal.length > maxShownLength;
  const text = isCut ? `${literal.slice(0, maxShownLength - 1).toWellFormed()}…` : literal;
  const whole = isBytes || typeof value === "string" ? value : literal;
  return { column, text, digest: text + (isCut ? hash("sha256", whole, "base64") : "") };
}

/**
 * @param versions the versions that are known to write the row
 * @param waiting what the staged versions wait for
 */
export function rowState(
  engine: Engine,
  table: string,
  key: readonly Value[],
  versions: readonly VersionName[],
  waiting: readonly WaitingWrites[],
): StoredRowState {
  const plan = engine.plans
    .values()
    .find(({ schema }) => foldCase(schema.name) === foldCase(table));
  const isKey = plan === undefined ? () => false : keyTest(plan, key);
  const search = new WriteSearch(plan?.id, isKey, versions);
  for (const { actor, version, why, chunks } of quarantinedChunks(engine))
    search.look({ actor, version, ...placeOf(why) }, chunks);
  const waitsFor = new Map(waiting.map(({ actor, what }) => [actor, what]));
  // The list is a running statement, and the search runs others.
  const segments = Array.from(listSegments(engine.statements));
  for (const { actor, from, to } of segments)
    search.lookInStage(engine, { actor, from, to }, waitsFor.get(actor) ?? "an earlier write");
  for (const { actor, version } of versions) {
    const log = engine.actors.find(actor as ActorId);
    if (log?.held.has(version) === true) continue;
    const place = log?.partials.has(version) === true ? "partial" : "absent";
    search.add({ actor, version, place, detail: "" });
  }
  const entries = leftOutOfTable(engine.statements, plan?.schema.name ?? table, maxLeftOutSearched);
  return {
    ...(plan === undefined ? { ...noRow, state: "no table" } : shownRow(engine, plan, key)),
    unapplied: search.found,
    leftOut: entries
      .filter((entry) => isKey(keyIn(entry.key, plan)))
      .slice(0, maxListed)
      .map(({ id, reason }) => ({ id, reason })),
    isSearched: search.isComplete && entries.length < maxLeftOutSearched,
  };
}

type Shown = Pick<StoredRowState, "state" | "values" | "aside" | "origins">;

const noRow: Shown = { state: "missing", values: [], aside: null, origins: [] };

function shownRow(engine: Engine, plan: TablePlan, key: readonly Value[]): Shown {
  const row = rowWithKey(engine, plan, key);
  if (row === null) return noRow;
  const origins = originsOf(row);
  if (!row.alive) return { ...noRow, state: "deleted", origins };
  const rows = engine.rows(plan);
  const [stored] = rows.read([row.key]);
  if (stored?.aside === true && rows.aside !== null) {
    const isRejected = isRefused(engine.statements, plan, rows.aside.name, plan.keyToSql(row.key));
    return { state: "aside", values: [], aside: isRejected ? "refused" : "unique", origins };
  }
  const values = plan.rules.dataColumns.map(({ name }, i) =>
    shownValue(name, stored?.values[i] ?? null),
  );
  return { state: "present", values, aside: null, origins };
}

function originsOf(row: Row): Shown["origins"] {
  const all = slotsOf(row).flatMap(({ sentinel, origins, counters }) => [
    sentinel,
    ...origins,
    ...(counters ?? []).flatMap((counter) => counter?.tallies.map(({ origin }) => origin) ?? []),
  ]);
  const distinct = new Map(all.flatMap((one) => (one ? [[versionKey(one), one] as const] : [])));
  return Array.from(distinct.values(), ({ actor, version, hlc }) => ({
    actor,
    version,
    ms: hlc.ms,
  }));
}

function keyTest(plan: TablePlan, key: readonly Value[]): (other: readonly Value[]) => boolean {
  const { keyAffinities } = plan;
  const textOf = (values: readonly Value[]): string | null =>
    values.length !== keyAffinities.length || values.includes(null)
      ? null
      : encodeKeyText(keyAffinities.map((type, i) => normaliseKey(values[i] as Value, type)));
  const text = textOf(key);
  return (other) => text !== null && textOf(other) === text;
}

/** Parses the key of a left-out write. Columns are matched by name, or by position if they have been renamed since. */
function keyIn(json: string, plan: TablePlan | undefined): Value[] {
  const named = valuesIn(json);
  const inOrder = [...named.values()];
  return plan?.rules.keyColumns.map(({ name }, i) => named.get(name) ?? inOrder[i] ?? null) ?? [];
}

function placeOf(why: string): Pick<UnappliedWrite, "place" | "detail"> {
  const canary = heldFor(why);
  if (canary !== null) return { place: "canary", detail: canary };
  if (why.startsWith(failedPrefix) || why === behindFailure)
    return { place: "failed", detail: why };
  return { place: isPolicyFault(why) ? "policy" : "schema", detail: why };
}

/** Finds the waiting versions that write a row. Their contents are read only up to a limit. */
class WriteSearch {
  readonly #table: string | undefined;
  readonly #isKey: (key: readonly Value[]) => boolean;
  readonly #known: readonly VersionName[];
  readonly #knownKeys: ReadonlySet<string>;
  readonly #found = new Map<string, UnappliedWrite>();
  #bytes = 0;
  /** The last version of the segment that was looked at last, and that segment's position in it. */
  #lastStaged = "";
  #index = 0;

  /** @param table the id that versions use; undefined if the store lacks the table */
  constructor(
    table: string | undefined,
    isKey: (key: readonly Value[]) => boolean,
    known: readonly VersionName[],
  ) {
    this.#table = table;
    this.#isKey = isKey;
    this.#known = known;
    this.#knownKeys = new Set(known.map(nameOf));
  }

  get found(): UnappliedWrite[] {
    return [...this.#found.values()];
  }

  get isComplete(): boolean {
    return this.#bytes < maxSearchedBytes;
  }

  get #reads(): boolean {
    return this.#table !== undefined && this.isComplete && this.#found.size < maxListed;
  }

  /** The first place that is given for a version counts. */
  add(write: UnappliedWrite): void {
    if (!this.#found.has(nameOf(write))) this.#found.set(nameOf(write), write);
  }

  look(write: UnappliedWrite, chunks: () => Iterable<Chunk>): void {
    if (this.#knownKeys.has(nameOf(write))) return this.add(write);
    for (const chunk of this.#reads ? chunks() : []) {
      if (this.#writesRow(chunk)) return this.add(write);
      if (!this.#reads) return;
    }
  }

  lookInStage(
    { statements }: Engine,
    { actor, from, to }: { actor: ActorId; from: number; to: number },
    detail: string,
  ): void {
    const add = (version: number): void => this.add({ actor, version, place: "staged", detail });
    for (const { actor: other, version } of this.#known)
      if (other === actor && version >= from && version <= to) add(version);
    // A large version has one segment for each chunk, and they are listed in order.
    const key = nameOf({ actor, version: to });
    this.#index = key === this.#lastStaged ? this.#index + 1 : 0;
    this.#lastStaged = key;
    for (const chunk of this.#reads ? readSegment(statements, actor, to, this.#index) : [])
      if (this.#writesRow(chunk)) add(chunk.version);
  }

  #writesRow({ actor, version, payload }: Chunk): boolean {
    // A small version costs more than its bytes.
    this.#bytes += payload.length + 200;
    try {
      const changes = outlineChanges(payload, { actor, version });
      return changes.some(({ table, key }) => table === this.#table && this.#isKey(key));
    } catch (error) {
      if (error instanceof WireError) return false;
      throw error;
    }
  }
}

function nameOf({ actor, version }: VersionName): string {
  return `${actor} ${version}`;
}
