/** `patina why` finds a write wherever it waits. `problems/writes.test.ts` has those that wait for a lost one. */
import { expect, test } from "vitest";
import type { RowDiagnosis } from "../../../../runtime/client/client.ts";
import type { WholeHost } from "../../../../runtime/lab/whole/hosts/host.ts";
import { delay, onWholeNodes, sleep } from "../../../support/whole-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";
import { command, commit } from "../../../support/whole/steps.ts";

const schema = `CREATE TABLE users (id INTEGER PRIMARY KEY NOT NULL, email TEXT UNIQUE, name TEXT);
CREATE TABLE flags (k BLOB NOT NULL, n TEXT NOT NULL, v TEXT, PRIMARY KEY (k, n));`;

/** Such as `a,b present; c missing versions_missing`. */
async function summary(host: WholeHost, table: string, key: unknown[]): Promise<string> {
  const found: RowDiagnosis = (await host.post(`/v1/why?table=${table}`, key)).required().json;
  return [
    ...found.groups.map(({ members, row, differs, findings }) =>
      [members.join(), row, ...differs, ...findings.map(({ cause }) => cause)].join(" "),
    ),
    ...found.unanswered.map(({ name, reason }) => `${name} ${reason}`),
  ].join("; ");
}

test("why names the members that lack a row or differ in it, and the cause", () =>
  onWholeNodes({ schema }, async ([a, b, c]) => {
    const user = (id: number, at = a) => summary(at, "users", [id]);
    await commit(c, ["INSERT INTO users VALUES (1, 'ann@x', 'Ann')"], "?wait=all");
    expect(await command(b, "why", "USERS", "1")).toMatch(
      /^a, b, c: the row, last written by c:1 at \S+\n {2}email = 'ann@x'\n {2}name = 'Ann'\nall members agree/,
    );
    expect(await user(9)).toBe("a,b,c missing");
    expect((await a.post("/v1/why?table=users", [1, 2])).text).toContain("has 1 column: id");
    expect((await a.post("/v1/why?table=nothing", [1])).status).toBe(404);

    await command(a, "canary", "start", "flags", "--first", "a");
    await commit(a, ["INSERT INTO flags VALUES (x'00ff', '007', 'on')"]);
    await sleep(1000);
    const held = await b.run("why", "flags", "x'00ff'", "007");
    expect(held.code).toBe(1);
    expect(held.stdout).toMatch(
      /b, c: no such row\n {2}why: a:\d+: held back by the canary table flags/,
    );

    const token = JSON.parse(
      await command(a, "token", "create", "reader", "--read", "flags", "--cluster", "--json"),
    ).token;
    const asReader = (query: string) =>
      a.post(`/v1/why?${query}`, [1], { headers: { authorization: `Bearer ${token}` } });
    expect((await asReader("table=users")).status).toBe(403);
    expect((await asReader("service=web")).status).toBe(403);

    expect(c.lockDatabase()).toBe(true);
    await commit(a, ["UPDATE users SET name = 'Anne' WHERE id = 1"], "?wait=1");
    expect(await user(1, c)).toBe("a,b present; c present name store_stalled");
    c.machine.disk.foreignLock?.release();
    await poll(() => user(1), { timeout: 60_000 }).toBe("a,b,c present");

    await commit(a, ["INSERT INTO users VALUES (2, 'bob@x', 'Bob')"]);
    await commit(a, ["DELETE FROM users WHERE id = 2"], "?wait=all");
    expect(await user(2)).toBe("a,b,c deleted");

    await Promise.all(
      [a, b].map((host, i) => commit(host, [`INSERT INTO users VALUES (${3 + i}, 'same@x', '')`])),
    );
    await sleep(2000);
    expect([await user(3), await user(4)].sort()).toEqual([
      "a,b,c aside conflicts",
      "a,b,c present",
    ]);

    // Host a still takes the others for alive, and knows of nothing that it lacks.
    for (const host of [b, c]) delay(host, a, () => 3_600_000);
    await commit(b, ["INSERT INTO users VALUES (5, 'eve@x', 'Eve')"]);
    const state = await command(a, "sync-state");
    expect(state).toMatch(/^a \(this node\) +\w{32} +\d+ +0 /m);
    expect(state).toMatch(/^b +\w{32} +\d+ +\? /m);
    expect(state).toContain("no answer: c ");
    expect(await user(5)).toMatch(/^a missing; b \w.*; c \w/);
  }));

test("a regional row neither leaves its region, nor counts as missing elsewhere", () => {
  const regional = "CREATE TABLE s /* patina: regional */ (id TEXT PRIMARY KEY NOT NULL, v TEXT);";
  return onWholeNodes({ hosts: 0, schema: regional }, async (_, cluster) => {
    const a = cluster.addHost("a", { "gossip.region": "eu" });
    const b = cluster.addHost("b", { "gossip.region": "us" });
    await cluster.found();
    await commit(a, ["INSERT INTO s VALUES ('x', 'secret')"]);
    expect([await summary(a, "s", ["x"]), await summary(b, "s", ["x"])]).toEqual([
      "a present",
      "b missing",
    ]);
    const { asked } = (await b.get("/v1/status?ask_members=true")).json;
    expect(asked[0]).toEqual({ name: "a", heads: {}, reason: null });
  });
});
