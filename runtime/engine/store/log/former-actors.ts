/** Records this node's earlier actor ids. After a migration, the node converts their late writes like its own (TU06). */
import type { StatementCache } from "../../../base/sqlite/db.ts";

/** `head` is set if the file has since become another node's, as by a restore: only the versions up to there count. */
export const formerActorsTable =
  "CREATE TABLE IF NOT EXISTS patina_former_actor (actor INTEGER PRIMARY KEY, head INTEGER);";

export class FormerActors {
  readonly #statements: StatementCache;

  constructor(statements: StatementCache) {
    this.#statements = statements;
  }

  /** The last version of this actor that counts as this node's; 0 if none does. */
  headOf(actor: number): number {
    const sql = "SELECT head FROM patina_former_actor WHERE actor = ?";
    const head = this.#statements.pluck(sql).get(actor) as number | null | undefined;
    return head === null ? Infinity : (head ?? 0);
  }

  /** @param head null if all versions of the actor count */
  add(actor: number, head: number | null): void {
    this.#statements.get("REPLACE INTO patina_former_actor VALUES (?, ?)").run(actor, head);
  }

  /** Call when the file becomes another node's. */
  close(headOf: (actor: number) => number): void {
    const sql = "SELECT actor FROM patina_former_actor WHERE head IS NULL";
    for (const actor of this.#statements.pluck(sql).all() as number[])
      this.add(actor, headOf(actor));
  }

  /** Discards the actors from the time when the file belonged to another node. */
  discardClosed(): void {
    this.#statements.get("DELETE FROM patina_former_actor WHERE head IS NOT NULL").run();
  }
}
