/** The keys of SERIAL columns. */
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { removeDatabase } from "../../../../runtime/engine/writer/rebuild/database-files.ts";
import { schema, withoutSmall, Writes } from "../../../support/serial-writes.ts";
import type { WholeHost } from "../../../../runtime/lab/whole/hosts/host.ts";
import { onWholeNodes, simulated, sleep } from "../../../support/whole-cluster.ts";
import { plannedCluster, startedCluster } from "../../../support/whole/planned-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";
import { command, commit } from "../../../support/whole/steps.ts";

test("SQ06: a single node counts from 1 without gaps, also across claims and a restart", () =>
  simulated(async () => {
    const cluster = await startedCluster({ nodes: 1, schema });
    const writes = new Writes(cluster, poll);
    await writes.insert(0, "wide", 3000);
    await writes.insert(0);
    await cluster.stop(0);
    const node = await cluster.start(0);
    await writes.insert(0);
    expect(await node.rows("SELECT min(id), max(id) FROM item")).toEqual([[1, 20]]);
    expect(await node.rows("SELECT max(id) FROM wide")).toEqual([[2_999_001]]);
  }));

test("SQ06: a restored single node has small numbers left, and doctor names the sequence that has none", () =>
  simulated(async () => {
    const cluster = await startedCluster({ nodes: 1, schema });
    const run = (...args: string[]) => cluster.run(0, ...args);
    const writes = new Writes(cluster, poll);
    for (const table of ["item", "small"]) await writes.insert(0, table);
    const backup = join(cluster.dir, "backup.db");
    await run("backup", backup);
    await cluster.stop(0);
    removeDatabase(cluster.plan(0).dbPath);
    await run("restore", backup);
    const node = await cluster.start(0);
    await writes.insert(0, "small", 1);
    expect(await node.rows("SELECT max(id) FROM small")).toEqual([[257]]);
    const doctor = async () => (await run("doctor")).stdout;
    await poll(doctor).toMatch(/ok +sequences.*: 32510, for small_id_seq/);
    await node.commit(["SELECT setval('item_id_seq', 2147483647)"]);
    await poll(doctor).toMatch(/problem +sequences.*: 0, for item_id_seq/);
  }));

test("an export covers the numbers that another node gave, and leaves a SMALLSERIAL its range", () =>
  simulated(async () => {
    const [cluster, target] = [
      await startedCluster({ nodes: 2, schema }),
      await startedCluster({ nodes: 1, schema }),
    ];
    const writes = new Writes(cluster, poll);
    for (const i of [0, 1]) for (const table of ["item", "small"]) await writes.insert(i, table);
    await cluster.agree();
    const given = Number((await cluster.node(0).rows("SELECT max(id) FROM item"))[0]?.[0]);
    await cluster.node(0).commit(["DELETE FROM item"]);
    await cluster.agree();
    for (const i of [0, 1]) {
      const file = `${i}.db`;
      // Only the first node owns most of the small numbers, and so knows that no other has given them.
      const { status, stderr } = await cluster.run(i, "export", file);
      expect([status, /small_id_seq.*--allow-partial/s.test(stderr)]).toEqual([i, i === 1]);
      if (i === 1) await cluster.run(i, "export", file, "--allow-partial");
      copyFileSync(join(cluster.dir, file), join(target.dir, file));
      await target
        .node(0)
        .transact(["DELETE FROM item", "DELETE FROM small", "SELECT restartval('item_id_seq')"]);
      expect(await target.run(0, "import", file)).toMatchObject({
        status: 0,
      });
      for (const table of ["item", "small"]) await new Writes(target, poll).insert(0, table, 1);
      expect(await target.node(0).rows(`SELECT id > ${given} AND id < 3e6 FROM item`)).toEqual([
        [1],
      ]);
    }
  }));

test("SQ01, SQ07: two nodes that are cut off give distinct keys, also after a crash, until they run out", () =>
  simulated(async () => {
    const cluster = await startedCluster({ nodes: 2, schema });
    const writes = new Writes(cluster, poll);
    await writes.reservesFill();
    cluster.cut([[0], [1]]);
    for (const i of [0, 1]) for (const table of ["item", "small"]) await writes.insert(i, table);
    await cluster.stop(1, "SIGKILL");
    await cluster.start(1);
    await writes.insert(1);
    const refusal = await writes.attempt(1, "wide", 5000);
    expect(refusal).toContain(`is waiting for ${cluster.plan(0).dialled}`);
    const doctor = await cluster.run(1, "doctor");
    expect(doctor.stdout).toMatch(/sequences.*members that are away: 1/);
    cluster.heal();
    await cluster.meet();
    await Promise.all([0, 1].map((i) => writes.insert(i, "wide", 5000)));
    await cluster.node(0).commit(["SELECT setval('small_id_seq', 32766)"]);
    await cluster.agree();
    const last = await Promise.all([0, 1].map((i) => writes.attempt(i, "small", 1)));
    expect(last.sort()).toEqual(["ok", expect.stringContaining("no other node can spare one")]);
    await writes.expectAllKept();
  }));

test("SQ01, SQ03, SQ04: a restored backup, a copied file and a newcomer beside a dead host get keys of their own", () =>
  simulated(async () => {
    // Two restores may leave too few small numbers to fill every reserve.
    const cluster = await plannedCluster({ nodes: 4, schema: withoutSmall });
    const writes = new Writes(cluster, poll);
    const run = async (i: number, ...args: string[]): Promise<void> => {
      const finished = await cluster.run(i, ...args);
      expect(finished).toMatchObject({ status: 0 });
    };
    const allWriteApart = async (...nodes: number[]): Promise<void> => {
      await writes.reservesFill();
      cluster.cut(nodes.map((i) => [i]));
      for (const i of nodes) await writes.insert(i);
      cluster.heal();
      await writes.expectAllKept();
    };
    await Promise.all([0, 1, 2].map((i) => cluster.start(i)));
    await allWriteApart(0, 1, 2);
    const backup = join(cluster.dir, "backup.db");
    await run(1, "backup", backup);
    await allWriteApart(0, 1, 2);

    await cluster.stopAll("SIGTERM");
    for (const i of [1, 2]) removeDatabase(cluster.plan(i).dbPath);
    await run(1, "restore", backup);
    copyFileSync(cluster.plan(0).dbPath, cluster.plan(2).dbPath);
    cluster.cut([[0], [1], [2]]);
    await Promise.all([0, 1, 2].map((i) => cluster.start(i)));
    for (const refusal of await Promise.all([1, 2].map((i) => writes.attempt(i, "item", 1))))
      expect(refusal).toContain("has not joined");
    cluster.heal();
    await allWriteApart(0, 1, 2);

    await cluster.stop(0, "SIGKILL");
    await cluster.start(3);
    for (const i of [1, 2, 3]) await writes.insert(i);
    const dead = cluster.plan(0).dialled;
    // The witnesses claim without the dead leader, once its death is noticed.
    await poll(() => writes.attempt(3, "wide", 5000)).toBe("ok");
    // It is refused while the member is only suspect.
    const forget = () => cluster.node(3).post("/v1/members/forget", { name: dead });
    await poll(async () => (await forget()).status).toBe(200);
    await writes.insert(3, "wide", 5000);
    await writes.expectAllKept();
  }));

test("MR07: a node that reaches a minority forgets a member only if it is forced", () =>
  onWholeNodes({ hosts: 4 }, async ([a, b, c, d]) => {
    const forget = async ({ name }: WholeHost, ...flags: string[]) => {
      await poll(() => a.get("/v1/members/absent").then(({ text }) => text)).toContain(`"${name}"`);
      return await a.run("members", "forget", name, ...flags);
    };
    await b.stop("SIGKILL");
    expect(await forget(b)).toMatchObject({ code: 0, stderr: "" });
    await c.stop("SIGKILL");
    await sleep(60_000);
    const refused = { stdout: "", stderr: expect.stringMatching(/not reach a majority.*--force/s) };
    // The loss of d has not been noticed yet.
    d.machine.powerOff();
    expect(await forget(c)).toMatchObject(refused);
    await sleep(60_000);
    expect(await forget(c)).toMatchObject(refused);
    expect(await forget(c, "--force")).toMatchObject({ code: 0 });
    // It is one of two now, and has the first name.
    expect(await forget(d)).toMatchObject({ code: 0 });
  }));

test("MR07: of two nodes, only the first may forget the other, and not after a restart", () =>
  onWholeNodes({ hosts: 2 }, async ([a, b]) => {
    const refused = { stderr: expect.stringMatching(/not reach a majority.*--force/s) };
    await a.stop("SIGKILL");
    await sleep(60_000);
    expect(await b.run("members", "forget", a.name)).toMatchObject(refused);
    a.start();
    await sleep(60_000);
    // b sees a stop, and so counts as a majority for as long as it runs.
    await a.stop();
    b.machine.powerOff();
    a.start();
    await sleep(90_000);
    expect(await a.run("members", "forget", b.name)).toMatchObject(refused);
  }));

test("an export waits for a busy writer, instead of recording an earlier position of a sequence", () =>
  onWholeNodes(
    { hosts: 1, schema: "CREATE TABLE orders (id SERIAL PRIMARY KEY, n INT);" },
    async ([a]) => {
      await commit(a, ["INSERT INTO orders (n) VALUES (1)"]);
      await poll(async () => (await a.status()).sequences).toMatchObject([{ last: 1 }]);
      await commit(a, ["INSERT INTO orders (n) VALUES (2), (3)", "DELETE FROM orders"]);
      a.child("writer")?.kill("SIGSTOP");
      const exported = command(a, "export", "/dump.sql");
      await sleep(4000);
      expect((await a.status()).db.age_ms).toBeGreaterThanOrEqual(4000);
      a.child("writer")?.kill("SIGCONT");
      await exported;
      expect(a.machine.disk.read("/dump.sql")).toContain("VALUES ('orders_id_seq', 3)");
    },
  ));
