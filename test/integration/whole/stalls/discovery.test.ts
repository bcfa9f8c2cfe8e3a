/** Discovery does not wait for the database. */
import { existsSync } from "node:fs";
import Database from "better-sqlite3";
import { expect, test } from "vitest";
import { databaseFile, type WholeHost } from "../../../../runtime/lab/whole/hosts/host.ts";
import { onWholeNodes, sleep, timeoutSignal } from "../../../support/whole-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";
import { commit, start } from "../../../support/whole/steps.ts";
import { listNothing, lists } from "../problems/listed.ts";
import { schema, sicknesses } from "./sickness.ts";

const options = { schema, catalog: true };
const routes = "SELECT address FROM catalog_health WHERE service = 'web' AND state <> 'critical'";
const byKey = `SELECT n.address FROM catalog_checks c JOIN catalog_nodes n ON n.name = c.node WHERE status = 'passing'`;

async function agent(host: WholeHost, path: string, body?: object): Promise<void> {
  (await host.consul("PUT", `/v1/agent/${path}`, body, { signal: timeoutSignal(3000) })).required();
}

const register = (host: WholeHost) =>
  agent(host, "service/register", { name: "web", check: { ttl: "1h", status: "passing" } });
const addressesOf = (...hosts: WholeHost[]) => hosts.map(({ machine }) => machine.ip).join();

/** The rows of a live query; null until the first have come. */
function follow(host: WholeHost, sql: string) {
  const live: { rows: string[][] | null } = { rows: null };
  void host.client().then(async (client) => {
    for await (const { rows } of client.subscribe(sql)) live.rows = rows as string[][];
  });
  return live;
}

/** Asks these hosts in every way. @returns a function that gives the distinct answers */
function watch(hosts: readonly WholeHost[], queries = [routes, byKey]) {
  const live = hosts.flatMap((host) => queries.map((sql) => follow(host, sql)));
  return async () => {
    const answers: (readonly string[])[] = live.map(({ rows }) => rows?.flat() ?? ["no rows"]);
    for (const host of hosts) {
      const { json } = await host.consul("GET", "/v1/health/service/web?passing");
      answers.push(json.map(({ Node }: { Node: { Address: string } }) => Node.Address));
      answers.push((await host.dig("web.service.consul")).addresses);
      for (const sql of queries) answers.push((await host.rows(sql)).flat());
    }
    return [...new Set(answers.map((one) => one.toSorted().join()))];
  };
}

function inFile({ machine }: WholeHost): string {
  const db = new Database(machine.disk.realPath(databaseFile), { readonly: true });
  const addresses = db.prepare(`${routes} ORDER BY 1`).pluck().all().join();
  db.close();
  return addresses;
}

test.each(Object.entries(sicknesses))(
  "ST03, ST04, ST05, CA11: all nodes follow checks and hosts while one has %s",
  (_, sicken) =>
    onWholeNodes(options, async ([a, b, c]) => {
      const [offers, ofSurvivors] = [watch([a, b, c]), watch([a, c], [routes])];
      for (const host of [a, b, c]) await register(host);
      await poll(offers).toEqual([addressesOf(a, b, c)]);
      const cure = sicken(c);
      await Promise.all([agent(c, "check/fail/service:web"), sleep(3000)]);
      expect(await offers()).toEqual([addressesOf(a, b)]);
      expect([a, b].map(inFile)).toEqual([addressesOf(a, b), addressesOf(a, b)]);
      await lists(a, "member_stalled", "member c is stalled");

      await agent(c, "check/pass/service:web");
      await agent(a, "service/deregister/web");
      await sleep(1500);
      expect(await offers()).toEqual([addressesOf(b, c)]);
      // What only a real table can answer comes from the file.
      expect(await c.rows("SELECT count(rowid) FROM catalog_checks")).toEqual([[3]]);

      await b.stop("SIGKILL");
      await sleep(3000);
      expect(await ofSurvivors()).toEqual([addressesOf(c)]);
      cure();
      await start(b);
      await listNothing(a, b, c);
      expect(await ofSurvivors()).toEqual([addressesOf(b, c)]);
      expect(inFile(c)).toBe(addressesOf(b, c));
    }),
);

test.each(Object.entries(sicknesses))(
  "CA11: no former status returns at the end of %s",
  (_, sicken) =>
    onWholeNodes({ ...options, hosts: 2 }, async (hosts) => {
      for (const host of hosts) await register(host);
      await sleep(1000);
      const cure = sicken(hosts[0]);
      for (const status of ["fail", "pass"]) {
        for (const host of hosts) await agent(host, `check/${status}/service:web`);
        await sleep(2000);
      }
      const live = hosts.map((host) => follow(host, byKey));
      await poll(() => live.map(({ rows }) => rows?.length)).toEqual([2, 2]);
      cure();
      for (let ms = 0; ms < 8000; ms++) {
        if (live.some(({ rows }) => rows?.length !== 2)) break;
        await sleep(1);
      }
      expect(live.map(({ rows }) => rows?.length)).toEqual([2, 2]);
      await poll(() => hosts.map(inFile)).toEqual(hosts.map(() => addressesOf(...hosts)));
    }),
);

test.each([
  ["pass", "fail"],
  ["fail", "pass"],
])(
  "ST03, ST05: a check returns to %s on a host that stores it, but cannot merge its deputy's write",
  (first, second) =>
    onWholeNodes({ ...options, hosts: 2 }, async ([a, b]) => {
      const { disk } = b.machine;
      const offers = watch([a], [routes]);
      const report = async (status: string): Promise<void> => {
        await Promise.all([agent(b, `check/${status}/service:web`), sleep(3000)]);
        const expected = status === "pass" ? addressesOf(a, b) : addressesOf(a);
        expect([...(await offers()), inFile(a)]).toEqual([expected, expected]);
      };
      for (const host of [a, b]) await register(host);
      await report(first);
      disk.isNearlyFull = true;
      const makeRoom = sicknesses["a full disk"](b);
      await commit(a, ["INSERT INTO items VALUES (1, randomblob(200000))"]);
      await report(second);
      makeRoom();
      await report(first);
      await lists(a, "member_stalled", "member b is stalled");
      disk.isNearlyFull = false;
      await poll(() => b.isReady()).toBe(true);
      await report(first);
      await report("pass");
      await listNothing(a, b);
    }),
);

test("CA12: a failure that a stalled node has acknowledged survives its restart", () =>
  onWholeNodes({ ...options, hosts: 1 }, async ([a]) => {
    await register(a);
    sicknesses["an endless write"](a);
    await sleep(100);
    await agent(a, "check/fail/service:web");
    await a.stop("SIGKILL");
    await start(a);
    await sleep(2000);
    expect(inFile(a)).toBe("");
  }));

test("CA12: while all writers are busy, services register, stay listed and survive a crash", () =>
  onWholeNodes({ ...options, hosts: 2 }, async ([a, b]) => {
    await register(a);
    const [cure] = [a, b].map(sicknesses["an endless write"]);
    await register(b);
    await agent(a, "service/maintenance/web?enable=true");
    await poll(watch([a, b], [routes]), { timeout: 2000 }).toEqual([addressesOf(b)]);
    await sleep(90_000);
    expect([await a.isReady(), await b.isReady()]).toEqual([true, true]);
    await b.stop("SIGKILL");
    cure!();
    await start(b);
    await poll(() => [a, b].map(inFile)).toEqual([addressesOf(b), addressesOf(b)]);
    const hasFile = ({ machine }: WholeHost) =>
      existsSync(machine.disk.realPath(`${databaseFile}-registrations`));
    await poll(() => [a, b].map(hasFile)).toEqual([false, false]);
  }));

test("ST05: an instance that an operator removes from a stalled host stays removed", () =>
  onWholeNodes({ ...options, hosts: 2 }, async ([a, b]) => {
    sicknesses["an endless write"](b);
    await register(b);
    await poll(() => inFile(a)).toBe(addressesOf(b));
    (await a.consul("PUT", "/v1/catalog/deregister", { Node: "b", ServiceID: "web" })).required();
    const offers = watch([a]);
    await sleep(5000);
    expect([...(await offers()), inFile(a)]).toEqual(["", ""]);
  }));

test.each([
  ["reads the catalog", "SELECT count(*) FROM catalog_health", true],
  ["changes the catalog", "UPDATE catalog_checks SET notes = 'new'", false],
])("CA11: checks pass an open migration that %s", (_, sql, reachesFile) =>
  onWholeNodes({ ...options, hosts: 2 }, async ([a, b]) => {
    const offers = watch([a, b]);
    for (const host of [a, b]) await register(host);
    await a.session().query(`BEGIN; ALTER TABLE items ADD COLUMN note text; ${sql}`);
    await Promise.all([agent(b, "check/fail/service:web"), sleep(3000)]);
    expect(await offers()).toEqual([addressesOf(a)]);
    expect(inFile(b) === addressesOf(a)).toBe(reachesFile);
  }),
);

test("a host with a runaway registrar is named", () =>
  onWholeNodes({ ...options, hosts: 1 }, async ([a]) => {
    await commit(a, [
      `WITH RECURSIVE s(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM s WHERE i < 10000)
       INSERT INTO catalog_instances (node, id, service) SELECT 'runaway', i, 'web' FROM s`,
    ]);
    await lists(a, "catalog_crowded", "runaway has 10001 instances");
  }));
