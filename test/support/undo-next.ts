/** Undoes schema changes one after the other, naming each as an operator must. */
import type { SchemaUndoOptions } from "../../runtime/engine/service/node-service.ts";
import type { SqliteStore } from "../../runtime/engine/store/sqlite-store.ts";
import type { NodeStore } from "../../runtime/engine/writer/process/node-store.ts";

/** The name that a refused undo asks for; null if it asks for none. */
export function changeToName({ schemaChanges }: SqliteStore, wallMs: number): string | null {
  const found = schemaChanges.undoing.undoable(wallMs);
  return "why" in found && found.why === "another" ? found.next.name : null;
}

export function undoNext(node: NodeStore, options: Partial<SchemaUndoOptions> = {}) {
  return node.undoSchema({ change: changeToName(node.sqlite, Date.now()), ...options });
}
