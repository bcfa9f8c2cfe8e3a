/** `patina agreement recover` on real nodes, with TLS and signatures. */
import { rmSync } from "node:fs";
import { expect, test } from "vitest";
import { voterFileOf } from "../../../runtime/engine/agreement/lazy-host.ts";
import { agreementCluster } from "../../support/agreement-cluster.ts";
import { clientsOf } from "./keys.ts";

test("without a majority only agreed keys stop, and recover takes them from the survivor", async () => {
  const group = await agreementCluster();
  const { cluster, order } = group;
  const { call, put, get, acquire, mirror, run } = clientsOf(group);
  const recover = { order: "recover", voters: ["n0", "n1", "n2"], old_voters_are_gone: true };
  await expect(order(recover)).rejects.toThrow("still has a majority");
  expect(await acquire(0, "locks/a")).toBe(true);
  const before = await get(0, "locks/a");
  await expect.poll(() => mirror(2)).toEqual({ "locks/a": "held" });
  await expect.poll(() => cluster.node(2).metric("patina_agreement_keys")).toBe(1);
  for (const i of [0, 1]) {
    await cluster.stop(i, "SIGKILL");
    rmSync(voterFileOf(cluster.plan(i).dbPath));
  }
  await cluster.startAll();
  expect(
    await Promise.all([
      call(2, "GET", "kv/locks/a?stale"),
      call(0, "PUT", "kv/locks/b", "1"),
      run(1, "agreement", "status"),
      order({ ...recover, old_voters_are_gone: false }).catch(String),
      order({ ...recover, voters: ["n0"] }).catch(String),
      put(0, "plain", "1"),
    ]),
  ).toMatchObject([
    expect.stringMatching(/^5/),
    expect.stringMatching(/^5/),
    { status: 1, stdout: expect.stringContaining("no leader") },
    expect.stringContaining("old_voters_are_gone"),
    expect.stringContaining("n2 has the newest keys"),
    "true",
  ]);
  await expect.poll(() => mirror(2)).toEqual({ "locks/a": "held", plain: "1" });
  const { stdout } = await run(
    0,
    "agreement",
    "recover",
    ...recover.voters,
    "--old-voters-are-gone",
  );
  expect(stdout).toMatch(/keys from n2.*no lock is granted for up to 180 s/s);
  expect((await get(1, "locks/a")).index).toBeGreaterThan(before.index + 1e4);
  expect([await acquire(1, "locks/a"), await acquire(1, "locks/new")]).toEqual([false, false]);
  expect(await put(1, "locks/b?cas=0", "1")).toBe("true");
  expect((await run(1, "doctor")).stdout).toMatch(/warning +agreement .*no lock is granted/);
  expect((await run(1, "lock", "--wait", "0", "new", "true")).stderr).toContain("after a recovery");
  await order({ ...recover, delay_ms: 0 });
  expect(await acquire(1, "locks/new")).toBe(true);
});
