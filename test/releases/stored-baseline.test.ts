/** Files of the last release with rows that have no name: those of a lone node, and the copies of a key change. */
import { rmSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { afterAll, describe, expect, onTestFinished, test } from "vitest";
import { lastRelease, unpackRelease } from "../../bench/common/releases.ts";
import type { ActorId } from "../../core/base/ids.ts";
import type { SqliteStore } from "../../runtime/engine/store/sqlite-store.ts";
import { openStoreFile } from "../../runtime/engine/store/open-file.ts";
import { NodeStore } from "../../runtime/engine/writer/process/node-store.ts";
import { testFolder } from "../support/folders.ts";
import { skipFor } from "../support/needs.ts";
import { FileNode } from "../unit/runtime/engine/writer/rebuild/returning-nodes.ts";

const dir = unpackRelease(lastRelease);
afterAll(() => {
  if (dir !== null) rmSync(dir, { recursive: true });
});

const table = (key: string): string =>
  `CREATE TABLE t (k TEXT NOT NULL, j TEXT NOT NULL, v TEXT, PRIMARY KEY (${key}))`;
const schema = [table("k")];
const insert = (...keys: string[]): string =>
  `INSERT INTO t VALUES ${keys.map((k) => `('${k}', '${k}', 'old')`).join()}`;
const overwrite = (k: string, v: string): string =>
  `REPLACE INTO t VALUES ('${k}', '${k}', '${v}')`;
const update = (k: string, v: string): string => `UPDATE t SET v = '${v}' WHERE k = '${k}'`;
const remove = (k: string): string => `DELETE FROM t WHERE k = '${k}'`;
const rows = (node: FileNode): string[] =>
  node.ask("SELECT k || ' ' || v FROM t ORDER BY k").flat() as string[];

function openReleased(path: string, options: Parameters<typeof openStoreFile>[1]): SqliteStore {
  const released = createRequire(import.meta.url)(`${dir}/runtime/engine/store/open-file.ts`) as {
    openStoreFile: typeof openStoreFile;
  };
  return released.openStoreFile(path, { synchronous: "off", ...options });
}

/** Lets the release write a file. @returns its path */
function written(write: (old: SqliteStore, sql: (text: string) => void) => void): string {
  const path = join(testFolder(), "state.db");
  const old = openReleased(path, { schema });
  let nowMs = Date.now() - 60_000;
  write(old, (text) => expect(old.commitSql((nowMs += 10), [text]).type).toBe("committed"));
  // As in a crash, so that the last versions are only in the log.
  old.abandon();
  return path;
}

const origins: Record<string, (keys: string[]) => string> = {
  "a lone node's rows": (keys) => written((_, sql) => keys.forEach((k) => sql(insert(k)))),
  "the copies of a key change": (keys) =>
    written((old, sql) => {
      (old as SqliteStore & { nameLives(isAllowed: boolean): void }).nameLives(true);
      sql(insert(...keys));
      const changed = old.changeSchema(Date.now() - 1000, [table("k, j")], { mayDrop: () => true });
      expect(changed.type).toBe("committed");
    }),
};

describe(
  "a file of the last release",
  skipFor(dir === null ? `needs the commit ${lastRelease}` : null),
  () => {
    test.each(Object.keys(origins))(
      "CT16, CR39: %s keep their deletes and updates through purges on both sides",
      async (origin) => {
        const path = origins[origin]?.(["a", "b", "c", "d", "e"]);
        const [centre, branch] = [new FileNode(schema, { path }), new FileNode(schema)];
        await branch.rebuildFrom(centre);
        centre.write(remove("a"), update("b", "centre"), update("c", "centre"), remove("e"));
        branch.write(
          update("a", "branch"),
          remove("b"),
          update("d", "branch"),
          overwrite("e", "anew"),
        );
        branch.collect(10);
        centre.collect(20);
        for (const node of [centre, branch]) node.crash();
        await branch.returnTo(centre);
        for (const node of [centre, branch])
          expect([rows(node), node.leftOut]).toEqual([["c centre", "d branch", "e anew"], []]);
      },
    );

    test("CT16, CT29: a row that it never handed over is listed, and can be applied", async () => {
      const centre = new FileNode(schema);
      const path = written((old, sql) => {
        sql(insert("seen"));
        centre.store.receive(
          Date.now(),
          old.serve([{ actor: old.actor, from: 1, to: 1 }], 1e6).chunks,
          [],
        );
        sql(insert("unsent"));
      });
      const branch = new FileNode(schema, { path });
      centre.collect();
      await branch.returnTo(centre);
      expect(branch.leftOut).toEqual([
        '{"k":"unsent"} write {"j":"unsent","v":"old"} maybe deleted',
      ]);
      expect(rows(centre)).toEqual(["seen old"]);
      const { actor } = branch.store;
      branch.store.close();
      const node = new NodeStore({ path, actor, schema }, () => {});
      onTestFinished(() => node.sqlite.close());
      const { versions } = node.applyLeftOut([1], {
        recreated: false,
        overwrite: true,
        absent: false,
      });
      centre.store.receive(
        Date.now(),
        versions.flatMap(({ chunks }) => chunks),
        [],
      );
      expect(rows(centre)).toEqual(["seen old", "unsent old"]);
    });

    test.each([undefined, "node"] as const)(
      "TU06: still tells which actors were its node's (renewed: %s)",
      (renew) => {
        const actors: ActorId[] = [];
        const path = written((old, sql) => {
          sql(insert("a"));
          actors.push(old.actor);
        });
        for (const how of ["node", "actor"] as const) {
          const old = openReleased(path, { renew: how });
          old.commitSql(Date.now(), [insert(how)]);
          actors.push(old.actor);
          old.close();
        }
        const store = openStoreFile(path, renew === undefined ? {} : { renew });
        onTestFinished(() => store.close());
        const { engine } = store;
        const heads = actors.map((actor) =>
          engine.formerActors.headOf(engine.actors.findOrAdd(actor).n),
        );
        // The first wrote into the file before a restore, so its later versions are another node's.
        expect(heads).toEqual(renew === undefined ? [1, Infinity, Infinity] : [1, 1, 1]);
      },
    );
  },
);
