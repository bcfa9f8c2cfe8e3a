/** A whole cluster goes back to a backup while one of its nodes is forgotten, and still runs. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { printedJson } from "../../../support/patina-process.ts";
import { simulated } from "../../../support/whole-cluster.ts";
import { startedCluster } from "../../../support/whole/planned-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";

test("a cluster is reset to a backup, and no node brings back the discarded writes", () =>
  simulated(async () => {
    const cluster = await startedCluster({ nodes: 3 });
    const keysAt = async (i: number): Promise<unknown> =>
      (await cluster.node(i).rows("SELECT k FROM kv ORDER BY k")).flat();
    const write = (i: number, key: string): Promise<unknown> =>
      cluster
        .node(i)
        .transact([["INSERT INTO kv VALUES (?, '1')", [key]]], "?wait=all&wait_timeout=60");
    await write(1, "kept");
    // The backup then has no signature for that row, and no second member can confirm it.
    expect((await cluster.run(0, "purge")).status).toBe(0);
    const file = join(cluster.dir, "copy.db");
    expect((await cluster.run(0, "backup", file)).status).toBe(0);
    await write(0, "left out");
    await write(1, "left out too");
    const running = await cluster.run(0, "reseed", file);
    expect([running.status, running.stderr]).toEqual([1, expect.stringContaining("stop it")]);
    await cluster.node(0).end("SIGTERM");
    await cluster.node(1).end("SIGKILL");

    // What cannot be put in place changes nothing.
    const scrap = join(cluster.dir, "scrap.db");
    writeFileSync(scrap, Buffer.from(readFileSync(file)).fill(1, 8000, 40_000));
    const damaged = await cluster.run(0, "reseed", scrap);
    expect([damaged.status, damaged.stderr]).toEqual([1, expect.stringContaining("is damaged")]);
    expect(existsSync(join(cluster.dir, "n0.db"))).toBe(true);

    // The third one still runs.
    const first = await cluster.run(0, "reseed", file, "--json");
    expect(first.stderr).toMatch(/kv +1 +rows/);
    const { reseed_id: id, former } = printedJson(first) as { reseed_id: number; former: string };
    expect(existsSync(join(former, "n0.db"))).toBe(true);
    await cluster.start(0);
    const second = await cluster.run(1, "reseed", "--join", `${id}`);
    expect([second.status, second.stdout]).toEqual([0, expect.stringContaining("n1.db: empty")]);
    const again = await cluster.run(1, "reseed", "--join", `${id}`);
    expect([again.status, again.stdout]).toEqual([
      0,
      expect.stringContaining("nothing was changed"),
    ]);
    await cluster.start(1);
    await poll(() => keysAt(1)).toEqual(["kept"]);
    expect(await keysAt(0)).toEqual(["kept"]);
    await cluster.node(1).commit(["INSERT INTO kv VALUES ('new', '1')"]);
    await poll(() => keysAt(0)).toEqual(["kept", "new"]);
    await poll(async () => (await cluster.node(2).status()).unreadable).toContain(`--join ${id}`);
    const inside = await cluster.run(2, "query", "--allow-incomplete", "SELECT k FROM kv");
    expect(inside.stdout).toContain("left out too");

    // It is told of the others by a configuration for all, and still cannot bring its rows along.
    await cluster.node(2).end("SIGTERM");
    const told = ["--set", `gossip.reseed_id=${id}`];
    const refusal: unknown = await cluster.start(2, told).catch((error: unknown) => error);
    expect(refusal).toMatchObject({
      exitCode: 3,
      message: expect.stringContaining(`patina reseed --join ${id}`),
    });
    expect((await cluster.run(2, "reseed", "--join", `${id}`)).status).toBe(0);
    await cluster.start(2, told);
    await poll(() => keysAt(2)).toEqual(["kept", "new"]);
    await cluster.agree();
  }));

test("a revert after a reseed neither restores nor awaits the writes that the reseed has discarded", () =>
  simulated(async () => {
    const cluster = await startedCluster({ nodes: 2 });
    const write = (i: number, sql: string): Promise<unknown> =>
      cluster.node(i).transact([sql], "?wait=all&wait_timeout=60");
    const latestOf = async (i: number) => {
      const history = printedJson(await cluster.run(i, "history", "--node", `n${i}`, "--json"));
      return (history["transactions"] as [{ id: string; time: string }])[0];
    };
    const rows = () => cluster.node(0).rows("SELECT k, v FROM kv ORDER BY k");
    await write(0, "INSERT INTO kv VALUES ('a', 'good'), ('b', 'good')");
    await write(1, "UPDATE kv SET v = 'in the backup' WHERE k = 'b'");
    const { time: since } = await latestOf(1);
    const file = join(cluster.dir, "copy.db");
    expect((await cluster.run(0, "backup", file)).status).toBe(0);
    for (const i of [0, 1, 1]) await write(i, "UPDATE kv SET v = 'discarded'");
    await cluster.stopAll("SIGTERM");
    const id = printedJson(await cluster.run(0, "reseed", file, "--json"))["reseed_id"];
    await cluster.run(1, "reseed", "--join", String(id));
    await cluster.startAll();
    await poll(() => cluster.isReady()).toBe(true);

    await write(0, "UPDATE kv SET v = 'bad' WHERE k = 'a'");
    const [{ id: bad }, { id: discarded }] = [await latestOf(0), await latestOf(1)];
    expect((await cluster.run(0, "revert", bad, "--yes")).status).toBe(0);
    expect(await rows()).toEqual([
      ["a", "good"],
      ["b", "in the backup"],
    ]);
    expect(await cluster.run(0, "revert", discarded, "--yes")).toMatchObject({
      status: 1,
      stderr: expect.stringContaining(`a restore or reseed has undone ${discarded}`),
    });
    const period = await cluster.run(0, "revert", "--node", "n1", "--since", since, "--yes");
    const note = "note: a restore or reseed has undone 2 transactions of n1";
    expect(period.stdout, period.stderr).toContain(note);
    await poll(rows).toEqual([
      ["a", "good"],
      ["b", "good"],
    ]);
  }));
