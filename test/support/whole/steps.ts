/** What many scripts do with a simulated host. Each step throws unless it succeeds. */
import type { WholeHost } from "../../../runtime/lab/whole/hosts/host.ts";
import { runningCluster } from "../whole-cluster.ts";

/** Starts the node, by default with its last arguments, and waits until it is ready. */
export async function start(host: WholeHost, args = host.args): Promise<void> {
  host.args = args;
  host.start();
  await runningCluster().ready(host);
}

/** Runs `patina`. @returns its standard output, trimmed */
export async function command(host: WholeHost, ...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await host.run(...args);
  if (code !== 0) throw new Error(`${host.name}: patina ${args[0]} exited with ${code}: ${stderr}`);
  return stdout.trim();
}

export async function commit(
  host: WholeHost,
  statements: readonly unknown[],
  query = "",
): Promise<void> {
  const answer = await host.write(statements, query);
  if (answer.status !== 200) throw new Error(`${host.name}: ${answer.toString()}`);
}

/** The first sample of a metric, whatever its labels; NaN if the node reports none. */
export async function metric(host: WholeHost, name: string): Promise<number> {
  const answer = await host.get("/metrics");
  if (answer.status !== 200) throw new Error(`${host.name}: ${answer.toString()}`);
  return Number(new RegExp(`^${name}(?:{.*})? (.*)$`, "m").exec(answer.text)?.[1]);
}
