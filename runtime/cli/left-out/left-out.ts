/** `patina left-out`: lists, applies or discards the writes that a node could not safely merge, for example after a rebuild. */
import type { PatinaClient } from "../../client/client.ts";
import { leftOutTable } from "../../base/sqlite/text/left-out-columns.ts";
import type { StoredEntry } from "../../engine/store/database/left-out-table.ts";
import { CliError, type ExitCode, exitCodes, usageError } from "../common/exit-codes.ts";
import { plural } from "../common/format.ts";
import { formatTable } from "../common/table.ts";
import type { Terminal } from "../common/terminal.ts";
import { type NodeFlags, withNode } from "../common/find-node.ts";

type Entry = Omit<StoredEntry, "source">;

export interface LeftOutFlags extends NodeFlags {
  readonly all?: true;
  readonly allowRecreated?: true;
  readonly allowOverwrite?: true;
  readonly allowAbsent?: true;
  readonly json?: true;
}

async function entriesOf(client: PatinaClient): Promise<Entry[]> {
  const answer = await client.query(`SELECT * FROM ${leftOutTable} ORDER BY id`);
  return await answer.objects<Entry>().all();
}

/** @throws CliError */
export async function leftOutListCommand(
  flags: LeftOutFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const entries = await withNode(flags, entriesOf);
  if (flags.json === true) terminal.print(`{"left_out":[${entries.map(entryText).join(",")}]}`);
  else if (entries.length === 0) terminal.talk("no writes were left out");
  else {
    const rows = entries.map(({ id, written_at: at, table, key, action, reason, values }) => [
      String(id),
      at?.slice(0, 19).concat("Z") ?? "-",
      table,
      key,
      action,
      reason,
      values,
    ]);
    const head = ["ID", "WRITTEN", "TABLE", "KEY", "ACTION", "REASON", "VALUES"];
    const aligns = head.map((name) => (name === "ID" ? "right" : "left"));
    for (const line of formatTable([head, ...rows], aligns)) terminal.print(line);
  }
  return exitCodes.ok;
}

/** Keeps the JSON of the values as it is: JavaScript would round large integers. */
function entryText({ key, values, row, ...plain }: Entry): string {
  return `${JSON.stringify(plain).slice(0, -1)},"key":${key},"values":${values},"row":${row ?? "null"}}`;
}

/** @throws CliError */
export async function leftOutCommand(
  order: "apply" | "discard",
  ids: readonly string[],
  flags: LeftOutFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const isAll = flags.all === true;
  if (isAll === ids.length > 0)
    throw usageError("give either the ids of entries or --all; patina left-out lists them");
  const bad = ids.find((id) => !/^[1-9]\d*$/.test(id));
  if (bad !== undefined) throw usageError(`${bad} is not an id; patina left-out lists them`);
  return await withNode(flags, async (client) => {
    const all = await entriesOf(client);
    const listed = new Set(all.map(({ id }) => String(id)));
    const unknown = ids.find((id) => !listed.has(id));
    if (unknown !== undefined)
      throw new CliError(
        exitCodes.notFound,
        `no such entry: ${unknown}; patina left-out lists them`,
      );
    const wanted = new Set(ids);
    const entries = isAll ? all : all.filter(({ id }) => wanted.has(String(id)));
    const errors =
      order === "apply"
        ? await apply(
            client,
            entries.map(({ id }) => id),
            flags,
          )
        : [];
    if (order === "discard") await discard(client, entries, isAll);
    const count = entries.length - errors.length;
    const done = order === "apply" ? "applied" : "discarded";
    if (flags.json === true) terminal.print(JSON.stringify({ [done]: count, failed: errors }));
    else {
      for (const { id, error } of errors)
        terminal.print(`entry ${id} was not applied and remains in the list: ${error}`);
      terminal.print(`${plural(count, "entry", "entries")} ${done}`);
    }
    return errors.length === 0 ? exitCodes.ok : exitCodes.failure;
  });
}

const remove = `DELETE FROM ${leftOutTable} WHERE id`;

async function discard(
  client: PatinaClient,
  entries: readonly Entry[],
  isAll: boolean,
): Promise<void> {
  const last = entries.at(-1);
  if (last === undefined) return;
  await client.transact(
    isAll ? [[`${remove} <= ?`, [last.id]]] : entries.map(({ id }) => [`${remove} = ?`, [id]]),
  );
}

/** Requests are kept small, because during one, other writes to the entries' tables are blocked on all nodes. */
const entriesInRequest = 200;

/** @returns the entries that remain in the list */
async function apply(
  client: PatinaClient,
  ids: readonly number[],
  flags: LeftOutFlags,
): ReturnType<PatinaClient["applyLeftOut"]> {
  const failed = [];
  for (let at = 0; at < ids.length; at += entriesInRequest)
    failed.push(...(await client.applyLeftOut(ids.slice(at, at + entriesInRequest), flags)));
  // An entry may have failed on a foreign key that a later entry satisfies.
  if (failed.length === 0 || failed.length === ids.length) return failed;
  const rest = failed.map(({ id }) => id);
  return await apply(client, rest, flags);
}
