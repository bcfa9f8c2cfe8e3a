import { expect, test } from "vitest";
import { Cluster, create, lock, outcome, set } from "./cluster.ts";

/** Restarts voters with their files. @param to the new node of each; null leaves a voter down */
function moved(to: readonly (number | null)[]): Cluster {
  const cluster = new Cluster(to.length);
  for (const command of [create("a"), create("b"), lock("k", "a")]) cluster.ask(command);
  const [{ group }, files] = [cluster, to.map((_, n) => cluster.files.get(n))];
  for (const n of to.keys()) cluster.wipe(n);
  for (const [n, there] of to.entries()) if (there !== null) cluster.wipe(there, files[n]);
  cluster.publish(group);
  cluster.pass(6000);
  return cluster;
}

test.each([[[2]], [[0, 1, 3]], [[1, 0, 2]], [[1, 2, 0]], [[3, 4, 0]], [[3, 4, null]]])(
  "AG26: voters that restart at the nodes %j keep their locks",
  (to) => {
    const cluster = moved(to);
    expect(outcome(cluster.ask(lock("k", "b"), 1, 500))).toBe("held");
    expect(cluster.group.voters.map(({ address }) => Number(address))).toEqual(
      to.map((n) => n ?? 2),
    );
  },
);

test("AG26: the group can be changed after a voter has taken the address of one that is down", () => {
  const cluster = moved([0, 2, null]);
  const { version, wanted } = cluster.group;
  expect(outcome(cluster.ask({ op: "configure", version, wanted, prefixes: ["k", "l"] }))).toBe(
    "ok",
  );
});

test.each([0, 1])("AG27: an image of the running voter %i never votes, and is told so", (n) => {
  const cluster = new Cluster();
  const [{ group }, effects] = [cluster, new Set<string>()];
  cluster.wipe(3, cluster.files.get(n));
  cluster.observe = (all, at) => {
    if (at === 3)
      for (const one of all) effects.add(one.type === "send" ? one.message.kind : one.type);
  };
  cluster.pass(6000);
  expect([...effects]).toEqual(["who", "copy"]);
  expect([outcome(cluster.ask(set("k"))), cluster.group]).toEqual(["ok", group]);
});
