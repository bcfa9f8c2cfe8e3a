/** What the client programs of the simulated workload `reads` report to its checkers. */

/** A row's id, the number of its last write, the text that its insert gave it, and who has replied to it. */
export type Note = readonly [id: string, number: number, body: string, reply: string | null];

/** There are two tables, to check that the order of a node's writes holds across tables. */
export const noteTables = ["notes", "memos"] as const;
export const allNotes: string = noteTables
  .map((table) => `SELECT id, number, body, reply FROM ${table}`)
  .join(" UNION ALL ");

/** The highest version of each actor that a read is said to include. */
export type Versions = Readonly<Record<string, number>>;

export type Wait = number | "all" | "decided";

export type ReadsReport =
  /** A transaction is about to give a row this number. Only one program does so, with rising numbers. */
  | { readonly type: "writes"; readonly id: string; readonly number: number }
  /** That transaction has committed. PostgreSQL's protocol tells no version. */
  | { readonly type: "wrote"; readonly actor: string; readonly version: number | null }
  /** The last transaction, or one that has changed nothing, has waited for peers. */
  | ({ readonly type: "waited" } & Waited)
  | {
      readonly type: "read";
      readonly way: string;
      readonly notes: readonly Note[];
      /** The name of the node that was asked, if it is not the host's own. */
      readonly at?: string;
      readonly least?: Versions;
      /** Whether the read began after the program's last write, at the same node. */
      readonly followsWrite?: boolean;
    }
  /** Consul's API has acknowledged this value of the host's key. */
  | { readonly type: "put"; readonly key: string; readonly number: number }
  | { readonly type: "asks consistently" }
  | { readonly type: "read consistently"; readonly numbers: Readonly<Record<string, number>> }
  | ({ readonly type: "keyed" } & Keyed);

export interface Waited {
  readonly way: string;
  readonly wait: Wait;
  readonly isConfirmed: boolean;
  /** How many peers were to apply the write, and how many did. Null over PostgreSQL's protocol, which does not report it. */
  readonly peers: { readonly wanted: number; readonly applied: number } | null;
  /** All notes, as the transaction saw them at its end. */
  readonly seen: readonly Note[];
}

/** What one attempt at a transaction with an idempotency key has been told. */
export interface Keyed {
  /** The value that it inserts into `receipts`. */
  readonly receipt: string;
  readonly outcome: "committed" | "refused" | "not run";
  /** For a committed attempt: the returned rows as JSON, and the version as `actor:number`. */
  readonly rows?: string;
  readonly version?: string;
}
