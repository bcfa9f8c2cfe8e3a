/** `patina sync-state`: how many versions of each member a node holds, and how many it lacks. */
import type { Status } from "../../client/client.ts";
import { shownLine } from "../../engine/observe/terminal-escape.ts";
import { type ExitCode, exitCodes } from "../common/exit-codes.ts";
import { type NodeFlags, withNode } from "../common/find-node.ts";
import { formatDuration } from "../common/format.ts";
import { formatTable } from "../common/table.ts";
import type { Terminal } from "../common/terminal.ts";
import { unansweredLines } from "../common/unanswered.ts";

/** @throws CliError */
export async function syncStateCommand(flags: NodeFlags, terminal: Terminal): Promise<ExitCode> {
  const options = { allHeads: true, askMembers: true };
  const status = await withNode(flags, (client) => client.status(options));
  const { actor_id, heads, gaps, lag, db, actor_names, asked = [] } = status;
  if (flags.json === true) {
    const state_hash = db.state_hash;
    terminal.print(JSON.stringify({ actor_id, state_hash, gaps, heads, lag, actor_names, asked }));
    return exitCodes.ok;
  }
  const table = [["NODE", "ACTOR", "HEAD", "BEHIND", "LAG P99"], ...rowsOf(status)];
  for (const line of formatTable(table, ["left", "left", "right", "right", "right"]))
    terminal.print(line);
  terminal.print(`gaps: ${gaps}, state: ${db.state_hash}`);
  const unanswered = asked.flatMap(({ name, reason }) => (reason === null ? [] : { name, reason }));
  for (const line of unansweredLines(unanswered)) terminal.print(shownLine(line));
  return exitCodes.ok;
}

function rowsOf({
  name: self,
  heads,
  lag,
  actor_names: names = {},
  asked = [],
}: Status): string[][] {
  const lags = new Map(lag.map((one) => [one.actor_id, one]));
  const told = new Map(asked.flatMap((member) => Object.entries(member.heads)));
  const unheard = new Set(asked.flatMap(({ name, reason }) => (reason === null ? [] : name)));
  const rows = [...new Set([...Object.keys(heads), ...told.keys()])].map((actor) => {
    const [name = "-", head = 0, known] = [names[actor], heads[actor], lags.get(actor)];
    const behind = Math.max(known?.versions_behind ?? 0, (told.get(actor) ?? 0) - head);
    // A member that does not answer may have written any number more.
    const atLeast = behind === 0 ? "?" : `${behind}+`;
    return [
      name === self ? `${name} (this node)` : name,
      actor,
      String(head),
      unheard.has(name) ? atLeast : String(behind),
      known === undefined ? "-" : formatDuration(known.p99 * 1000),
    ];
  });
  const listed = new Set(rows.map(([name]) => name));
  for (const name of unheard.difference(listed)) rows.push([name, "-", "0", "?", "-"]);
  return rows.sort(([a = ""], [b = ""]) => a.localeCompare(b, "en"));
}
