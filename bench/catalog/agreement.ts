/** `npm run bench agreement`: three voters, and then three Consul servers. Both sync each write to disk. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { formatCount, median, percentile } from "../../runtime/cli/common/format.ts";
import { formatTable } from "../../runtime/cli/common/table.ts";
import { until } from "../../runtime/lab/cluster/until.ts";
import { type Figure, ms } from "./compared.ts";
import { ConsulFleet, type Fleet, PatinaFleet, type Server } from "./fleets.ts";
import { isInstalled, shown } from "./main.ts";

const usage = `usage: npm run bench agreement -- [--seconds N] [--kills N] [--no-consul]

  --seconds N  how long each load lasts (default 3)
  --kills N    how often the leader is killed (default 5)
  --no-consul  leave Consul out even if it is installed
`;

/** Prepares a client with a key of its own. Its steps return how long their measured request took. */
type Client = (server: Server, key: string) => Promise<() => Promise<number>>;

const clients: Readonly<Record<string, Client>> = {
  // As a transaction, whose answer has the next index.
  cas: async (server, Key) => {
    let Index = 0;
    return async () => {
      const sinceMs = performance.now();
      const KV = { Verb: "cas", Key, Index, Value: btoa(String(Index)) };
      Index = JSON.parse(await server.put("txn", [{ KV }])).Results[0].KV.ModifyIndex;
      return performance.now() - sinceMs;
    };
  },
  acquire: async (server, key) => {
    const { ID } = JSON.parse(await server.put("session/create", { Checks: [], TTL: "1h" }));
    const timed = async (verb: string): Promise<number> => {
      const sinceMs = performance.now();
      if (!JSON.parse(await server.put(`kv/${key}?${verb}=${ID}`)))
        throw new Error(`could not ${verb} ${key}`);
      return performance.now() - sinceMs;
    };
    return () => timed("acquire").finally(() => timed("release"));
  },
};

let keys = 0;

/** @param servers one for each client */
async function load(client: Client, servers: readonly Server[], seconds: number) {
  const steps = await Promise.all(servers.map((server) => client(server, `bench/${keys++}`)));
  const times: number[] = [];
  const sinceMs = performance.now();
  await Promise.all(
    steps.map(async (step) => {
      while (performance.now() < sinceMs + 1000 * seconds) times.push(await step());
    }),
  );
  return { times, rate: (1000 * times.length) / (performance.now() - sinceMs) };
}

async function rates(fleet: Fleet, seconds: number): Promise<Figure[]> {
  const leader = await fleet.leader();
  const many = Array.from({ length: 48 }, (_, i) => fleet.server(i % 3));
  const loads = {
    "1 client at the leader": [fleet.server(leader)],
    "1 client at a follower": [fleet.server((leader + 1) % 3)],
    "48 clients at all three": many,
  };
  const figures: Figure[] = [];
  for (const [name, client] of Object.entries(clients)) {
    // To warm up.
    await load(client, many, seconds);
    for (const [who, servers] of Object.entries(loads)) {
      const { times, rate } = await load(client, servers, seconds);
      figures.push(
        [`${name}, ${who}: a second`, formatCount(Math.round(rate))],
        [`${name}, ${who}: median, p99`, `${ms(median(times))}, ${ms(percentile(times, 0.99))}`],
      );
    }
  }
  return figures;
}

/** From the kill to the first write that succeeds. One starts every 25 ms, so that no system's retries count. */
async function pauses(fleet: Fleet, kills: number): Promise<Figure[]> {
  const write = (i: number): Promise<boolean> =>
    fleet
      .server(i % 3)
      .put("kv/bench/pause", keys++)
      .then(
        () => true,
        () => false,
      );
  const times: number[] = [];
  while (times.length < kills) {
    const leader = await fleet.leader();
    const sinceMs = performance.now();
    await fleet.kill(leader);
    let endMs: number | undefined;
    const isWritten = (): boolean => {
      void write(leader + 1 + (keys % 2)).then((isDone) => isDone && (endMs ??= performance.now()));
      return endMs !== undefined;
    };
    await until("a new leader", isWritten, { everyMs: 25 });
    times.push((endMs as number) - sinceMs);
    await fleet.revive(leader);
    await until("the killed server to return", () => write(leader));
    // Until it has caught up.
    await sleep(2000);
  }
  const spread = [Math.min(...times), median(times), Math.max(...times)];
  return [["pause after the leader is killed: least, median, most", spread.map(ms).join(", ")]];
}

export async function run(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({
    args: [...args],
    options: {
      seconds: { type: "string", default: "3" },
      kills: { type: "string", default: "5" },
      "no-consul": { type: "boolean", default: false },
      help: { type: "boolean", default: false },
    },
  });
  const [seconds, kills] = [Number(values.seconds), Number(values.kills)];
  if (values.help || !(seconds > 0) || !(kills >= 1)) {
    process.stderr.write(usage);
    process.exitCode = 2;
    return;
  }
  const dir = mkdtempSync(join(tmpdir(), "patina-bench-"));
  // A killed server stays a voter, and the writes that wait for a leader may have a connection each.
  const usual = {
    autopilot: { cleanup_dead_servers: false },
    limits: { http_max_conns_per_client: 10_000 },
  };
  const fast = { ...usual, performance: { raft_multiplier: 1 } };
  const systems: Record<string, () => Promise<Fleet>> = {
    Patina: () => PatinaFleet.make(dir, 3),
    ...(!values["no-consul"] &&
      isInstalled("consul", "Consul") && {
        Consul: () => ConsulFleet.make(dir, usual),
        "raft_multiplier 1": () => ConsulFleet.make(dir, fast),
      }),
  };
  const rows = new Map([["", Object.keys(systems)]]);
  try {
    for (const [name, make] of Object.entries(systems)) {
      const fleet = await make();
      try {
        await fleet.start();
        if (fleet instanceof PatinaFleet) await fleet.agreeOn("bench/");
        for (const server of fleet.servers)
          await until("sessions", () =>
            server.put("session/create", { Checks: [] }).then(Boolean, () => false),
          );
        const figures = await shown(`${name}: rates`, rates(fleet, seconds));
        figures.push(...(await shown(`${name}: kills`, pauses(fleet, kills))));
        for (const [label, value] of figures) rows.getOrInsert(label, []).push(value);
      } finally {
        await fleet.dispose();
      }
    }
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
  const lines = formatTable(
    [...rows].map((row) => row.flat()),
    ["left", "right", "right", "right"],
  );
  process.stdout.write(
    `${lines.join("\n")}\nEach acquire is followed by a release, which its rate includes.\n`,
  );
}
