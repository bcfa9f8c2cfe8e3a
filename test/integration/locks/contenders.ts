/** Other people's programs, each competing with itself from several nodes. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import pg from "pg";
import { expect, onTestFinished } from "vitest";
import { freeAddress, workshop } from "../consul/programs.ts";
import { postgresPrograms } from "../postgres/frameworks/scratch-postgres.ts";

export interface Contest {
  /** Starts a contender at this address of Consul's API. */
  join(address: string): Promise<void>;
  /** Whether the contender there has become the holder. */
  holds(address: string): boolean;
  /** Its holder goes on after a loss, so it must keep the lock until it is cut off. */
  readonly neverStops?: true;
  /** Whether the standby is in place, and no handover is under way. */
  isReady?(): boolean;
  /** What showed two holders. It is called after the faults. */
  readonly overlaps: () => string | Promise<string>;
  readonly printed: () => string;
}

const textOf = (path: string): string => (existsSync(path) ? readFileSync(path, "utf8") : "");

/** Repeats `step` until the test ends. */
function keepDoing(everyMs: number, step: () => Promise<unknown>): void {
  const over = new AbortController();
  onTestFinished(() => over.abort());
  void (async () => {
    while (!over.signal.aborted) await step().then(() => sleep(everyMs));
  })();
}

/** A holder takes one of the places with flock(1) for as long as it lives, so the kernel sees the shortest overlap. */
const holdScript = `
for place in $(seq $1); do
  exec 9>>place$place
  flock -n 9 && echo $2 >place$place && exec tail --pid=$PPID -f /dev/null
done
echo "no place for $2" >>overlaps`;

/** @param wrapper a program that runs the rest of its arguments as one of `places` holders. It is restarted if it ends. */
export function commands(places: number, wrapper: (address: string) => string[]): Contest {
  const { write, path, start } = workshop();
  const files = Array.from({ length: places }, (_, i) => path(`place${i + 1}`));
  const runs: (() => string)[] = [];
  write("hold.sh", holdScript);
  return {
    join: async (address) => {
      const [program = "", ...args] = wrapper(address);
      for (const _ of files)
        keepDoing(2000, () => {
          const run = start(program, ...args, "sh", "hold.sh", String(places), address);
          runs.push(run);
          return run.exited;
        });
    },
    holds: (address) => files.every((file) => textOf(file).trim() === address),
    overlaps: () => textOf(path("overlaps")),
    printed: () => runs.map((run) => run()).join(""),
  };
}

/** PostgreSQL refuses to run as root. Another real user might not be allowed to read Python's files. */
export const asUser: readonly [string, ...string[]] =
  process.getuid?.() === 0 ? ["unshare", "--map-user=65534", "--map-group=65534"] : ["env"];

export function patroni(): Contest {
  const { write, path, start, run } = workshop({ PYTHONPATH: process.env["PYTHONPATH"] ?? "" });
  const members: { address: string; pool: pg.Pool; printed: () => string }[] = [];
  let primaries: { address: string; standbys: number }[] = [];
  let overlaps = "";
  const sql = `SELECT count(*)::int AS standbys FROM pg_stat_replication WHERE state = 'streaming'
    AND application_name <> 'pg_basebackup' HAVING NOT pg_is_in_recovery()`;
  keepDoing(100, async () => {
    const asked = members.map(async ({ address, pool }) => {
      const { rows } = await pool.query<{ standbys: number }>(sql).catch(() => ({ rows: [] }));
      return rows.map(({ standbys }) => ({ address, standbys }));
    });
    primaries = (await Promise.all(asked)).flat();
    if (primaries.length > 1) overlaps ||= `two primaries at ${new Date().toISOString()}`;
  });
  return {
    join: async (address) => {
      const name = `member${members.length}`;
      const [rest, listen] = [await freeAddress(), await freeAddress()];
      const config = {
        scope: "db",
        name,
        consul: { host: address },
        restapi: { listen: rest, connect_address: rest },
        watchdog: { mode: "off" },
        bootstrap: { dcs: { ttl: 20, loop_wait: 2, retry_timeout: 6 }, initdb: ["no-sync"] },
        postgresql: {
          listen,
          connect_address: listen,
          data_dir: path(name),
          bin_dir: postgresPrograms,
          pgpass: path(`${name}.pgpass`),
          authentication: { superuser: { username: "app" }, replication: { username: "copy" } },
          basebackup: ["no-sync", { checkpoint: "fast" }],
          parameters: { fsync: "off", unix_socket_directories: "" },
        },
      };
      write(`${name}.yml`, JSON.stringify(config));
      const pool = new pg.Pool({ connectionString: `postgres://app@${listen}/postgres` }).on(
        "error",
        () => {},
      );
      // PostgreSQL outlives a Patroni that is killed.
      const stop = [join(postgresPrograms ?? "", "pg_ctl"), "stop", "-mi", "-D", name];
      onTestFinished(
        async () => void (await Promise.allSettled([pool.end(), run(...asUser, ...stop)])),
      );
      members.push({
        address,
        pool,
        printed: start(...asUser, "python3", "-m", "patroni", `${name}.yml`),
      });
    },
    holds: (address) => primaries[0]?.address === address,
    isReady: () => primaries[0]?.standbys === 1,
    overlaps: () => overlaps,
    printed: () => members.map(({ printed }) => printed().slice(-5000)).join("\n"),
  };
}

/**
 * An `apply` that lasts until the test lets it end. Terraform does not stop when it loses its lock, so the first holder
 * ends last, and must then fail to write its state.
 */
export function terraform(): Contest {
  const users = new Map<string, ReturnType<typeof workshop>>();
  const runs: ReturnType<ReturnType<typeof workshop>["start"]>[] = [];
  let isOver = false;
  const holds = (address: string): boolean => existsSync(users.get(address)?.path("began") ?? "");
  return {
    join: async (address) => {
      const user = workshop();
      const isFirst = users.set(address, user).size === 1;
      const backend = { terraform: { backend: { consul: { address, path: "locks/state" } } } };
      user.write(
        "backend.tf.json",
        JSON.stringify({ ...backend, output: { by: { value: address } } }),
      );
      await user.run("terraform", "init");
      if (isFirst) await user.run("terraform", "apply", "-auto-approve");
      const command = `touch began; while ${isFirst} && [ -e began ]; do sleep 1; done`;
      const job = { provisioner: { "local-exec": { command } }, triggers_replace: address };
      user.write("job.tf.json", JSON.stringify({ resource: { terraform_data: { job } } }));
      keepDoing(2000, async () => {
        if (isFirst ? runs.length > 0 : holds(address)) return;
        runs.push(
          user.start("terraform", "apply", "-auto-approve", "-no-color", "-lock-timeout=9m"),
        );
        await runs.at(-1)?.exited;
        isOver = holds(address);
      });
    },
    holds,
    neverStops: true,
    isReady: () => !holds([...users.keys()][1] ?? "") || isOver,
    overlaps: async () => {
      const [first, second] = users.values();
      expect(await runs.at(-1)?.exited).toEqual([0, null]);
      await first?.run("rm", "began");
      await runs[0]?.exited;
      const by = await second?.run("terraform", "output", "-raw", "by");
      return by === [...users.keys()][1] ? "" : "the former holder overwrote the state";
    },
    printed: () => runs.map((run) => run()).join(""),
  };
}
