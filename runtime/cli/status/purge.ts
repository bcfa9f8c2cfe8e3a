/** `patina purge`: starts a purge, and prints which members have erased the deleted values and why the others have not. */
import { type ExitCode, exitCodes } from "../common/exit-codes.ts";
import { type NodeFlags, withNode } from "../common/find-node.ts";
import { plural } from "../common/format.ts";
import { formatTable } from "../common/table.ts";
import type { Terminal } from "../common/terminal.ts";

export interface PurgeFlags extends NodeFlags {
  readonly timeout?: number;
}

/** @throws CliError */
export async function purgeCommand(flags: PurgeFlags, terminal: Terminal): Promise<ExitCode> {
  const { erased, members } = await withNode(flags, (client) => client.purge(flags));
  if (flags.json === true) terminal.print(JSON.stringify({ erased, members }));
  else {
    const head = ["NAME", "ADDR", "STATE", "REASON"];
    const rows = members.map((one) => [one.name ?? "-", one.addr, one.state, one.reason ?? "-"]);
    for (const line of formatTable([head, ...rows])) terminal.print(line);
    const { length } = members.filter(({ state }) => state !== "erased" && state !== "forgotten");
    const advice = members.some(({ state }) => state === "absent")
      ? "start the absent ones, or run patina members forget NAME for those that are gone; then run"
      : "to follow up, run";
    terminal.talk(
      erased
        ? "all members have erased the deleted and overwritten values"
        : `${plural(length, "member")} may still hold the values; ${advice} patina purge again`,
    );
  }
  return erased ? exitCodes.ok : exitCodes.failure;
}
