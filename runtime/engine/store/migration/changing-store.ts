/** What changes of the schema need from the store. */
import type { Op, CommitOutcome } from "../../../../core/node/store.ts";
import type { ApplyOptions } from "../schema/apply-schema.ts";
import type { SchemaSource } from "../../../../core/schema/schema-source.ts";

export interface ChangingStore {
  /** Runs work that touches the file. @throws StoreError */
  guard<T>(work: () => T): T;
  /** Runs work that merges rows. @throws StoreError */
  merge<T>(work: () => T): T;
  /** @param also runs in the same transaction; what it writes is not replicated */
  commit(wallMs: number, ops: readonly Op[], also?: () => void): CommitOutcome;
  /** Tries a change on an empty copy of the schema. @throws SchemaRefusedError */
  prove(sources: readonly SchemaSource[], options: ApplyOptions): void;
}
