/** `patina canary`: manages canary tables, whose writes a few nodes apply first. */
import { CliError, type ExitCode, exitCodes } from "../common/exit-codes.ts";
import { formatCount, formatDuration } from "../common/format.ts";
import { formatTable } from "../common/table.ts";
import type { Terminal } from "../common/terminal.ts";
import { type NodeFlags, withNode } from "../common/find-node.ts";

export interface CanaryFlags extends NodeFlags {
  readonly first?: string;
  readonly releaseAfter?: string;
}

/** @throws CliError */
export async function canaryCommand(
  order: "start" | "release" | "stop",
  tables: readonly string[],
  flags: CanaryFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const first = flags.first?.split(",").map((name) => name.trim()) ?? null;
  const after = flags.releaseAfter === undefined ? null : secondsOf(flags.releaseAfter);
  const options = { first, after };
  const changes = await withNode(flags, (client) => client.canary(order, tables, options), 0);
  if (flags.json === true) terminal.print(JSON.stringify({ changes }));
  else for (const change of changes) terminal.print(change);
  return exitCodes.ok;
}

const units = { s: 1, m: 60, h: 3600, d: 86_400 } as const;

/** @throws CliError */
function secondsOf(text: string): number {
  const [, count, unit] = /^(\d+)([smhd])$/.exec(text) ?? [];
  const seconds = Number(count) * units[(unit ?? "s") as keyof typeof units];
  if (seconds >= 1 && seconds <= 30 * units.d) return seconds;
  const what = `--release-after ${text}: write a time from 1s to 30d, such as 10m`;
  throw new CliError(exitCodes.usage, what);
}

/** @throws CliError */
export async function canaryListCommand(flags: CanaryFlags, terminal: Terminal): Promise<ExitCode> {
  const { canaries } = await withNode(flags, (client) => client.status());
  if (flags.json === true) terminal.print(JSON.stringify({ canaries }));
  else if (canaries.length === 0) terminal.talk("no table is a canary");
  else {
    const rows = canaries.map(({ table, first, held, after }) => [
      table,
      first.join(", "),
      after === undefined ? "manually" : `after ${formatDuration(after * 1000)}`,
      formatCount(held),
    ]);
    const all = [["TABLE", "FIRST ON", "RELEASED", "HELD BACK HERE"], ...rows];
    for (const line of formatTable(all, ["left", "left", "left", "right"])) terminal.print(line);
  }
  return exitCodes.ok;
}
