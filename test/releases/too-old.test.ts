/** A running node of release 0.5.0 is refused, and joins once this release runs on its files. */
import { expect, test } from "vitest";
import { lastRelease } from "../../bench/common/releases.ts";
import { skipFor } from "../support/needs.ts";
import { plannedCluster } from "../support/node-process.ts";
import { releasedProgram } from "./sources.ts";

const [tooOld, last] = [await releasedProgram("316f28c5"), await releasedProgram(lastRelease)];
const needs = skipFor(tooOld && last ? null : "needs the commits of 0.5.0 and the last release");

test(
  "SW44: a node of 0.5.0 is refused by name, although another member lists it",
  needs,
  async () => {
    const cluster = await plannedCluster();
    const programs = [last, last, tooOld] as string[];
    await Promise.all([0, 2].map((i) => cluster.start(i, [], { program: programs[i] as string })));
    await cluster.node(2).commit(["INSERT INTO kv (k, v) VALUES ('a', 'old')"], "?wait=1");
    const node = await cluster.start(1);
    const problems = async () =>
      (await node.status()).problems.map(({ code, message }) => `${code}: ${message}`).join();
    const members = async () =>
      (await node.get<{ name: string }[]>("/v1/members")).map(({ name }) => name).toSorted();

    await expect.poll(problems).toContain("release_too_old:");
    await expect.poll(problems).toMatch(/release 0\.5\.0 or earlier: node n2 at 127\./);
    const refusal = /node n2 at \S+ runs release 0\.5\.0 or earlier; stop it, and start/;
    for (const i of [1, 2]) await expect.poll(() => cluster.log(i)).toMatch(refusal);
    await expect.poll(members).toEqual(["n0", "n1"]);
    await node.commit(["INSERT INTO kv (k, v) VALUES ('b', 'new')"], "?wait=1");
    await cluster.node(2).commit(["UPDATE kv SET v = 'while refused' WHERE k = 'a'"]);

    await cluster.stop(2);
    await cluster.start(2);
    await cluster.meet();
    await cluster.agree();
    expect(await node.rows("SELECT v FROM kv ORDER BY k")).toEqual([["while refused"], ["new"]]);
    await expect.poll(problems).not.toMatch(/0\.5\.0/);
  },
);
