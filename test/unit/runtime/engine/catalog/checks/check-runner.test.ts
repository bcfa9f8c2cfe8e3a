import { pino } from "pino";
import { expect, onTestFinished, test, vi } from "vitest";
import { CheckRunner } from "../../../../../../runtime/engine/catalog/checks/check-runner.ts";
import { parseService } from "../../../../../../runtime/engine/catalog/definitions/parse.ts";
import { Registry } from "../../../../../../runtime/engine/catalog/own/registry.ts";
import type { Status } from "../../../../../../runtime/engine/catalog/records.ts";
import { CatalogState } from "../../../../../../runtime/engine/catalog/state/catalog-state.ts";
import { TableReader } from "../../../../../../runtime/engine/catalog/state/table-reader.ts";

/** One instance with this check, on a fake clock. Probes return `target.status`. */
function running(check: object) {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance", "Date"] });
  const log = pino({ level: "silent" });
  const target = { status: "passing" as Status, writes: 0, delayMs: 0 };
  const transact = async () =>
    ({ type: "committed", version: ++target.writes, results: [], seconds: 0 }) as const;
  const self = {
    name: "n0",
    id: "",
    address: "",
    region: "",
    meta: {},
    taggedAddresses: {},
    member: "",
  };
  const state = new CatalogState(self.name, new TableReader("unread.db", log), 1);
  const registry = new Registry({ self, node: { transact }, state, log });
  const runner = new CheckRunner(
    registry,
    async () => {
      if (target.delayMs > 0) await new Promise((resolve) => setTimeout(resolve, target.delayMs));
      return { status: target.status, output: String(performance.now()) };
    },
    log,
  );
  onTestFinished(() => {
    runner.close();
    vi.useRealTimers();
  });
  const register = () =>
    registry.register(parseService({ name: "web", check: { id: "c", ...check } }), "api");
  register();
  const after = async (ms: number) => {
    await vi.advanceTimersByTimeAsync(ms);
    return registry.checks.get("c")?.status;
  };
  return { runner, registry, register, target, after };
}

test("thresholds count results in a row, and output alone is not written", async () => {
  const { target, after } = running({
    tcp: "h:1",
    interval: "1s",
    success_before_passing: 2,
    failures_before_warning: 2,
    failures_before_critical: 3,
  });
  expect([await after(999), await after(1000)]).toEqual(["critical", "passing"]);
  const { writes } = target;
  await after(60_000);
  expect(target.writes).toBe(writes);
  target.status = "critical";
  expect([await after(1000), await after(1000), await after(1000)]).toEqual([
    "passing",
    "warning",
    "critical",
  ]);
});

test("a TTL may be longer than a timer can wait", async () => {
  const { after } = running({ ttl: "720h", status: "passing" });
  expect([await after(720 * 3.6e6 - 1), await after(1)]).toEqual(["passing", "critical"]);
});

test("a TTL check turns critical without heartbeats, and its instance is then deregistered", async () => {
  const { runner, registry, after } = running({
    ttl: "10s",
    deregister_critical_service_after: "1m",
  });
  await after(50_000);
  runner.heartbeat("c", "passing", "");
  expect([await after(9999), await after(1), await after(59_999), await after(1)]).toEqual([
    "passing",
    "critical",
    "critical",
    undefined,
  ]);
  expect(registry.instances.size).toBe(0);
  expect(() => runner.heartbeat("c", "passing", "")).toThrow("no such check on this node: c");
});

test("a check that flaps is written a bounded number of times, and its last result holds in the end", async () => {
  const { runner, target, after } = running({ ttl: "1h" });
  for (let i = 0; i < 1000; i++) {
    runner.heartbeat("c", "critical", "");
    expect(await after(5)).toBe("critical");
    runner.heartbeat("c", "passing", "");
    await after(5);
  }
  expect(target.writes).toBeLessThan(40);
  expect(await after(5000)).toBe("passing");
});

test("a check that fails from the start is written once more, with the reason", async () => {
  const { target, after } = running({ tcp: "h:1", interval: "1s" });
  target.status = "critical";
  await after(60_000);
  expect(target.writes).toBe(2);
});

test("registering the same again starts the TTL and the time until removal anew", async () => {
  const { register, after } = running({
    ttl: "10s",
    status: "passing",
    deregister_critical_service_after: "1m",
  });
  await after(9000);
  register();
  expect([await after(9999), await after(1)]).toEqual(["passing", "critical"]);
  await after(50_000);
  register();
  expect([await after(59_999), await after(1)]).toEqual(["critical", undefined]);
});

test("registering the same again and again does not keep a check from failing", async () => {
  const { register, target, after } = running({
    tcp: "h:1",
    interval: "10s",
    status: "passing",
    failures_before_critical: 3,
  });
  target.status = "critical";
  for (let i = 0; i < 30; i++) await after(1000).then(register);
  expect(await after(0)).toBe("critical");
});

test.for([
  ["passing", 0, "passing"],
  ["critical", 0, "critical"],
  ["passing", 5000, "critical"],
] as const)(
  "after a start, a probe that says %s in %i ms leaves the check %s",
  async ([status, delayMs, atStart]) => {
    const thresholds = { success_before_passing: 3, failures_before_critical: 3 };
    const { runner, target, after } = running({
      tcp: "h:1",
      interval: "1h",
      status: "passing",
      ...thresholds,
    });
    Object.assign(target, { status, delayMs });
    const started = runner.start();
    expect(await after(1000)).toBe(atStart);
    await started;
    expect(await after(5000)).toBe(status);
  },
);
