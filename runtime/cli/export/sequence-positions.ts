/** Records the position of each sequence in an export, so that the sequence repeats no number after an import. */
import { setTimeout as sleep } from "node:timers/promises";
import { exportedPositions, type Sequence } from "../../../core/schema/sequences.ts";
import { quoteText } from "../../../core/sql/quoting.ts";
import type { PatinaClient } from "../../client/client.ts";
import type { Status } from "../../client/wire/node-status.ts";
import type { ExportPlan } from "./export-plan.ts";

const pollMs = 250;
const patienceMs = 120_000;

/**
 * The sequences as they are now. While its writer is busy, a node reports older positions, from which an import would
 * give numbers again. @returns undefined if the writer stays busy
 */
async function currentSequences(client: PatinaClient): Promise<Status["sequences"] | undefined> {
  const beganMs = performance.now();
  for (let waitedMs = 0; waitedMs < patienceMs; ) {
    await sleep(pollMs);
    waitedMs = performance.now() - beganMs;
    const { db, sequences } = await client.status();
    if (db.age_ms <= waitedMs) return sequences;
  }
  return undefined;
}

/** Reports what an export lacks. @throws CliError unless an option accepts that */
type LeaveOut = (what: readonly string[]) => void;

/** The last value of each sequence. Call after the rows were read, so that the positions cover their numbers. */
export async function positionsOf(
  client: PatinaClient,
  sequences: readonly Sequence[],
  leaveOut: LeaveOut,
): Promise<[Sequence, number][]> {
  if (sequences.length === 0) return [];
  const known = new Map((await currentSequences(client))?.map((one) => [one.name, one]));
  return sequences.map((sequence) => {
    const { name, start, increment, maxvalue, columns } = sequence;
    const { next = start, last } = known.get(name) ?? {};
    // Nodes are allotted ranges of numbers. If those may cover all that remain, only a column's keys show how many were used.
    const isVague = last === undefined || (last >= next && 2 * last > next + maxvalue);
    const bound = last === undefined || (isVague && columns.length > 0) ? next - 1 : last;
    const value = start + Math.floor((bound - start) / increment) * increment;
    if (isVague)
      leaveOut([
        `a safe position: cannot tell how far other nodes have counted in sequence ${name}; an import goes on after ${value} and the imported keys`,
      ]);
    return [sequence, value];
  });
}

export async function addPositions(
  client: PatinaClient,
  { sequences = [], after }: ExportPlan,
  leaveOut: LeaveOut,
): Promise<void> {
  if (sequences.length === 0) return;
  const inserts = (await positionsOf(client, sequences, leaveOut)).flatMap(
    ([{ name, start }, last]) =>
      last < start ? [] : `INSERT INTO ${exportedPositions} VALUES (${quoteText(name)}, ${last})`,
  );
  after.push(
    `CREATE TABLE IF NOT EXISTS ${exportedPositions} (name TEXT, last INTEGER)`,
    ...inserts,
  );
}
