/** The parts of `patina members` that concern the absent members. */
import { type AbsentMember, type PatinaClient, PatinaError } from "../../client/client.ts";
import { formatTable } from "../common/table.ts";

/** Nodes up to release 0.5.0 do not have the route. */
export async function absentOf(client: PatinaClient): Promise<readonly AbsentMember[]> {
  try {
    return await client.absentMembers();
  } catch (error) {
    if (error instanceof PatinaError && error.status === 404) return [];
    throw error;
  }
}

/** Null unless most members are down. The node cannot tell whether they are lost, or it is cut off itself. */
export async function minorityWarning(client: PatinaClient): Promise<string | null> {
  const [members, absent] = await Promise.all([client.members(), absentOf(client)]);
  const reached = members.filter(({ state }) => state === "alive").length;
  const down = absent.filter(({ state }) => state === "down").length;
  if (down <= reached) return null;
  return (
    `warning: this node reaches only ${reached} of ${reached + down} members. Before you forget another, check that this node is not cut off from the cluster. ` +
    "If it is, both sides could issue the same sequence numbers and run the same migration."
  );
}

export function absentLines(absent: readonly AbsentMember[]): string[] {
  if (absent.length === 0) return [];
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
    ...formatTable(
      [head, ...rows],
      head.map(() => "left"),
    ),
    "For a host that is gone for good, run: patina members forget NAME",
  ];
}

function minuteOf(time: string | null): string {
  return time === null ? "-" : time.slice(0, 16).replace("T", " ");
}
