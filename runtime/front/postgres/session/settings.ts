/** A session's run-time parameters: SET, SHOW and RESET. Only those listed here exist, and custom ones with a dot. */
import { nearest } from "../../../../core/base/nearest.ts";
import type { AllowedAbsence } from "../../../../core/migration-lock/majority.ts";
import { catalogVersion } from "../system-catalogs/catalog.ts";
import { notSupported, PgError } from "../errors.ts";
import { type Encoding, encodingName, encodings } from "../wire/encodings.ts";
import { parseInterval } from "../../../base/sqlite/pg-values/intervals.ts";
import type { TimeStyle } from "../../../base/sqlite/pg-values/text-forms.ts";
import {
  checkedZone,
  isUtc,
  utc,
  zoneAtOffset,
} from "../../../base/sqlite/pg-values/time-zones.ts";

interface Definition {
  /** As PostgreSQL spells it. */
  readonly name: string;
  readonly initial: string;
  /** Returns the value as SHOW prints it. Null: the parameter cannot be changed. @throws PgError */
  readonly parse: ((value: string, name: string) => string) | null;
  /** Whether the client is told of every change. */
  readonly isReported: boolean;
}

function invalid(value: string, name: string, hint?: string): PgError {
  const fields = hint === undefined ? {} : { hint };
  return new PgError("22023", `invalid value for parameter "${name}": "${value}"`, fields);
}

const available = (values: readonly string[]): string => `Available values: ${values.join(", ")}.`;

const text = (value: string): string => value;
const oneOf =
  (...values: readonly string[]) =>
  (value: string, name: string): string => {
    if (!values.includes(value.toLowerCase())) throw invalid(value, name, available(values));
    return value.toLowerCase();
  };
const isolation = oneOf("read uncommitted", "read committed", "repeatable read", "serializable");

function flag(value: string, name: string, values = ["off", "on"]): string {
  if (/^(on|t(rue)?|y(es)?|1)$/i.test(value)) return "on";
  if (/^(off|f(alse)?|no?|0)$/i.test(value)) return "off";
  throw invalid(value, name, available(values));
}

function absence(value: string, name: string): string {
  return /^minority$/i.test(value) ? "minority" : flag(value, name, ["off", "minority", "on"]);
}

function commitLevel(value: string, name: string): string {
  const named = ["local", "remote_write", "remote_apply"];
  const level = value.toLowerCase();
  return named.includes(level) ? level : flag(value, name, [...named, "on", "off"]);
}

/** For a parameter whose other values would change results. @param shown replaces every spelling. */
const only =
  (accepted: RegExp, hint: string, shown?: string) =>
  (value: string, name: string): string => {
    if (accepted.test(value)) return shown ?? value;
    throw notSupported(`value "${value}" is not supported for parameter "${name}"`, hint);
  };

const unitMs = { d: 86_400_000, h: 3_600_000, min: 60_000, s: 1000, ms: 1 };

function millisecondsOf(value: string): number {
  const [, number, unit = "ms"] = /^(\d+(?:\.\d*)?) *(d|h|min|s|ms)?$/.exec(value.trim()) ?? [];
  return Math.round(Number(number) * unitMs[unit as keyof typeof unitMs]);
}

function duration(value: string, name: string): string {
  const ms = millisecondsOf(value);
  if (Number.isNaN(ms))
    throw invalid(
      value,
      name,
      'Valid units for this parameter are "ms", "s", "min", "h", and "d".',
    );
  if (ms >= 2 ** 31) throw invalid(value, name, "Value exceeds integer range.");
  const [unit, step] = Object.entries(unitMs).find(([, each]) => ms % each === 0) ?? ["ms", 1];
  return ms === 0 ? "0" : `${ms / step}${unit}`;
}

function size(value: string, name: string): string {
  if (!/^\d+ *([kMGT]?B)?$/.test(value)) throw invalid(value, name);
  return value;
}

/** A number of hours and an interval count east of Greenwich, unlike an offset in a zone's name. */
function timeZone(value: string, name: string): string {
  const offset = /^[+-]?\d+(\.\d*)?$/.test(value)
    ? `${value} hours`
    : /^interval *'(.*)'$/i.exec(value)?.[1];
  if (offset === undefined) return checkedZone(value);
  const { months, days, micros } = parseInterval(offset);
  if (months !== 0 || days !== 0) throw invalid(value, name);
  return checkedZone(zoneAtOffset(micros));
}

const intervalStyle = (value: string, name: string): string =>
  only(/^(postgres|iso_8601)$/, "Use postgres or iso_8601.")(value.toLowerCase(), name);

const [major = "0", minor = "0"] = catalogVersion.match(/\d+/g) ?? [];
const levels = [
  "debug5",
  "debug4",
  "debug3",
  "debug2",
  "debug1",
  "log",
  "notice",
  "warning",
  "error",
];

type Row = readonly [name: string, initial: string, parse?: Definition["parse"]];

const reported: readonly Row[] = [
  ["application_name", "", (value) => value.replace(/[^ -~]/g, "?").slice(0, 63)],
  ["client_encoding", "UTF8", encodingName],
  [
    "DateStyle",
    "ISO, MDY",
    only(/^((iso|mdy|dmy|ymd|us|(non)?euro(pean)?) *(, *|$)){1,2}$/i, "Use ISO.", "ISO, MDY"),
  ],
  ["default_transaction_read_only", "off", flag],
  ["in_hot_standby", "off"],
  ["integer_datetimes", "on"],
  ["IntervalStyle", "postgres", intervalStyle],
  ["is_superuser", "off"],
  ["server_encoding", "UTF8"],
  ["server_version", catalogVersion],
  ["session_authorization", ""],
  ["standard_conforming_strings", "on", only(/^(on|true|1)$/i, "Write E'…' for escapes.", "on")],
  ["TimeZone", utc, timeZone],
];

const unreported: readonly Row[] = [
  ["array_nulls", "on", only(/^(on|true|1)$/i, "Quote the string NULL in arrays.", "on")],
  ["bytea_output", "hex", oneOf("hex", "escape")],
  ["check_function_bodies", "on", flag],
  ["client_min_messages", "notice", oneOf(...levels)],
  ["default_transaction_isolation", "read committed", isolation],
  ...["bitmapscan", "hashjoin", "indexscan", "mergejoin", "nestloop", "seqscan", "sort"].map(
    (step): Row => [`enable_${step}`, "on", flag],
  ),
  ["escape_string_warning", "on", flag],
  ["extra_float_digits", "1", only(/^[123]$/, "Floats are always sent with all their digits.")],
  ["idle_in_transaction_session_timeout", "0", duration],
  ["idle_session_timeout", "0", duration],
  ["jit", "off", flag],
  ["patina.allow_absent", "off", absence],
  ["patina.commit_timeout", "5s", duration],
  ["patina.idle_in_migration_timeout", "30s", duration],
  ["patina.ignore_other_regions", "off", flag],
  ["patina.lock_scope", "cluster", oneOf("cluster", "node")],
  ["patina.migration", "off", flag],
  ["lc_collate", "C"],
  ["lc_messages", "C", only(/^(C|POSIX|en_\w+)(\.|$)/, "Messages are in English.")],
  ["lock_timeout", "0", duration],
  ["max_identifier_length", "63"],
  ["plan_cache_mode", "auto", oneOf("auto", "force_generic_plan", "force_custom_plan")],
  ["row_security", "on", flag],
  [
    "search_path",
    '"$user", public',
    only(
      /(^|,) *"?public"? *(,|$)/,
      "All tables are in public. Instead of pg_dump, use patina export --format postgres.",
    ),
  ],
  ["server_version_num", String(Number(major) * 10_000 + Number(minor))],
  ["statement_timeout", "1min", duration],
  ["synchronous_commit", "on", commitLevel],
  ["transaction_isolation", "", isolation],
  ["transaction_read_only", "", flag],
  ["work_mem", "4MB", size],
  ["xmloption", "content", oneOf("content", "document")],
];

const definitions = new Map<string, Definition>(
  [...reported, ...unreported].map(([name, initial, parse = null], i) => [
    name.toLowerCase(),
    { name, initial, parse, isReported: i < reported.length },
  ]),
);

/** Connecting as this user sets `patina.migration`. Every driver's URL can hold a user name, but not every one can hold options. */
const migratingUser = "migrate";
const declaration = "patina.migration";

const maxCustom = 100;
const maxValueLength = 10_000;

const ownPrefix = "patina.";
const ownNames = [...definitions.keys()]
  .filter((key) => key.startsWith(ownPrefix))
  .map((key) => key.slice(ownPrefix.length));

/**
 * The parameter of Patina's own that `key` misspells, if any. Programs may have custom parameters under the same prefix,
 * so only a few edits count: "duration" is just three from "migration".
 */
function meantBy(key: string): string | null {
  if (!key.startsWith(ownPrefix)) return null;
  const name = key.slice(ownPrefix.length);
  const maxEdits = Math.max(2, Math.floor(name.length / 6));
  const meant = name === migratingUser ? "migration" : nearest(name, ownNames, maxEdits);
  return meant === null ? null : ownPrefix + meant;
}

function definitionOf(key: string): Definition {
  const known = definitions.get(key);
  if (known !== undefined) return known;
  const meant = meantBy(key);
  if (meant !== null)
    throw new PgError("42602", `invalid configuration parameter name "${key}"`, {
      hint: `Perhaps you meant "${meant}".`,
    });
  if (key.includes(".")) return { name: key, initial: "", parse: text, isReported: false };
  throw new PgError("42704", `unrecognized configuration parameter "${key}"`, {
    hint: "SHOW ALL lists the parameters that Patina has.",
  });
}

/** What SET and SET LOCAL have changed. It is never modified, so a transaction can return to an earlier one. */
export interface Changes {
  readonly session: ReadonlyMap<string, string>;
  readonly local: ReadonlyMap<string, string>;
}

const none: ReadonlyMap<string, string> = new Map();

export class Settings {
  changes: Changes = { session: none, local: none };
  /** The values to which RESET returns. */
  readonly atStart: Map<string, string>;
  readonly #told = new Map<string, string>();
  #toldOf: Changes | null = null;
  readonly #mayMigrate: () => boolean;

  /** @param mayMigrate is asked each time, because a token's rights can change while it is connected. */
  constructor(user: string, readonly: boolean, mayMigrate: () => boolean) {
    this.#mayMigrate = mayMigrate;
    this.atStart = new Map([["session_authorization", user]]);
    if (user === migratingUser) this.atStart.set(declaration, "on");
    if (readonly) this.atStart.set("default_transaction_read_only", "on");
  }

  /** Applies a startup packet's parameters. @returns warnings @throws PgError */
  start(parameters: ReadonlyMap<string, string>): PgError[] {
    const warnings: PgError[] = [];
    for (const [name, value] of [...optionsOf(parameters.get("options") ?? ""), ...parameters]) {
      const key = name.toLowerCase();
      if (key === "user" || key === "database" || key === "options") continue;
      if (key === "replication") {
        if (/^(off|false|no|0)$/i.test(value)) continue;
        throw notSupported("replication connections are not supported");
      }
      if (key === "extra_float_digits" && Number(value) < 1)
        warnings.push(new PgError("01000", `${key} is ignored: floats have all their digits`));
      else this.atStart.set(key, this.#permitted(key, parsed(key, value)));
    }
    // A tool may only want to show its status, so the name alone is not refused.
    if (this.isDeclaredInVain) {
      const why = "that needs an admin token, and a listener that is not read-only";
      warnings.push(new PgError("01000", `this session cannot migrate: ${why}`));
    }
    return warnings;
  }

  /** Whether the session has declared that it migrates, but may not. */
  get isDeclaredInVain(): boolean {
    return this.#valueOf(declaration) === "on" && !this.#mayMigrate();
  }

  #valueOf(key: string): string | undefined {
    const { local, session } = this.changes;
    return local.get(key) ?? session.get(key) ?? this.atStart.get(key);
  }

  /** For a value that the client has given itself. @throws PgError */
  #permitted(key: string, value: string): string {
    if (key !== declaration || value === "off" || this.#mayMigrate()) return value;
    throw new PgError("42501", `permission denied to set parameter "${key}"`, {
      hint: "To migrate, connect with an admin token to a listener that is not read-only.",
    });
  }

  /** @param key in lower case. @returns null if there is no such parameter. */
  get(key: string): string | null {
    if (key === declaration && this.isDeclaredInVain) return "off";
    const value = this.#valueOf(key);
    if (value !== undefined) return value;
    if (key.startsWith("transaction_")) return this.get(`default_${key}`);
    return definitions.get(key)?.initial ?? null;
  }

  get timeStyle(): TimeStyle {
    const zone = this.get("timezone") as string;
    const [intervals, bytea] = [
      this.get("intervalstyle") as string,
      this.get("bytea_output") as string,
    ];
    return { zone: isUtc(zone) ? utc : zone, intervals, bytea };
  }

  get allowedAbsence(): AllowedAbsence {
    const value = this.get("patina.allow_absent");
    if (value === "minority") return value;
    return value === "on" ? "any" : "none";
  }

  /** Whether the session's next locks hold on other nodes too. */
  get locksCluster(): boolean {
    return this.get("patina.lock_scope") === "cluster";
  }

  /** Whether a commit is answered only when another node has it. */
  get awaitsPeer(): boolean {
    return this.get("synchronous_commit")?.startsWith("remote_") === true;
  }

  /** Undefined if text needs no conversion. */
  get encoding(): Encoding | undefined {
    return encodings.get(this.get("client_encoding") as string);
  }

  /** Every parameter's value, also those of custom ones. */
  all(): Record<string, string | null> {
    const { local, session } = this.changes;
    const keys = [definitions, this.atStart, session, local].flatMap((map) => [...map.keys()]);
    return Object.fromEntries(keys.map((key) => [key, this.get(key)]));
  }

  /** @returns null for no limit. */
  milliseconds(key: string): number | null {
    const value = this.get(key) ?? "0";
    return value === "0" ? null : millisecondsOf(value);
  }

  /** @param value null for the default. @returns the new value @throws PgError */
  set(key: string, value: string | null, isLocal: boolean): string {
    const fallback = this.atStart.get(key) ?? definitionOf(key).initial;
    const next = parsed(key, value ?? (fallback || (this.get(`default_${key}`) ?? "")));
    if (value !== null) this.#permitted(key, next);
    const [session, local] = [new Map(this.changes.session), new Map(this.changes.local)];
    local.delete(key);
    (isLocal || key.startsWith("transaction_") ? local : session).set(key, next);
    if (session.size + local.size > definitions.size + maxCustom)
      throw new PgError("54000", `too many custom parameters: the limit is ${maxCustom}`);
    this.changes = { session, local };
    return this.get(key) as string;
  }

  resetAll(): void {
    const ofTransaction = [...this.changes.local].filter(([key]) => key.startsWith("transaction_"));
    this.changes = { session: none, local: new Map(ofTransaction) };
  }

  endTransaction(): void {
    if (this.changes.local.size > 0) this.changes = { session: this.changes.session, local: none };
  }

  /** The rows of SHOW. @throws PgError */
  show(key: string): string[][] {
    if (key === "all")
      return Array.from(definitions, ([each, { name }]) => [name, this.get(each) ?? "", ""]);
    const value = this.get(key);
    if (value === null) throw new PgError("42704", `unrecognized configuration parameter "${key}"`);
    return [[value]];
  }

  /** Calls `tell` for each reported parameter that has changed since the last call. */
  report(tell: (name: string, value: string) => void): void {
    if (this.#toldOf === this.changes) return;
    this.#toldOf = this.changes;
    for (const [key, { name, isReported }] of definitions) {
      const value = isReported ? this.get(key) : null;
      if (value === null || value === this.#told.get(key)) continue;
      this.#told.set(key, value);
      tell(name, value);
    }
  }
}

export function shownColumns(key: string): string[] {
  return key === "all" ? ["name", "setting", "description"] : [definitions.get(key)?.name ?? key];
}

function parsed(key: string, value: string): string {
  const { name, parse } = definitionOf(key);
  if (parse === null) throw new PgError("55P02", `parameter "${name}" cannot be changed`);
  if (key.length + value.length > maxValueLength)
    throw new PgError("54000", `parameter is too long: the limit is ${maxValueLength} characters`);
  return parse(value, name);
}

/** The startup parameter `options`, such as "-c statement_timeout=5s --application-name=web". */
function optionsOf(options: string): [string, string][] {
  const words = (options.match(/(\\.|\S)+/g) ?? []).map((word) => word.replace(/\\(.)/g, "$1"));
  return words
    .filter((word) => word !== "-c")
    .map((word) => {
      const [, name, value = ""] = /^(?:-c|--)?([\w.][\w.-]*)=(.*)$/s.exec(word) ?? [];
      if (name === undefined) throw new PgError("42601", `invalid startup option: ${word}`);
      return [name.replaceAll("-", "_"), value];
    });
}
