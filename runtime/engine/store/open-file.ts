/** Opens a database that no node is running on: a snapshot, a backup, or the file of a stopped node. */
import type { ActorId, NodeId } from "../../../core/base/ids.ts";
import { randomHexId } from "../../base/process/random.ts";
import { SqliteStore } from "./sqlite-store.ts";
import type { SqliteStoreOptions } from "./store-options.ts";

type Options = Omit<SqliteStoreOptions, "path" | "actor" | "node" | "lock">;

/**
 * Keeps the file's schema unless `options` has one. The ids are used only where the file needs new ones.
 * @throws StoreOpenError
 */
export function openStoreFile(path: string, options: Partial<Options> = {}): SqliteStore {
  const [actor, node] = [randomHexId() as ActorId, randomHexId() as NodeId];
  return new SqliteStore({ schema: null, ...options, path, actor, node, lock: false });
}
