/** Corrosion nodes on loopback, without TLS, to measure beside Patina's. Needs `corrosion` on the PATH. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdirSync, openSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { freePorts } from "../../runtime/lab/cluster/free-ports.ts";
import { benchSchema } from "./cluster-driver.ts";

export interface CorrosionNode {
  readonly pid: number;
  readonly api: string;
  readonly gossip: string;
  readonly postgresPort: number;
  readonly stop: () => Promise<unknown>;
}

/** How Corrosion broadcasts. */
export type CorrosionMode = "default" | "plumtree";

interface CorrosionOptions {
  /** Default: `CORROSION_BROADCAST` of the environment, or else Corrosion's own default. */
  readonly mode?: string | undefined;
  /** Further lines of the section `gossip`. */
  readonly settings?: string;
  /** Must include `benchSchema`, which is the default. */
  readonly schema?: string;
}

const startMs = 30_000;

/**
 * Resolves when the node answers queries. Its log is `${dir}.log`.
 * @param seeds the gossip addresses of nodes to join
 * @param gossip its own, for a node that has to keep it over a restart
 */
export async function startCorrosion(
  dir: string,
  seeds: readonly string[] = [],
  gossip?: string,
  {
    mode = process.env["CORROSION_BROADCAST"],
    settings = "",
    schema = benchSchema,
  }: CorrosionOptions = {},
): Promise<CorrosionNode> {
  const [postgresPort = 0, apiPort, gossipPort] = await freePorts(3);
  gossip ??= `127.0.0.1:${gossipPort}`;
  mkdirSync(join(dir, "schema"), { recursive: true });
  writeFileSync(join(dir, "schema", "bench.sql"), schema);
  const config = [
    '[db]\npath = "./state.db"\nschema_paths = ["./schema"]',
    `[api]\naddr = "127.0.0.1:${apiPort}"\npg.addr = "127.0.0.1:${postgresPort}"`,
    `[gossip]\naddr = "${gossip}"\nplaintext = true\nbootstrap = ${JSON.stringify(seeds)}`,
    settings,
    mode === "plumtree" ? "[gossip.broadcast.plumtree]" : "",
    '[admin]\npath = "./admin.sock"',
  ];
  writeFileSync(join(dir, "config.toml"), config.join("\n"));
  const log = openSync(`${dir}.log`, "a");
  const child = spawn("corrosion", ["agent", "-c", "config.toml"], {
    cwd: dir,
    stdio: ["ignore", log, log],
  });
  closeSync(log);
  const exited = once(child, "exit");
  const stop = async (): Promise<unknown> => child.kill("SIGKILL") && (await exited);
  const api = `http://127.0.0.1:${apiPort}`;
  for (const endMs = performance.now() + startMs; performance.now() < endMs; await sleep(100)) {
    const answer = await fetch(`${api}/v1/queries`, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: '"SELECT 1 FROM bench"',
    }).catch(() => null);
    if (answer?.ok === true) return { pid: child.pid ?? 0, api, gossip, postgresPort, stop };
  }
  await stop();
  throw new Error(`corrosion did not start within ${startMs / 1000} s in ${dir}`);
}
