/**
 * Caches images of empty databases for simulated nodes. Creating the tables takes a fifth of a short run, and always gives the
 * same file except for the actor and node ids.
 */
import { writeFileSync } from "node:fs";
import type { Db } from "../../base/sqlite/db.ts";
import type { SqliteStore } from "../../engine/store/sqlite-store.ts";
import type { SqliteStoreOptions } from "../../engine/store/store-options.ts";

export class EmptyImages {
  readonly #images = new Map<string, Buffer>();

  /** Makes a store where there is no file. `open` must call `prepare` before the store reads its state. */
  create<Store extends SqliteStore>(
    { path, actor, node, schema, region }: SqliteStoreOptions,
    open: (prepare?: (db: Db) => void) => Store,
  ): Store {
    const key = JSON.stringify([schema, region]);
    const image = this.#images.get(key);
    if (image === undefined) {
      const store = open();
      this.#images.set(key, store.engine.db.serialize());
      return store;
    }
    writeFileSync(path, image);
    return open((db) => {
      db.prepare("UPDATE patina_state SET actor = ?, node = ?").run(actor, node);
      db.prepare("UPDATE patina_actor SET actor = ?").run(actor);
    });
  }
}
