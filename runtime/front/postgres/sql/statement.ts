/** The types that describe a PostgreSQL statement once it has been parsed (`parse.ts`) and translated (`translator.ts`). */
import type { Node } from "libpg-query";
import type { Value } from "../../../../core/crdt/value.ts";
import type { Allowance } from "../../common/allowance.ts";
import type { SchemaInfo, Statement } from "../../../engine/service/node-service.ts";
import type { Column, PgType } from "../types/types.ts";
import type { TimeStyle } from "../../../base/sqlite/pg-values/text-forms.ts";
import type { CurrentValues } from "../../../base/sqlite/current-values.ts";

export type Isolation = "read committed" | "repeatable read" | "serializable";

/** A mode that the statement does not mention is absent. */
export interface TransactionModes {
  readonly isolation?: Isolation;
  readonly readOnly?: boolean;
}

/** A statement that the session carries out itself. It does not depend on the schema. */
export type Command =
  | {
      readonly kind: "begin";
      readonly tag: "BEGIN" | "START TRANSACTION";
      readonly modes: TransactionModes;
    }
  | { readonly kind: "commit" | "rollback"; readonly chain: boolean }
  | { readonly kind: "savepoint" | "release" | "rollbackTo"; readonly name: string }
  /** `session`: SET SESSION CHARACTERISTICS AS TRANSACTION. */
  | { readonly kind: "setTransaction"; readonly session: boolean; readonly modes: TransactionModes }
  /** Names of settings are in lower case. A list of values is joined with ", "; null is DEFAULT. */
  | {
      readonly kind: "set";
      readonly name: string;
      readonly value: string | null;
      readonly local: boolean;
    }
  /** SHOW ALL has the name "all". */
  | { readonly kind: "show"; readonly name: string }
  /** A null name means all of them. `close` is for cursors. */
  | { readonly kind: "reset" | "deallocate" | "close" | "unlisten"; readonly name: string | null }
  | { readonly kind: "listen"; readonly name: string }
  | { readonly kind: "notify"; readonly name: string; readonly payload: string }
  | {
      readonly kind: "setConstraints";
      readonly defers: boolean;
      readonly names: readonly string[] | null;
    }
  /** `isGuarded`: it stands in a DO that ignores `duplicate_object`. `directive`: a comment that has a meaning only in schema files. */
  | {
      readonly kind: "ddl";
      readonly tree: Node;
      readonly isGuarded?: true;
      readonly directive?: string | undefined;
    }
  | Fetch
  | Truncate
  | LockTables
  /** `all` is false for DISCARD PLANS, SEQUENCES and TEMP. */
  | { readonly kind: "discard"; readonly all: boolean; readonly tag: string };

export interface Fetch {
  readonly kind: "fetch";
  readonly verb: "FETCH" | "MOVE";
  readonly name: string;
  readonly direction: "forward" | "backward" | "absolute" | "relative";
  /** How many rows to fetch or move over. ALL is given as the largest integer. */
  readonly count: number;
}

export interface Truncate {
  readonly kind: "truncate";
  readonly tables: readonly string[];
  readonly cascades: boolean;
  readonly restarts: boolean;
}

export interface LockTables {
  readonly kind: "lock";
  readonly tables: readonly string[];
  /** From 1, ACCESS SHARE, to 8, ACCESS EXCLUSIVE. */
  readonly mode: number;
  readonly nowait: boolean;
}

export interface Declaration {
  readonly kind: "cursor";
  readonly name: string;
  readonly withHold: boolean;
}

export interface Explanation {
  readonly kind: "explain";
  /** The client's names for the aliases in SQLite's statement. */
  readonly tables: ReadonlyMap<string, string>;
}

/** A column that a statement sets to one value, which is known before it runs. */
export interface GivenColumn extends Column {
  readonly compute: (
    values: readonly Value[],
    session: SessionFacts,
    allowance: Allowance,
  ) => Value;
}

/** One statement of a text. A text of only comments and semicolons has none. */
export interface Parsed {
  readonly text: string;
  /** The text of all the statements, which the tree's locations refer to. */
  readonly whole: string;
  /** Where the statement starts in it, in bytes. */
  readonly start: number;
  readonly tree: Node;
}

/** What a translation depends on in its session. */
export interface StatementStyle extends TimeStyle {
  /** The zone in which the statement was prepared. As in PostgreSQL, its literals keep that meaning. */
  readonly literalZone?: string;
  /** The tables that the token may read, unless it may read all. */
  readonly readable?: ReadonlySet<string> | undefined;
}

/** All that another process needs to repeat a translation. */
export interface Origin {
  readonly text: string;
  /** The oids of the parameters' types; 0 leaves a type to be inferred. */
  readonly declared: readonly number[];
  readonly schema: Pick<SchemaInfo, "statements" | "version">;
  readonly style: StatementStyle;
}

/** What functions such as now() and current_setting() need. Their results are bound as parameters. */
export interface SessionFacts {
  /** When the transaction began, in ms since 1970. */
  readonly transactionMs: number;
  /** When the statement arrived, if that was later. */
  readonly statementMs?: number | undefined;
  readonly user: string;
  readonly database: string;
  readonly processId: number;
  readonly currentValues?: CurrentValues;
  /** @returns null if there is no such setting */
  setting(name: string): string | null;
  /** set_config(). @returns the new value @throws PgError */
  set(name: string, value: string | null, local: boolean): string;
  /** pg_notify(). @throws PgError */
  notify(channel: string, payload: string): void;
}

export interface AdvisoryCall {
  readonly name: string;
  readonly key: readonly (number | bigint | null)[];
}

export interface Query {
  readonly kind: "query";
  /** Begins the command tag. All but SELECT write. */
  readonly verb: "SELECT" | "INSERT" | "UPDATE" | "DELETE";
  /** The types of $1, $2 and so on: as declared, or else inferred. */
  readonly parameters: readonly PgType[];
  /** Null for a write without RETURNING. */
  readonly columns: readonly Column[] | null;
  /** Present if the query stands in DECLARE or EXPLAIN. */
  readonly use?: Declaration | Explanation | undefined;
  /** The columns set to a value known in advance, by name in lower case. Absent if another process translated the statement. */
  readonly given?: ReadonlyMap<string, GivenColumn>;
  /** The table that is written. */
  readonly table: string | null;
  /** The tables and views in its FROM clauses, in lower case. Absent if they are not known. */
  readonly reads?: readonly string[] | undefined;
  /** The tables of FOR UPDATE and FOR SHARE, in lower case. */
  readonly locks: readonly string[];
  /** The query may change a setting of `StatementStyle`, so it must be bound before the next statement is translated. */
  readonly setsStyle?: boolean | undefined;
  /** The function by which it changes a sequence, if any. */
  readonly changesSequence?: string | undefined;
  /** The query calls currval() or lastval(), so the statements before it must have run when it is bound. */
  readonly readsSequence?: boolean | undefined;
  /**
   * Its calls of advisory lock functions, if any. Its other calls that concern the session are made between them, as the
   * iteration proceeds. `bind` takes the results of all after the parameters.
   */
  readonly advisory?: (
    values: readonly Value[],
    session: SessionFacts,
  ) => Iterable<AdvisoryCall | { readonly result: Value }>;
  /** Whether it has such calls, and reads no table. */
  readonly onlyAdvisory?: boolean;
  /** Lets another process repeat the translation if `bind` exceeds its allowance (cost limit). Absent if `bind` spends none. */
  readonly origin?: Origin;
  /**
   * SQLite's statement. Call it once for each execution, and not before: it carries out set_config() and pg_notify().
   * @param values the parameters, decoded by their types @throws PgError, OverAllowance
   */
  bind(values: readonly Value[], session: SessionFacts, allowance?: Allowance): Statement;
}

export interface CopyOptions {
  readonly format: "text" | "csv" | "binary";
  readonly header: boolean;
  readonly delimiter: string;
  readonly null: string;
  readonly quote: string;
  readonly escape: string;
  /** If absent, the session's. */
  readonly encoding?: string | undefined;
}

export interface CopyIn {
  readonly kind: "copyIn";
  /** SQL to put before and after the VALUES list, for example to match the text form of existing keys (`aroundInserted`). */
  readonly around: readonly [string, string];
  /** Omitted columns for which SQLite's own default would differ. Joining `parts` with the current time gives the default's SQL. */
  readonly defaults: readonly { readonly name: string; readonly parts: readonly string[] }[];
  readonly table: string;
  readonly columns: readonly Column[];
  readonly options: CopyOptions;
}

export interface CopyOut {
  readonly kind: "copyOut";
  /** It has columns and no parameters. */
  readonly query: Query;
  readonly options: CopyOptions;
}

/** A SELECT that reads only PostgreSQL's system catalogs, which answer it untranslated. */
export interface CatalogQuery {
  readonly kind: "catalog";
  readonly text: string;
  /** It looks for a row of `pg_database` by name. */
  readonly seeksDatabase: boolean;
}

export type Translated = Command | Query | CopyIn | CopyOut | CatalogQuery;
