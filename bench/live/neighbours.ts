/** How long the clients of cheap live queries wait while one write makes other live queries costly. */
import { setTimeout as sleep } from "node:timers/promises";
import type { NodeProcess } from "../../runtime/lab/cluster/node-process.ts";
import { quantile } from "../common/http-load.ts";
import { LiveStream } from "./load.ts";

export const neighbourSchema = `
CREATE TABLE probe (id INTEGER PRIMARY KEY NOT NULL, n INTEGER);
CREATE TABLE knob (id INTEGER PRIMARY KEY NOT NULL, n INTEGER);
CREATE TABLE big (id INTEGER PRIMARY KEY NOT NULL, knob INTEGER, v TEXT);
CREATE INDEX big_knob ON big (knob);`;

const bigRows = 50_000;

/** The first runs in the process that all subscriptions share, the others in a reader. */
const cheap = [
  "SELECT n FROM probe WHERE id = 1",
  "SELECT max(n) FROM probe",
  "SELECT max(n) FROM probe, json_each('[1]')",
] as const;

const joined = "FROM knob CROSS JOIN big a ON a.knob = knob.n";

/** Each takes no time while `knob` is empty. */
export const costly: Readonly<Record<string, readonly string[]>> = {
  nothing: [],
  "50,000 new rows": [`SELECT a.id, a.v ${joined} ORDER BY a.id DESC`],
  "an endless join": [`SELECT count(*) ${joined} CROSS JOIN big b WHERE b.v > a.v`],
  "six endless joins": Array.from(
    { length: 6 },
    (_, i) => `SELECT count(*) + ${i} ${joined} CROSS JOIN big b WHERE b.v > a.v`,
  ),
  "24 that read their table too": Array.from(
    { length: 24 },
    (_, i) => `SELECT count(*) + ${i} ${joined} CROSS JOIN big b CROSS JOIN probe WHERE b.v > a.v`,
  ),
};

/** @returns for each cheap query the median and the longest wait from a write's answer to its line, in ms. */
export async function measureNeighbours(
  node: NodeProcess,
  queries: readonly string[],
  seconds: number,
): Promise<(readonly [median: number, longest: number])[]> {
  const fill =
    "INSERT INTO big WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < ?) SELECT x, 1, 'text of row ' || x FROM c";
  await node.transact([[fill, [bigRows]], "INSERT INTO probe VALUES (1, 0)"]);
  const waits = cheap.map((): number[] => []);
  /** When each value of `probe.n` was committed. */
  const writtenMs = [0];
  const streams: LiveStream[] = [];
  for (const sql of queries) streams.push(await LiveStream.open(node.api, sql, () => {}));
  for (const [i, sql] of cheap.entries()) {
    let seen = 0;
    const take = (text: string): void => {
      const n = Number([...text.matchAll(/\[(\d+)\],/g)].at(-1)?.[1] ?? seen);
      const nowMs = performance.now();
      while (seen < n) waits[i]?.push(nowMs - (writtenMs[++seen] ?? nowMs));
    };
    streams.push(await LiveStream.open(node.api, sql, take));
  }
  const writeFor = async (ms: number): Promise<void> => {
    for (const untilMs = performance.now() + ms; performance.now() < untilMs; await sleep(10)) {
      await node.transact([["UPDATE probe SET n = ?", [writtenMs.length]]]);
      writtenMs.push(performance.now());
    }
  };
  await writeFor(2000);
  for (const list of waits) list.length = 0;
  await node.transact(["INSERT INTO knob VALUES (1, 1)"]);
  await writeFor(seconds * 1000);
  await sleep(1000);
  for (const stream of streams) stream.close();
  return waits.map((list) => {
    const sorted = list.toSorted((a, b) => a - b);
    return [quantile(sorted, 0.5), sorted.at(-1) ?? Infinity];
  });
}
