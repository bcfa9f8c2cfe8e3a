/** `patina subs`: the live queries of a node, the costliest first. */
import type { Followed } from "../../client/wire/node-status.ts";
import { type ExitCode, exitCodes } from "../common/exit-codes.ts";
import { formatCount, formatDuration } from "../common/format.ts";
import { formatTable } from "../common/table.ts";
import type { Terminal } from "../common/terminal.ts";
import { type NodeFlags, withNode } from "../common/find-node.ts";

const head = ["CLIENTS", "LAG", "COST", "ROWS", "RUNS", "ID", "SQL"];

/** @throws CliError */
export async function subsCommand(flags: NodeFlags, terminal: Terminal): Promise<ExitCode> {
  return await withNode(flags, async (client) => {
    const all = await client.subscriptions();
    const subscriptions = all.toSorted((a, b) => b.cost - a.cost || b.lag - a.lag);
    if (flags.json === true) terminal.print(JSON.stringify({ subscriptions }));
    else if (all.length === 0) terminal.talk("this node has no live queries");
    else {
      const rows = [head, ...subscriptions.map(cellsOf)];
      const aligns = ["right", "right", "right", "right", "left", "left", "left"] as const;
      for (const line of formatTable(rows, aligns)) terminal.print(line);
      const notes = subscriptions.flatMap(noteOf);
      for (const line of notes.length === 0 ? [] : ["", ...notes]) terminal.print(line);
    }
    return exitCodes.ok;
  });
}

function noteOf({ id, asks, full_runs_for: part }: Followed): string[] {
  if (part === undefined || part === null) return [];
  const when = asks === "keys" ? "after some writes" : "after each write that may affect it";
  return [`${id} runs in full ${when}, because of ${part.replace(/\s+/g, " ")}`];
}

function placeOf({ asks, runs, lag }: Followed): string {
  if (runs === "queued") return "queued";
  // A large query first runs in a reader process, even if its later runs read only the changed keys.
  if (asks === "keys" && (runs === "shared" || lag === 0)) return "by keys";
  return runs === "reader" ? "in a reader" : "in full";
}

function cellsOf(followed: Followed): string[] {
  const { listeners, lag, cost, rows, id, sql } = followed;
  return [
    formatCount(listeners),
    formatDuration(lag * 1000),
    `${formatDuration(cost * 1000)}/s`,
    formatCount(rows),
    placeOf(followed),
    id,
    sql.replace(/\s+/g, " ").trim(),
  ];
}
