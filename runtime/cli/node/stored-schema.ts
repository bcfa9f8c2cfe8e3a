/** Reads the schema stored in a node's database, as `CREATE` statements in creation order. */
import { openReader } from "../../store/local/reader.ts";

/** Does not write. @throws StoreOpenError */
export function storedSchema(path: string): string[] {
  const db = openReader(path);
  try {
    return db
      .prepare("SELECT sql FROM patina_object WHERE sql <> '' ORDER BY n")
      .pluck()
      .all() as string[];
  } finally {
    db.close();
  }
}
