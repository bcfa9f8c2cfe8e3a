/** What a store is opened with. */
import type { ActorId, NodeId } from "../../core/base/ids.ts";
import type { Sealer } from "./engine/engine.ts";
import type { Synchronous } from "./engine/open-database.ts";
import type { Renewal } from "./engine/renewal.ts";
import type { UpgradeCopy } from "./engine/upgrade-copy.ts";
import type { Db } from "./file/db.ts";
import type { SchemaSource } from "./sql/schema-source.ts";

export interface SqliteStoreOptions {
  readonly path: string;
  /** Taken by a new database; an existing one keeps its own. */
  readonly actor: ActorId;
  readonly node?: NodeId;
  /** What the node is called; canary tables name those that go first. */
  readonly name?: string;
  /** Replicated and local tables, indexes, views and triggers; null: those that the file has. */
  readonly schema: readonly (string | SchemaSource)[] | null;
  /** Is told of tables and columns that the file has and `schema` lacks, which stay; absent: that is refused. */
  readonly lacking?: (what: readonly string[]) => void;
  /** Is told of an index that some row of the file is in the way of, and that is left out; absent: the row stands aside. */
  readonly unfit?: (why: Error) => void;
  /** Is told that the file was of an older release, and where its copy is. */
  readonly upgraded?: (copy: UpgradeCopy) => void;
  readonly driftMs?: number;
  /** Payload at which a version is cut into chunks. */
  readonly chunkBytes?: number;
  /** Default: full. */
  readonly synchronous?: Synchronous;
  readonly cacheKiB?: number;
  /** The file may grow to this; more is refused as a full disk is. */
  readonly maxBytes?: number;
  /** Small versions that are stored as one row. Default 512. */
  readonly versionsPerPack?: number;
  /** Signs each chunk of a local version; null or absent: none is signed. */
  readonly sealer?: Sealer | null;
  /** False: nothing keeps another process from opening it too. */
  readonly lock?: boolean;
  /**
   * Take `actor`, or `actor` and `node`, of these options though the file has its own. Backups that
   * are opened for the first time take both unless this says "actor"; a file that may have lost
   * commits takes `actor` by itself. So give fresh random ids at each opening.
   */
  readonly renew?: Renewal["what"];
  /** Names this run of the operating system. Default: what Linux says. */
  readonly bootId?: string;
  /** Tells this file from copies of it. Default: what the file system says (`file-place.ts`). */
  readonly place?: string;
  /** Where the node is to be; a file that has rows of another region keeps that. Default: where the file has it, or "". */
  readonly region?: string;
  /** Is given the connection before anything is done with it. */
  readonly prepare?: (db: Db) => void;
}
