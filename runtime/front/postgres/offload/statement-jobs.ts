/** The offload process's jobs that split, translate and bind SQL. Each gets the full text, as the process may exit between jobs. */
import type { Value } from "../../../../core/crdt/value.ts";
import { operator, type Principal } from "../../../engine/rights/authenticator.ts";
import type { Statement } from "../../../engine/service/node-service.ts";
import { type Changes, Settings } from "../session/settings.ts";
import type {
  CatalogQuery,
  Command,
  CopyIn,
  CopyOptions,
  CopyOut,
  Origin,
  Parsed,
  Query,
  SessionFacts,
  Translated,
} from "../sql/statement.ts";
import { Translator } from "../sql/translator.ts";
import { type PlainColumn, plainColumn, type PlainType, plainType } from "../types/types.ts";
import { unlimited } from "../../common/allowance.ts";

export interface PlainQuery extends Omit<Query, "parameters" | "columns" | "bind" | "origin"> {
  readonly parameters: readonly PlainType[];
  readonly columns: readonly PlainColumn[] | null;
  /** Set for COPY TO. */
  readonly options: CopyOptions | null;
}

type PlainCopyIn = Omit<CopyIn, "columns"> & { readonly columns: readonly PlainColumn[] };

export interface PlainSession extends Omit<SessionFacts, "setting" | "set" | "notify"> {
  readonly atStart: ReadonlyMap<string, string>;
  readonly changes: Changes;
  readonly mayMigrate: boolean;
}

export interface Bound {
  readonly statement: Statement;
  /** The calls of set_config() and pg_notify(), for the session to carry out. */
  readonly sets: Parameters<SessionFacts["set"]>[];
  readonly notifications: Parameters<SessionFacts["notify"]>[];
}

let schema: Origin["schema"];
const translator = await Translator.load(() => schema);
/** The statement parsed last. It is cached because consecutive jobs usually split, translate and bind the same statement. */
let last: Parsed | undefined;

function translated(origin: Origin, principal: Principal): Translated {
  schema = origin.schema;
  if (last?.text !== origin.text || last.start > 0) [last] = translator.parse(origin.text);
  return translator.translate(last as Parsed, origin.declared, principal, unlimited, origin.style);
}

/** The statements of a text, and where each starts, in bytes. */
export function split(text: string): { texts: string[]; starts: number[] } {
  // Two trees need not be in memory at once.
  last = undefined;
  const all = translator.parse(text);
  [last] = all;
  return { texts: all.map((one) => one.text), starts: all.map((one) => one.start) };
}

export function translate(
  origin: Origin,
  principal: Principal,
): PlainQuery | Command | CatalogQuery | PlainCopyIn {
  const plan = translated(origin, principal);
  if (plan.kind === "copyIn") return { ...plan, columns: plan.columns.map(plainColumn) };
  if (plan.kind !== "query" && plan.kind !== "copyOut") return plan;
  const { verb, table, reads, locks, parameters, columns } = queryOf(plan);
  return {
    kind: "query",
    verb,
    table,
    reads,
    locks,
    parameters: parameters.map(plainType),
    columns: columns?.map(plainColumn) ?? null,
    setsStyle: queryOf(plan).setsStyle,
    changesSequence: queryOf(plan).changesSequence,
    readsSequence: queryOf(plan).readsSequence,
    use: queryOf(plan).use,
    options: plan.kind === "copyOut" ? plan.options : null,
  };
}

const queryOf = (plan: Query | CopyOut): Query => (plan.kind === "query" ? plan : plan.query);

/** Rights were checked when the statement was translated, and the service checks them when it runs. */
export function bind(origin: Origin, values: readonly Value[], session: PlainSession): Bound {
  const settings = new Settings(session.user, false, () => session.mayMigrate);
  for (const [key, value] of session.atStart) settings.atStart.set(key, value);
  settings.changes = session.changes;
  const sets: Bound["sets"] = [];
  const notifications: Bound["notifications"] = [];
  const statement = queryOf(translated(origin, operator) as Query | CopyOut).bind(values, {
    ...session,
    setting: (name) => settings.get(name.toLowerCase()),
    set(name, value, isLocal) {
      sets.push([name, value, isLocal]);
      return settings.set(name.toLowerCase(), value, isLocal);
    },
    notify: (channel, payload) => void notifications.push([channel, payload]),
  });
  return { statement, sets, notifications };
}
