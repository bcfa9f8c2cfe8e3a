/** Writers on all nodes with random SQL over random tables. What they get wrong is the node's to refuse, and no more. */
import { setTimeout as sleep } from "node:timers/promises";
import type { NodeProcess } from "../../../runtime/lab/cluster/node-process.ts";
import { Draw } from "../../../sim/random-schema/draw.ts";
import type { SchemaShape } from "../../../sim/random-schema/shape.ts";
import { makeTransaction } from "../../../sim/random-schema/statements.ts";
import { createRng } from "../../../sim/kernel/rng.ts";

const answerMs = 30_000;
const jsonHeaders = { "content-type": "application/json" };

export interface RandomWritersOptions {
  readonly seed: string;
  readonly nodes: readonly (() => NodeProcess | null)[];
  /** What the schema files of a node have. */
  readonly shapes: (node: number) => readonly SchemaShape[];
  readonly pauseMs: number;
  /** Codes that a node may answer with beside those of a client's mistake. */
  readonly mayAnswer: (node: number) => readonly string[];
}

interface Answer {
  readonly code?: string;
  readonly error?: string;
  readonly results?: readonly { readonly code?: string; readonly error?: string }[];
}

/** The client's own fault, or the node is on its way out or busy. */
const usual = ["sql", "refused", "timeout", "overloaded", "shutting_down", "schema_changed"];

export class RandomWriters {
  done = 0;
  refused = 0;
  /** What must not be; null: nothing of the kind. */
  wrong: string | null = null;
  readonly #options: RandomWritersOptions;
  readonly #writers: readonly Promise<void>[];
  #over = false;

  constructor(options: RandomWritersOptions) {
    this.#options = options;
    const rng = createRng(options.seed);
    this.#writers = options.nodes.map((_, i) => this.#write(i, new Draw(rng.fork(`writer/${i}`))));
  }

  async stop(): Promise<void> {
    this.#over = true;
    await Promise.all(this.#writers);
  }

  async #write(i: number, draw: Draw): Promise<void> {
    const { nodes, shapes, pauseMs } = this.#options;
    while (!this.#over) {
      await sleep(pauseMs);
      const node = nodes[i]?.() ?? null;
      const all = shapes(i);
      if (node?.running !== true || all.length === 0) continue;
      const statements = makeTransaction(draw, draw.one(all));
      const answer = await tell(node, statements);
      if (answer === null) continue;
      const failed = [answer, ...(answer.results ?? [])].find(({ error }) => error !== undefined);
      if (failed === undefined) this.done++;
      else this.#judge(i, failed, statements);
    }
  }

  #judge(i: number, { code = "no code", error }: Answer, statements: readonly string[]): void {
    this.refused++;
    if (usual.includes(code) || this.#options.mayAnswer(i).includes(code)) return;
    this.wrong ??= `node ${i} answers ${code}, ${error}, to ${JSON.stringify(statements)}`;
  }
}

/** Null: the node was killed, stopped or paused amid the answer. */
async function tell(node: NodeProcess, statements: readonly string[]): Promise<Answer | null> {
  try {
    const answer = await fetch(`${node.api}/v1/transactions`, {
      method: "POST",
      headers: jsonHeaders,
      body: JSON.stringify(statements),
      signal: AbortSignal.timeout(answerMs),
    });
    return (await answer.json()) as Answer;
  } catch {
    return null;
  }
}
