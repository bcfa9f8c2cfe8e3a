/** The interface between the readers of each import format (`Source`) and the loader, which writes their rows to a node. */
import type { Value } from "../../../core/crdt/value.ts";
import type { PatinaClient } from "../../client/client.ts";
import type { NodeFlags } from "../common/find-node.ts";
import type { PartialFlags } from "../common/omissions.ts";
import type { Input } from "./input.ts";
import type { Line } from "./formats/records.ts";

export type Format = "csv" | "tsv" | "json" | "ndjson" | "sql" | "sqlite" | "pg_dump";

/** What to do with a row whose key exists. `fail` passes over a row that is there with the same values. */
export type OnConflict = "fail" | "skip" | "update";

export interface ImportFlags extends NodeFlags, PartialFlags {
  readonly table?: string;
  /** The last `--table` alone. For a file that holds one table, the option takes one value. */
  readonly lastTable?: string;
  /** These two choose among the backups of a folder or bucket. */
  readonly at?: string;
  readonly name?: string;
  readonly create?: true;
  readonly schemaFile?: string;
  readonly key?: string;
  readonly type?: readonly string[];
  readonly allText?: true;
  readonly dryRun?: true;
  readonly onConflict?: OnConflict;
  readonly again?: true;
  readonly fireTriggers?: true;
  readonly format?: Format;
  readonly encoding?: string;
  readonly delimiter?: string;
  readonly quotes?: boolean;
  readonly headerLine?: number;
  readonly rows?: string;
  readonly ignore?: string;
  readonly null?: string;
  readonly decimal?: "point" | "comma";
  readonly dates?: "dmy" | "mdy" | "text";
  readonly keepText?: true;
}

/** Where rows go. Use one object for all rows of a table: neighbours that share it are sent in one statement. */
export interface Target {
  readonly table: string;
  readonly columns: readonly string[];
  /** The primary key, if all of it is among `columns`; otherwise empty. */
  readonly key: readonly string[];
}

/** `at` is the line in the file or, in a database, the number of the row in its table. */
export interface Row {
  readonly target: Target;
  readonly values: readonly Value[];
  readonly at: Line;
}

/** A statement that completes rows written before, such as an UPDATE of their foreign keys. It does not count as a row. */
export interface Statement {
  readonly sql: string;
  readonly values: readonly Value[];
  /** The table that it writes. */
  readonly table: string;
  readonly at: number;
}

export type Item = Row | Statement;

/** Items that must commit in one transaction. Usually a single row. */
export type Group = readonly Item[];

export interface SchemaObject {
  readonly name: string;
  /** One CREATE statement, as the cluster accepts it. */
  readonly sql: string;
  /** What was rewritten, a sentence each. */
  readonly notes?: readonly string[];
  /** Created after the rows, as a trigger must be. */
  readonly isLate?: boolean;
}

/** Something that restricts or writes rows in the source, and that the cluster would lack. */
export interface LeftOutRule {
  readonly what: string;
  /** Null if it belongs to no single table. */
  readonly table: string | null;
}

/** What the output of pg_dump has besides its rows. */
export interface Dump {
  /** The dump's whole schema, including objects that the cluster already has. */
  readonly schema: readonly SchemaObject[];
  /** What was left out or has another meaning, a sentence each. */
  readonly notes: readonly string[];
  readonly hasData: boolean;
  /** The tables and other objects whose data cannot be imported. */
  readonly leftOutData: readonly string[];
  readonly leftOutRules: readonly LeftOutRule[];
  /** The arguments of `setval`, by sequence. */
  readonly positions: ReadonlyMap<string, { readonly value: bigint; readonly isUsed: boolean }>;
}

export interface Source {
  readonly dump?: Dump | undefined;
  /** The tables and other objects whose data cannot be imported. */
  readonly leftOutData?: readonly string[];
  /** What restricts or writes rows in the source, and cannot be imported. */
  readonly leftOutRules?: readonly string[];
  /** The position of each sequence, if `patina export` wrote the file. */
  readonly positions?: Dump["positions"];
  /** Where the rows go, if the file is one table. */
  readonly table?: string;
  /** What was understood, for `--dry-run`: pairs such as "delimiter" and "semicolon". */
  readonly facts: readonly (readonly [name: string, value: string])[];
  /** Remarks for the user. Unlike `facts`, they are shown without `--dry-run` too. */
  readonly notes: readonly string[];
  /** What `--create` adds, unless the cluster has an object of that name. */
  readonly schema: readonly SchemaObject[];
  /**
   * Whether writing everything twice gives the same result, as with rows that have keys. If not, the loader keeps a
   * journal, and the same file must give the same groups in every run.
   */
  readonly isRepeatable: boolean;
  /** Whether rows are written in another order than that of the file. */
  readonly isReordered?: boolean;
  /** The groups in the order of writing, any number at a time. Called once. @throws CliError at a wrong value. */
  read(): AsyncIterable<readonly Group[]> | Iterable<readonly Group[]>;
  /** Statements that begin each transaction. */
  pragmas?(): readonly string[];
  /** The place of an item in messages. Default: "FILE, line AT". */
  placeOf?(item: Item): string;
  /** From 0 to 1. Default: the part of the input that has been read. */
  progress?(): number;
  close?(): void;
}

export interface Opening {
  readonly input: Input;
  readonly flags: ImportFlags;
  /** Null in a dry run that reaches no node. */
  readonly client: PatinaClient | null;
}
