/** The documents name what there is. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import type { NodeStatus } from "../../../../../runtime/engine/service/node-service.ts";
import { errorStatus } from "../../../../../runtime/front/http/api-error.ts";
import { NodeMetrics } from "../../../../../runtime/engine/observe/metrics.ts";
import { metricNames, quietStatus } from "./metric-names.ts";

const read = (name: string): string =>
  readFileSync(join(import.meta.dirname, "../../../../../docs/reference", name), "utf8");

describe("docs/reference/http.md", () => {
  test("has every code with its status", () => {
    const text = read("http.md");
    for (const [code, status] of Object.entries(errorStatus)) {
      const line = text.split("\n").find((row) => row.startsWith(`| \`${code}\` |`));
      expect([code, line]).toEqual([
        code,
        expect.stringContaining(code === "slow_consumer" ? "last line" : `${status}`),
      ]);
    }
  });
});

describe("docs/reference/metrics.md", () => {
  test("has every metric that a node shows", async () => {
    const shown = await metricNames();
    expect(shown.length).toBeGreaterThan(60);
    const documented = read("metrics.md");
    expect(shown.filter((name) => !new RegExp(`\`${name}[\`{]`).test(documented))).toEqual([]);
  });

  test("a counter goes on where its part begins again from 0", async () => {
    const metrics = new NodeMetrics();
    const status = (value: number): NodeStatus => ({
      ...quietStatus,
      counters: { commits_total: value },
    });
    await metrics.text(status(5));
    await metrics.text(status(7));
    expect(await metrics.text(status(2))).toContain("patina_commits_total 9\n");
    metrics.close();
  });
});
