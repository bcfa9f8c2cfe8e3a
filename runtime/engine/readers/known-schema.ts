/**
 * One process's cached view of the schema. A statement may run into a newer schema before the change is announced; the
 * schema is then re-read from the database.
 */
import { isDeepStrictEqual } from "node:util";
import type { SchemaInfo, ServiceError } from "../service/node-service.ts";
import type { InlineReader } from "./inline-reader.ts";

export class KnownSchema {
  readonly #inlineReader: InlineReader;
  readonly #listeners = new Set<() => void>();
  #now: SchemaInfo = { statements: [], hash: "0000000000000000", tables: [], version: -1 };

  constructor(inlineReader: InlineReader) {
    this.#inlineReader = inlineReader;
  }

  get now(): SchemaInfo {
    return this.#now;
  }

  on(changed: () => void): () => void {
    this.#listeners.add(changed);
    return () => this.#listeners.delete(changed);
  }

  /** @param stored the schema as the store reported it; the database may already have a newer one. */
  take(stored: Omit<SchemaInfo, "version">): void {
    const before = this.#now;
    const { statements, version } = this.#inlineReader.schema() ?? { ...before, ...stored };
    this.#now = { ...stored, statements, version };
    if (isDeepStrictEqual(statements, before.statements)) return;
    this.#inlineReader.discard();
    for (const changed of this.#listeners) changed();
  }

  /** Re-reads the schema if the error says that it has changed. */
  learnFrom({ code }: ServiceError): void {
    if (code === "schema_changed") this.take(this.#now);
  }

  /** Returns the query's result, and passes any error to `learnFrom` first. @throws ServiceError */
  async learning<T>(query: Promise<T>): Promise<T> {
    try {
      return await query;
    } catch (error) {
      this.learnFrom(error as ServiceError);
      throw error;
    }
  }
}
