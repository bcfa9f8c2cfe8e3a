/** The first node runs the deploy script, while a program reads the SQLite files of the others. */
import { DatabaseSync } from "node:sqlite";
import { setTimeout as sleep } from "node:timers/promises";
import type { UdpNetwork } from "../../runtime/lab/cluster/udp-network.ts";
import type { RealNode } from "../world/systems.ts";
import { Judge } from "./judge.ts";
import { post } from "./readers.ts";
import { type Row, stepsOf, views } from "./script.ts";

interface Phase {
  readonly name: string;
  readonly loss?: number;
  readonly largeBytes?: number;
  /** Whether the writer is cut off for the middle third of its steps. */
  readonly isCut?: boolean;
}

export const warmUp: Phase = { name: "warm-up" };
export const phases: readonly Phase[] = [
  { name: "calm" },
  { name: "loss", loss: 0.02 },
  { name: "large", largeBytes: 500_000 },
  { name: "cut", isCut: true },
];

const steps = 300;
const pauseMs = 30;
const cutMs = 10_000;
const pollMs = 2;
const patienceMs = 300_000;
const link = { delayMs: [5, 5], bytesPerSec: 1_250_000 } as const;

/** Counts the different states that each reader saw, and adds them up. */
export async function measure(phase: Phase, nodes: readonly RealNode[], network: UdpNetwork) {
  const [writer, ...readers] = nodes as [RealNode, ...RealNode[]];
  const judge = new Judge();
  network.weather({ ...link, loss: phase.loss ?? 0 });
  const [, ...seen] = await Promise.all([
    write(phase, writer, network, judge),
    ...readers.map((reader) => watch(phase.name, reader, judge)),
  ]);
  const states = seen.flat();
  const wrong = states.filter((rows) => judge.violations(rows).length > 0);
  return {
    seen: states.length,
    neverExisted: wrong.length,
    noInstance: wrong.filter((rows) => !rows.some(([, name]) => name.startsWith("instance")))
      .length,
    blankRow: wrong.filter((rows) => judge.violations(rows)[0]?.rule === "OR02").length,
  };
}

async function write(
  phase: Phase,
  { api }: RealNode,
  network: UdpNetwork,
  judge: Judge,
): Promise<void> {
  const script = stepsOf(phase.name, phase.largeBytes ?? 10);
  const writeThird = async (): Promise<void> => {
    for (let i = 0; i < steps / 3; i++) {
      const step = script.next().value;
      judge.sent(phase.name, step);
      const answer = await post(`${api}/v1/transactions`, [step.sql]);
      const text = await answer.text();
      if (!answer.ok) throw new Error(`a write failed: ${answer.status} ${text}`);
      await sleep(pauseMs);
    }
  };
  await writeThird();
  if (phase.isCut) network.cut([[0], [1, 2]]);
  await Promise.all([writeThird(), sleep(phase.isCut ? cutMs : 0)]);
  network.cut([]);
  await writeThird();
}

/** @returns the different states of a run that the node showed, up to the last */
async function watch(run: string, { dbPath }: RealNode, judge: Judge): Promise<Row[][]> {
  using db = new DatabaseSync(dbPath, { readOnly: true, timeout: 1000 });
  const read = db.prepare(`SELECT * FROM (${views.all}) WHERE run = ? ORDER BY name`);
  read.setReturnArrays(true);
  const states = new Map<string, Row[]>();
  for (
    const endMs = performance.now() + patienceMs;
    performance.now() < endMs;
    await sleep(pollMs)
  ) {
    const rows = read.all(run) as unknown as Row[];
    if (rows.length > 0) states.set(JSON.stringify(rows), rows);
    if (judge.covers(rows, run, steps)) return [...states.values()];
  }
  throw new Error(`a node lacks writes of the phase ${run} after ${patienceMs / 1000} s`);
}
