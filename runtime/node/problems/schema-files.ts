/** Compares the schema files, as they are on the disk now, with the cluster's schema. */
import { type SchemaSource, splitSchema } from "../../../core/schema/schema-source.ts";
import { closing } from "../../base/closing.ts";
import { configuredSchema } from "../../engine/catalog/schema.ts";
import { ConfigError } from "../../engine/config/config-error.ts";
import type { NodeConfig } from "../../engine/config/node-config.ts";
import { StoreOpenError } from "../../engine/store/database/open-database.ts";
import { openReader } from "../../engine/store/local/reader.ts";

export class SchemaFiles {
  #last: { readonly key: string; readonly unlike: readonly string[] | null } | null = null;

  /**
   * @param schemaVersion of the database. Nothing is parsed again while it and the files stay the same.
   * @returns one line per difference; null if the files or the database cannot be read
   */
  async compare(config: NodeConfig, schemaVersion = 0): Promise<readonly string[] | null> {
    try {
      const files = configuredSchema(config);
      const key = JSON.stringify([schemaVersion, files]);
      if (this.#last?.key !== key)
        this.#last = { key, unlike: await differences(files, config.db.path) };
      return this.#last.unlike;
    } catch (error) {
      if (error instanceof ConfigError || error instanceof StoreOpenError) return null;
      throw error;
    }
  }
}

async function differences(files: readonly SchemaSource[], path: string): Promise<string[] | null> {
  // Loaded late, since most nodes never need it outside the writer.
  const { unlikeCluster } = await import("../../engine/store/schema/cluster-sources.ts");
  const own = splitSchema(files.filter((file) => file.builtIn !== true));
  const builtIn = splitSchema(files.filter((file) => file.builtIn === true));
  if (!own.ok || !builtIn.ok) return null;
  using db = closing(openReader(path));
  return unlikeCluster(db, own.objects, builtIn.objects).map(({ what }) => what);
}
