import fc from "fast-check";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Query } from "../../../../../runtime/front/consul/answers/watched-answer.ts";
import { Answers } from "../../../../../runtime/front/consul/answers/answer-cache.ts";
import { textReply } from "../../../../../runtime/front/consul/reply.ts";
import { deep } from "../../../../depth.ts";
import { smallCatalog } from "../../../../support/small-catalog.ts";
import { idsOf, smallConsul, token } from "../../../../support/small-consul.ts";

type Small = Awaited<ReturnType<typeof smallConsul>>;

/** Resolves once the node holds that many more requests. */
async function watch({ get, service }: Small, path: string, count = 1) {
  const { index } = await get(path);
  const before = service.streams.inside;
  const answers = Array.from({ length: count }, () => get(`${path}&index=${index}`));
  await expect.poll(() => service.streams.inside, { interval: 2 }).toBe(before + count);
  return { index, answers, answer: answers[0]! };
}

test("a held request wakes only when its own answer changes", async () => {
  const small = await smallConsul();
  const { enter, put } = small;
  await enter("a", "1", { Tags: ["x"] }, "passing");
  const { answer, index } = await watch(
    small,
    "health/service/web?passing&tag=x&filter=Service.Port==0",
  );
  await enter("a", "other service", { Service: "db", Tags: ["x"] });
  await enter("a", "other tag");
  await enter("a", "failing", { Tags: ["x"] }, "critical");
  await enter("a", "filtered", { Tags: ["x"], Port: 1 });
  await enter("a", "1", { Tags: ["x"] }, "passing");
  await put("catalog/deregister", { Node: "a", ServiceID: "1" });
  expect((await answer).text).toBe("[]");
  expect((await answer).index).toBeGreaterThan(index);
});

test("names and keys can be watched before they exist", async () => {
  const small = await smallConsul();
  const [service, key, prefix] = [
    await watch(small, "health/service/web?"),
    await watch(small, "kv/a/b?raw"),
    await watch(small, "kv/a/?keys"),
  ];
  await small.put("kv/ab", "elsewhere");
  await small.put("kv/a/b", "v");
  await small.enter("a", "1");
  expect(idsOf(await service.answer)).toEqual(["1"]);
  expect((await key.answer).text).toBe("v");
  expect((await prefix.answer).json).toEqual(["a/b"]);
  const { json, index } = await small.get("kv/a/b");
  expect(index).toBe(json[0].ModifyIndex);
});

test("after any changes, a kept answer equals a new one, and its index rose if it changed", async () => {
  const { get, put, send, sql } = await smallConsul();
  const paths = [
    "health/service/a?passing&tag=x",
    "catalog/node/b?",
    "health/checks/a?",
    "health/state/critical?",
    "health/node/a?",
    "catalog/services?",
    "catalog/service/b?node-meta=k:a",
    "catalog/nodes?",
    "kv/?keys&separator=/",
    "kv/a?recurse",
  ];
  const selectors = ["Node.ID", "ID"];
  const last = await Promise.all(paths.map((path) => get(path)));
  const name = fc.constantFrom("a", "b");
  const steps = fc.tuple(fc.nat(9), name, name, name, name);
  for (const [i, [kind, Node, ID, c, d]] of fc.sample(steps, deep(70)).entries()) {
    const Service = { ID, Service: c, Tags: d === "a" ? ["x"] : [] };
    const Check = { Name: c, ServiceID: kind === 3 ? "" : ID, Status: d === "a" ? "passing" : "" };
    const node = { Node, Address: "10.0.0.2", SkipNodeUpdate: kind !== 0, NodeMeta: { k: d } };
    if (kind < 5)
      await put("catalog/register", { ...node, ...(kind < 3 ? { Service } : { Check }) });
    else if (kind === 5) await put("catalog/deregister", { Node, ServiceID: ID });
    else if (kind === 6) await sql("DELETE FROM catalog_nodes WHERE name = ?", Node);
    else await send(kind === 7 ? "DELETE" : "PUT", `kv/${Node}/${ID}`, kind === 7 ? undefined : c);
    for (const [k, path] of paths.entries()) {
      const [before, now] = [last[k]!, await get(path)];
      const rise = Math.sign(now.index - before.index);
      const sumsUp = /checks|state|health\/node|services|keys/.test(path);
      if (now.text !== before.text) expect(rise, path).toBe(1);
      else expect(rise, path).toBeOneOf(sumsUp ? [0, 1] : [0]);
      last[k] = now;
      if (i % 10 !== 0) continue;
      // A parameter that changes nothing but makes it another query.
      const other = path.startsWith("kv/")
        ? `raw=${i}`
        : `filter=${selectors[k] ?? "Node"}!=no${i}`;
      expect((await get(`${path}&${other}`)).text, path).toBe(now.text);
    }
  }
});

test("a request ends with its wait, and soon if its index is another node's", async () => {
  const { get } = await smallConsul();
  const { index } = await get("catalog/nodes");
  for (const query of [`${index}&wait=20ms`, `${index + 1e9}&wait=10m`, "1&wait=10m"])
    expect(await get(`catalog/nodes?index=${query}`)).toMatchObject({ status: 200, index });
});

test("an index from the future does not hide a change", async () => {
  const { get, put, service } = await smallConsul();
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const answer = get("kv/k?raw&index=18446744073709551615");
  while (service.streams.inside === 0) await new Promise(setImmediate);
  await put("kv/k", "v");
  expect((await answer).text).toBe("v");
});

test("watchers share the work, and a change renders only the rows that it touched", async () => {
  const small = await smallConsul();
  const { state } = small.catalog;
  await small.sql(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5000)
    INSERT INTO catalog_instances (node, id, service) SELECT 'n0', 'i' || i, 'web' FROM n`);
  const all = [
    await watch(small, "catalog/services?", 100),
    await watch(small, "health/service/web?tag=new", 100),
  ];
  const listing = vi.spyOn(state, "listing");
  await small.enter("n0", "one more", { Tags: ["new"] });
  const texts = (await Promise.all(all.flatMap(({ answers }) => answers))).map(({ text }) => text);
  expect(new Set(texts).size).toBe(2);
  expect((await small.get("catalog/services")).json).toEqual({ web: ["new"] });
  expect(listing).toHaveBeenCalledTimes(2);
});

test("held requests are limited, and let go when the client leaves or the node stops", async () => {
  const small = await smallConsul(["api.max_streams=2"]);
  const { answers, index } = await watch(small, "catalog/nodes?", 2);
  expect((await small.get(`catalog/nodes?index=${index}`)).status).toBe(503);
  small.hangUp();
  await Promise.allSettled(answers);
  await expect.poll(() => small.service.streams.inside).toBe(0);
  const { answer } = await watch(small, "catalog/nodes?");
  await small.front.close(60_000);
  expect((await answer).status).toBe(503);
});

test("a held request ends when its token is revoked or its rights change", async () => {
  const small = await smallConsul();
  small.setTokens(token("a", ["*"]), token("b", ["*"]), token("c", []), token("d", ["*"]));
  const held = [];
  for (const name of "abcd") held.push((await watch(small, `catalog/nodes?token=${name}`)).answer);
  small.setTokens(token("b", []), token("c", ["*"]), token("d", ["*"]));
  expect((await held[0])?.status).toBe(403);
  expect((await held[1])?.json).toEqual([]);
  expect((await held[2])?.json).toHaveLength(1);
  expect(small.service.streams.inside).toBe(1);
  small.setTokens(token("b", []));
  expect((await held[3])?.status).toBe(403);
});

test("answers are forgotten past the limit, except those that a request waits for", async () => {
  const { state } = (await smallCatalog()).catalog;
  const answers = new Answers(state, 20_000);
  const query = (): Query => ({
    topics: [],
    rows: () => [],
    items: () => [],
    reply: () => textReply(""),
  });
  const waiter = () => ({ arrivedAt: state.index, above: Infinity, send() {}, fail() {} });
  const watched = answers.find("watched", query);
  answers.wait(watched, waiter());
  for (let i = 0; i < 1000; i++) answers.find(String(i), query);
  expect(answers.bytes).toBeLessThan(25_000);
  expect(answers.find("watched", query)).toBe(watched);
  expect(() => {
    for (let i = 0; i < 1000; i++) answers.wait(answers.find(String(i), query), waiter());
  }).toThrow("too much memory");
});

test.for(["catalog/services", "health/state/any"])(
  "the index of %s has at most 14 digits, and rises when an instance comes, moves or goes",
  async (path) => {
    const { get, put } = await smallConsul();
    const register = (ID: string, Port: number) => () =>
      put("agent/service/register", {
        Name: "web",
        ID,
        Port,
        Check: ID === "a" ? null : { TTL: "1h" },
      });
    const rises = [];
    for (const change of [
      register("a", 1),
      register("b", 1),
      register("b", 1),
      register("b", 2),
      () => put("agent/service/deregister/a"),
    ]) {
      const { index } = await get(path);
      expect(index).toBeLessThan(1e14);
      await change();
      rises.push((await get(path)).index > index);
    }
    expect(rises).toEqual([true, true, false, true, true]);
  },
);
