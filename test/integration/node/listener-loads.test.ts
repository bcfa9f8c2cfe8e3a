/** Loads that once stalled a node or exhausted its memory, and one for each other listener. See `npm run search:listeners`. */
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { forms } from "../../search/listeners/inputs.ts";
import { LoadedNode } from "../../search/listeners/search.ts";
import { needsLinux } from "../../support/needs.ts";

describe("a node serves others within its memory limit (needs Linux's /proc)", needsLinux, () => {
  const node = new LoadedNode(512);
  beforeAll(async () => void (await node.start()));
  afterAll(() => node.stop());

  test.each<[string, number, number, string?]>([
    ["postgres SELECT 'a' LIKE", 1, 1],
    ["postgres SELECT $1::jsonb", 1, 1],
    ["postgres query", 1, 1],
    ["postgres notifications", 100, 1],
    ["consul /v1/agent/services", 10, 1200],
    ["consul agent/check/register", 10, 1],
    ["consul /v1/kv/agreed/?recurse", 200, 1],
    ["consul filter", 40, 1, 'Notes matches "[ab]*a[ab]{900}[cd]"'],
    ["consul /v1/agent/checks?pretty", 10, 1],
    [
      "http query",
      1,
      1,
      `SELECT ${"(SELECT ".repeat(5)}id${` ORDER BY ${"1,".repeat(40)}1)`.repeat(5)} FROM t`,
    ],
    ["http 1500 uses", 1, 1],
    ["http wide row", 1, 1],
    ["http /v1/openapi.json", 100, 1],
    ["dns packet", 10, 10],
    ["metrics /metrics", 10, 1200],
    ["admin command", 200, 10],
  ])("%s, on %i connections %i times, unread", async (name, connections, repeats, given) => {
    const form = forms.find((one) => `${one.listener} ${one.name}`.startsWith(name))!;
    const shape = given ?? form.shapes[0]!;
    const { faults } = await node.bear({
      form,
      shape,
      bytes: 15e6,
      connections,
      repeats,
      reads: false,
    });
    expect(faults).toEqual([]);
  });
});
