/** Reads the node's SQLite file, as a program on its host would, to see which writes have arrived. */
import { DatabaseSync, type StatementSync } from "node:sqlite";
import type { Write } from "./history.ts";

export class NodeFile {
  readonly #db: DatabaseSync;
  readonly #output: StatementSync;

  constructor(path: string) {
    this.#db = new DatabaseSync(path, { readOnly: true, timeout: 1000 });
    this.#output = this.#db.prepare("SELECT output FROM catalog_checks WHERE node = ? AND id = ?");
  }

  get checks(): number {
    return Number(this.#db.prepare("SELECT count(*) AS n FROM catalog_checks").get()?.["n"]);
  }

  /** Whether the file has the write, or a later one to the same check. */
  has({ host, check, number }: Write): boolean {
    return Number(this.#output.get(host.identity.name, check)?.["output"]) >= number;
  }

  [Symbol.dispose](): void {
    this.#db.close();
  }
}
