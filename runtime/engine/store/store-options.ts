/** Options for opening a store. */
import type { ActorId, NodeId } from "../../../core/base/ids.ts";
import type { Sealer } from "./database/engine.ts";
import type { Synchronous } from "./database/open-database.ts";
import type { Renewal } from "./database/renewal.ts";
import type { UpgradeCopy } from "./copies/upgrade-copy.ts";
import type { Db } from "../../base/sqlite/db.ts";
import type { SchemaSource } from "../../../core/schema/schema-source.ts";
import type { MergeJournal } from "./database/isolation.ts";
import type { HistoryBounds } from "./history/history-files.ts";
import type { Thresholds } from "../../base/process/thresholds.ts";

/** The file, actor and schema with which a `SqliteStore` is opened. */
export interface SqliteStoreOptions {
  readonly path: string;
  /** The actor id for a new database; an existing one keeps its own. */
  readonly actor: ActorId;
  readonly node?: NodeId;
  /** The node's name, by which canary tables list the nodes that apply changes first. */
  readonly name?: string;
  /** How much history to keep beside the file. With a `keptMs` of 0 it is deleted. If absent, none is recorded. */
  readonly history?: HistoryBounds | undefined;
  /** Replicated and local tables, indexes, views and triggers. Null, or no statement, keeps the file's schema. */
  readonly schema: readonly (string | SchemaSource)[] | null;
  /**
   * Called with the tables and columns that the file has and `schema` lacks; they are kept. If absent, such a schema is
   * refused.
   */
  readonly lacking?: (what: readonly string[]) => void;
  /**
   * Called when an existing row prevents creating an index; the index is skipped. If absent, the row is put aside (moved out of
   * its table, and listed in `patina_conflicts`) instead.
   */
  readonly unfit?: (why: Error) => void;
  /**
   * Called if `schema` would set existing rows aside; the file keeps its own schema. If absent, the rows are set aside.
   */
  readonly unfitFiles?: (why: Error) => void;
  /**
   * Called if the file is a restored backup that cannot be changed to `schema`; it keeps its own. If absent, such a
   * schema is refused.
   */
  readonly postponed?: (why: Error) => void;
  /** Refuses a misspelt merge policy in `schema`, such as `INTEGER COUNTR`, unless the file has it already. */
  readonly checksPolicies?: boolean;
  /** Called with the backup copy when the file is from an older release. */
  readonly upgraded?: (copy: UpgradeCopy) => void;
  readonly driftMs?: number;
  /** The payload size at which a version is split into chunks. */
  readonly chunkBytes?: number;
  /** When commits are synced to disk. Default: `full`. */
  readonly synchronous?: Synchronous;
  readonly cacheKiB?: number;
  /** The largest file size; writes beyond it fail as on a full disk. */
  readonly maxBytes?: number;
  /** How many small versions are stored in one row. Default 512. */
  readonly versionsPerPack?: number;
  /** For tests: the sizes at which the store switches to another code path. */
  readonly thresholds?: Partial<Thresholds>;
  /** Signs each chunk of a local version; null or absent: none is signed. */
  readonly sealer?: Sealer | null;
  /** False skips the lock that keeps other processes from opening the file. */
  readonly lock?: boolean;
  /**
   * Replaces the file's `actor`, or its `actor` and `node`, with those in these options. A backup opened for the first
   * time replaces both unless this is "actor"; a file that may have lost commits replaces `actor` automatically. So
   * pass fresh random ids on every open.
   */
  readonly renew?: Renewal["what"];
  /** Identifies the current boot of the operating system. Default: Linux's boot id. */
  readonly bootId?: string;
  /** Distinguishes this file from copies of it. Default: taken from the file system (`file-identity.ts`). */
  readonly place?: string;
  /** The node's region. A file with rows of another region stays in that region. Default: the file's region, or "". */
  readonly region?: string;
  /** If given, a version whose merge throws or ends the process is quarantined. Otherwise the error is thrown. */
  readonly journal?: MergeJournal;
  /** Retries the versions quarantined by a failed merge, except those that ended a process of this release. */
  readonly retriesFailed?: boolean;
  /** Called with the connection before the store uses it. */
  readonly prepare?: (db: Db) => void;
}
