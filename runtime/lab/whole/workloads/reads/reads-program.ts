/** The client of the workload `reads`. It writes numbered rows in sequence, with every kind of `wait`, and reads all hosts' rows. */
import type { Any } from "../../../../../sim/protocol/api.ts";
import type { Transacted } from "../../../../client/client.ts";
import {
  apiUrl,
  below,
  clientOf,
  connect,
  host,
  pick,
  repeat,
  report,
} from "../../application/program.ts";
import { inSession, linesOf, post } from "../../application/requests.ts";
import { repeatKeyed } from "./reads-keyed.ts";
import { repeatConsistent } from "./reads-consul.ts";
import { allNotes, type Note, noteTables, type ReadsReport, type Wait } from "./reads-report.ts";

const tell = report<ReadsReport>;
const waitSeconds = 1;

const client = connect();
const peers = host.peers
  .filter((name) => name !== host.name)
  .map((name) => ({ name, client: clientOf(name) }));
/** The rows that this program has inserted. */
const own: string[] = [];
let lastNumber = 0;

const tableOf = (id: string): string => id.slice(0, id.indexOf(" "));

/** An insert, or an update that overwrites an earlier write. */
function nextWrite(): { readonly id: string; readonly sql: string } {
  const number = ++lastNumber;
  const isInsert = own.length === 0 || below(3) > 0;
  const id = isInsert ? `${pick(noteTables)} ${host.name}.${host.boot}.${number}` : pick(own);
  tell({ type: "writes", id, number });
  const sql = isInsert
    ? `INSERT INTO ${tableOf(id)} (id, number, body) VALUES ('${id}', ${number}, 'of ${id}')`
    : `UPDATE ${tableOf(id)} SET number = ${number} WHERE id = '${id}' AND number < ${number}`;
  return { id, sql };
}

/** Sends the statements, followed by a read. */
async function transact(
  statements: readonly string[],
  wait: Wait | undefined,
): Promise<Transacted> {
  const all = [...statements, allNotes];
  const way = pick(["the client", "HTTP"]);
  let answer: Transacted;
  let isConfirmed: boolean;
  if (way === "HTTP") {
    const query = wait === undefined ? "" : `?wait=${wait}&wait_timeout=${waitSeconds}`;
    const response = await post(`/v1/transactions${query}`, all);
    answer = (await response.json()) as Transacted;
    if (!response.ok) throw new Error("the transaction has failed");
    isConfirmed = response.status === 200;
  } else {
    answer = await client.transaction(
      all,
      wait === undefined ? {} : { wait, waitTimeout: waitSeconds },
    );
    isConfirmed = (answer.peers?.applied ?? 0) >= (answer.peers?.wanted ?? 1);
  }
  const { results, actor_id: actor, version, peers: counts = null } = answer;
  const seen = results.at(-1)?.rows as Any as Note[];
  if (version !== null) tell({ type: "wrote", actor, version });
  if (wait !== undefined) tell({ type: "waited", way, wait, isConfirmed, peers: counts, seen });
  tell({ type: "read", way: "a transaction", notes: seen, followsWrite: true });
  return answer;
}

async function actorOfNode(): Promise<string | null> {
  const response = await fetch(`${apiUrl()}/livez`);
  await response.text();
  return response.headers.get("x-patina-actor");
}

async function writeInSession(sql: string): Promise<void> {
  const mode = pick(["on", "remote_write", "remote_apply"]);
  const actor = await actorOfNode();
  await inSession(
    `SET synchronous_commit = ${mode}; SET patina.commit_timeout = '${waitSeconds}s'`,
  );
  const seen = (await inSession(`${sql}; ${allNotes}`)) as Any as Note[];
  if (mode !== "on")
    tell({ type: "waited", way: mode, wait: 1, isConfirmed: true, peers: null, seen });
  if (actor !== null && actor === (await actorOfNode()))
    tell({ type: "wrote", actor, version: null });
  const notes = (await inSession(allNotes)) as Any as Note[];
  tell({ type: "read", way: "PostgreSQL", notes, followsWrite: true });
}

/** Reads a write at another node, without waiting for the answer. */
function readElsewhere(minVersion: Transacted): void {
  const { actor_id: actor, version } = minVersion;
  const peer = pick(peers);
  if (version === null) return;
  const least = { [actor]: version };
  peer.client
    .query(allNotes, [], { minVersion, timeout: 2 })
    .all()
    .then((rows) =>
      tell({ type: "read", way: "the client", at: peer.name, notes: rows as Any, least }),
    )
    .catch(() => {});
}

async function write(): Promise<void> {
  const { id, sql } = nextWrite();
  const wait = pick<Wait | undefined>([undefined, undefined, 1, 1, 2, "all", "decided"]);
  if (below(5) === 0) await writeInSession(sql);
  else {
    readElsewhere(await transact([sql], wait));
    // This is how a program repeats a wait that has timed out.
    if (below(4) === 0) await transact([], pick<Wait>([1, "all", "decided"]));
  }
  if (!own.includes(id)) own.push(id);
}

/** Updates some of the other hosts' rows as soon as they appear, so that a third node may get the update first. */
function reply([id, , , replied]: Note): void {
  if (replied !== null || id.includes(` ${host.name}.`) || below(3) > 0) return;
  client
    .execute(`UPDATE ${tableOf(id)} SET reply = ? WHERE id = ?`, [host.name, id])
    .catch(() => {});
}

/** A live query also shows the states that last only for a moment. */
async function follow(): Promise<void> {
  const notes = new Map<number, Note>();
  const least: Record<string, number> = {};
  const response = await post("/v1/subscriptions?versions=true", allNotes);
  if (!response.ok) return void (await response.text());
  for await (const { row, change, applied } of linesOf(response)) {
    if (row !== undefined) notes.set(row[0], row[1]);
    else if (change?.[0] === "delete") notes.delete(change[1]);
    else if (change !== undefined) {
      notes.set(change[1], change[2]);
      if (change[0] === "insert") reply(change[2]);
    } else if (applied !== undefined) {
      Object.assign(least, applied);
      tell({ type: "read", way: "a live query", notes: [...notes.values()], least });
    }
  }
}

await Promise.all([
  repeat(700, write),
  repeat(500, follow),
  repeatConsistent(),
  repeatKeyed(client),
]);
