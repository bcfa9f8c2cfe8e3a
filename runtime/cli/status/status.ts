/** `patina members` and `status`: print a node's view of itself and the cluster. */
import type { Member, Status } from "../../client/client.ts";
import { type ExitCode, exitCodes } from "../common/exit-codes.ts";
import { formatTable } from "../common/table.ts";
import { type NodeFlags, withNode } from "../common/find-node.ts";
import { formatBytes, formatCount, formatDuration, plural } from "../common/format.ts";
import { shownLine } from "../../engine/observe/terminal-escape.ts";
import { absentLines } from "./absent.ts";
import type { Style, Terminal } from "../common/terminal.ts";

export interface MembersFlags extends NodeFlags {
  readonly watch?: true;
}

const legend =
  "INCARNATION rises when a member is suspected and proves to be alive. ACTOR is the id under which it writes.";

/** @throws CliError */
export async function membersCommand(flags: MembersFlags, terminal: Terminal): Promise<ExitCode> {
  return await withNode(flags, async (client) => {
    if (flags.watch === true) {
      for await (const update of client.watchMembers()) {
        if (flags.json === true) {
          terminal.print(JSON.stringify(update === "ready" ? { ready: true } : { member: update }));
        } else if (update !== "ready") terminal.print(memberLine(update, terminal));
      }
      return exitCodes.ok;
    }
    const [members, absent] = await Promise.all([client.members(), client.absentMembers()]);
    if (flags.json === true) terminal.print(JSON.stringify({ members, absent }));
    else if (members.length === 0) terminal.talk("the node knows no other member");
    else {
      const head = ["NAME", "ADDR", "STATE", "INCARNATION", "REGION", "RTT", "ACTOR"];
      const rows = [head, ...members.map(memberCells)];
      for (const line of formatTable(rows)) terminal.print(line);
      if (terminal.live) terminal.talk(terminal.paintTalk("dim", legend));
      const names = new Map(members.map(({ addr, name }) => [addr, name]));
      for (const { name, addr, silence } of members)
        if (silence)
          terminal.talk(shownLine(`${name} (${addr}) is ${silenceText(silence, names)}`));
      for (const { name, addr, stall } of members)
        if (stall) terminal.talk(shownLine(`${name} (${addr}) is stalled: ${stall.detail}`));
      const running = members.filter(({ state }) => state === "alive").length;
      for (const line of absentLines(absent, running)) terminal.talk(line);
    }
    return exitCodes.ok;
  });
}

const stateStyles: Readonly<Record<Member["state"], Style>> = {
  alive: "green",
  suspect: "yellow",
  down: "red",
  left: "dim",
};

function memberLine(member: Member, terminal: Terminal): string {
  const [name, addr, state, incarnation, region, rtt] = memberCells(member).map(shownLine);
  const note = member.silence ? shownLine(`, ${silenceText(member.silence)}`) : "";
  const stall = member.stall ? shownLine(`, stalled: ${member.stall.detail}`) : "";
  const shown = terminal.paint(stateStyles[member.state], state as string);
  return `${name} ${addr} ${shown} (incarnation ${incarnation}, region ${region}, ${rtt})${note}${stall}`;
}

function silenceText(
  { cause, watcher, witness }: NonNullable<Member["silence"]>,
  names?: ReadonlyMap<string, string>,
): string {
  if (cause === "flapping") return "kept out of answers: it has been silent repeatedly";
  const [first, second] = [watcher, witness].map((addr) => names?.get(addr) ?? addr);
  return `silent: ${cause === "host" ? "it" : "its region"} answers neither ${first} nor ${second}`;
}

function memberCells(member: Member): string[] {
  const { name, addr, state, incarnation, region, rtt_ms: rtt, actor_id: actor } = member;
  const rttText = rtt === null ? "-" : formatDuration(rtt);
  return [name, addr, state, String(incarnation), region === "" ? "-" : region, rttText, actor];
}

/** @throws CliError */
export async function statusCommand(flags: NodeFlags, terminal: Terminal): Promise<ExitCode> {
  return await withNode(flags, async (client) => {
    const status = await client.status();
    if (flags.json === true) terminal.print(JSON.stringify(status));
    else for (const line of statusLines(status)) terminal.print(line);
    return exitCodes.ok;
  });
}

function statusLines(status: Status): string[] {
  const { counters, db, members, queues, schema } = status;
  const states = Object.entries(members).filter(([, count]) => count > 0);
  // Show only queues that are more than a tenth full, because some, such as the member list, are never empty.
  const busy = queues.filter(({ size, max }) => size > max / 10);
  const ready = status.ready ? "ready" : `not ready: ${status.unready ?? "no reason given"}`;
  const whyNew = status.fresh_author === null ? "" : `; it is new: ${status.fresh_author}`;
  const lag = formatDuration(status.p99_lag * 1000);
  const rows = [
    ["node", `${status.name} (${ready}), Patina ${status.version}`],
    ["actor", `${status.actor_id} (the id under which this node writes${whyNew})`],
    ["address", `${status.addr}, region ${status.region === "" ? "-" : status.region}`],
    ["cluster", String(status.cluster_id)],
    ["up", formatDuration(status.uptime_seconds * 1000)],
    ["members", states.map(([state, count]) => `${count} ${state}`).join(", ") || "none"],
    ["connections", connectionsOf(counters)],
    ["schema", `${schema.hash} (${schema.tables.join(", ")})`],
    ["gaps", `${status.gaps} (transactions of other nodes that are missing here)`],
    ...db.waiting.map(({ actor_id, versions, waits_for, since_ms }) => [
      "  waiting",
      `${plural(versions, "transaction")} of ${status.actor_names?.[actor_id] ?? actor_id.slice(0, 8)}, since ${new Date(since_ms).toISOString().slice(0, 19)}Z, for ${waits_for}`,
    ]),
    ["lag", `${lag} (from a commit elsewhere until it is applied here; 99th percentile)`],
    ["queue", `${status.queue_size} changes to apply`],
    ...busy.map(({ name, size, max }) => [`  ${name}`, `${size} entries; the limit is ${max}`]),
    [
      "database",
      `${formatCount(db.rows)} rows, ${formatBytes(db.bytes)}, log ${formatBytes(db.wal_bytes)}`,
    ],
    ...purgeRows(counters),
    ["conflicts", `${db.conflicts} (rows that break a constraint after a merge)`],
    ["quarantine", `${db.quarantined} (transactions that cannot be merged)`],
    ...status.canaries.map(({ table, first, held }) => [
      "canary",
      `${table}, first on ${first.join(", ")}; ${plural(held, "transaction")} held back here`,
    ]),
    ...catalogRows(status.catalog),
    ["state", `${db.state_hash} (a hash that is equal on nodes with equal data)`],
    ...problemRows(status),
  ];
  return formatTable(rows, ["left", "left"]);
}

function problemRows({ problems }: Status): string[][] {
  return [
    ["problems", problems.length === 0 ? "none" : String(problems.length)],
    ...problems.flatMap(({ code, severity, message, remedy }) => [
      [`  ${severity}`, `${message} [${code}]`],
      ["", remedy],
    ]),
  ];
}

function purgeRows(counters: Status["counters"]): string[][] {
  const { db_purge_timestamp_seconds: at, db_unerased_seconds: age = 0 } = counters;
  if (at === undefined) return [];
  const last = at === 0 ? "none" : `${new Date(at * 1000).toISOString().slice(0, 19)}Z`;
  const rest =
    age === 0 ? "" : `; the oldest write not yet erased is ${formatDuration(age * 1000)} old`;
  return [["last purge", `${last}${rest}`]];
}

function catalogRows(catalog: Status["catalog"]): string[][] {
  if (!catalog) return [];
  const counted = (counts: typeof catalog.checks): string =>
    Object.entries(counts)
      .flatMap(([state, count]) => (count === 0 ? [] : `${formatCount(count)} ${state}`))
      .join(", ") || "none";
  return [
    [
      "catalog",
      `instances: ${counted(catalog.instances)}; checks of this node: ${counted(catalog.checks)}`,
    ],
  ];
}

function connectionsOf(counters: Status["counters"]): string {
  const { transport_connections: all = 0, transport_tcp_connections: overTcp = 0 } = counters;
  return overTcp === 0 ? String(all) : `${all}, ${overTcp} of them over TCP`;
}

export interface ForgetFlags extends MembersFlags {
  readonly force?: boolean;
}

/** @throws CliError */
export async function forgetCommand(
  name: string,
  flags: ForgetFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const force = flags.force === true;
  const forgotten = await withNode(flags, (client) => client.forgetMember(name, { force }));
  if (flags.json === true) terminal.print(JSON.stringify({ forgotten }));
  else if (forgotten.join() === name) terminal.print(`forgot ${name}`);
  else terminal.print(`forgot ${name} at ${forgotten.join(", ")}`);
  return exitCodes.ok;
}
