import { describe, expect, test, vi } from "vitest";
import { WalUpkeep } from "../../../../../../runtime/engine/writer/process/wal-upkeep.ts";
import { storeFiles } from "../../store/files.ts";

describe("the write-ahead log", () => {
  const files = storeFiles(["CREATE TABLE t (id INTEGER PRIMARY KEY)"]);

  function started() {
    const { engine, file } = files.open("a", { synchronous: "off" });
    const syncs = vi.spyOn(file, "syncWalSoon").mockReturnValue();
    engine.db.exec("CREATE TABLE patina_filler (v)");
    const write = (pages: number) =>
      engine.db.exec(`INSERT INTO patina_filler VALUES (zeroblob(${pages} * 4096))`);
    return { file, syncs, write, wal: new WalUpkeep(file) };
  }

  test("is only synced while writes go on, and copied once they pause", () => {
    const { file, syncs, write, wal } = started();
    write(1500);
    wal.run(true);
    wal.run(true);
    expect(syncs).toHaveBeenCalledTimes(2);
    expect(file.walPagesLeft()).toBeGreaterThan(1500);
    wal.run(false);
    expect(file.walPagesLeft()).toBe(0);
  });

  test("is copied amid writes if much of it is new, whatever the size of its file", () => {
    const { file, write, wal } = started();
    write(4000);
    wal.run(true);
    expect(wal.isDue).toBe(true);
    wal.run(true);
    expect(file.walPagesLeft()).toBe(0);
    write(10);
    wal.run(true);
    expect(wal.isDue).toBe(false);
  });
});
