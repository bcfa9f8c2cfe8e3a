/** Problems with writes that a node holds, but cannot apply. */
import { expect, test } from "vitest";
import { delay, onWholeNodes, sleep, until } from "../../../support/whole-cluster.ts";
import { command, commit } from "../../../support/whole/steps.ts";
import { listNothing, lists } from "./listed.ts";

const schema = "CREATE TABLE kv (k TEXT PRIMARY KEY NOT NULL, v TEXT, n INTEGER);";

test("an update whose row is lost is reported as waiting, and as left out once the lost hosts are forgotten", () =>
  onWholeNodes({ schema }, async ([a, b, c]) => {
    // With this write, a learns the key of c.
    await commit(c, ["INSERT INTO kv (k) VALUES ('first')"], "?wait=all");
    await a.stop();
    await commit(b, ["INSERT INTO kv VALUES ('k', 'old', 0)"], "?wait=1");
    b.machine.powerOff();
    await lists(c, "member_down");
    // Host a returns on a slow link. It gets the next write of c, but its request for the insert never arrives.
    delay(a, c, () => 400);
    a.start();
    await until("c has met a", async () => (await c.status()).members.alive === 2);
    delay(a, c, () => 3_600_000);
    await sleep(300);
    await commit(c, ["UPDATE kv SET v = 'new' WHERE k = 'k'"]);
    await sleep(1000);
    c.machine.powerOff();
    await lists(a, "versions_waiting", "1 version of c");
    await lists(a, "member_down", "members b, c");
    const why = async (key: string) =>
      (await (await a.client()).whyRow("kv", [key])).groups[0]?.findings;
    expect(await why("k")).toMatchObject([
      { cause: "versions_waiting", reason: expect.stringMatching(/^c:2: /) },
    ]);
    expect(await why("other")).toEqual([]);
    // From here, a cannot tell whether they are lost or it is cut off.
    for (const { remedy } of await a.problems()) expect(remedy).not.toContain("members forget");
    expect((await a.run("members")).stderr).toContain("may be the one that is cut off");
    for (const { name } of [b, c]) await command(a, "members", "forget", name, "--force");
    await lists(a, "writes_left_out", "1 acknowledged write");
    expect(await why("k")).toMatchObject([{ cause: "writes_left_out" }]);
    await command(a, "left-out", "discard", "--all");
    await listNothing(a);
    expect(await a.rows("SELECT k FROM kv")).toEqual([["first"]]);
  }));
