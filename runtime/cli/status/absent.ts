/** Formats the table of absent members for `patina members`: since when each is away, and how long the cluster waits for it. */
import type { AbsentMember } from "../../client/client.ts";
import { formatTable } from "../common/table.ts";

/** @param running how many members the node reaches, itself included */
export function absentLines(absent: readonly AbsentMember[], running: number): string[] {
  if (absent.length === 0) return [];
  const mayBeCutOff = absent.filter(({ state }) => state === "down").length >= running;
  const head = ["ABSENT", "ADDR", "STATE", "SINCE", "DECISIONS", "PURGES", "MIGRATIONS"];
  const rows = absent.map(({ name, addr, state, since, waits }) => [
    name ?? "-",
    addr,
    state,
    ...[since, waits.decisions, waits.purges, waits.migrations].map(minuteOf),
  ]);
  return [
    "",
    "The cluster waits for these members until (UTC):",
    ...formatTable([head, ...rows]),
    mayBeCutOff
      ? "This node may be the one that is cut off. If they are really lost, see docs/operate/membership.md#removing-a-node"
      : "For a host that is gone for good, run: patina members forget NAME",
  ];
}

function minuteOf(time: string | null): string {
  return time === null ? "-" : time.slice(0, 16).replace("T", " ");
}
