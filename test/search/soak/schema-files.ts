/** The schema files of each node, which get the next step at times of their own, whatever the node is doing. */
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { NodeProcess } from "../../../runtime/lab/cluster/node-process.ts";
import type { SchemaShape } from "../../../sim/random-schema/shape.ts";
import type { GrowingSchema } from "./growing-schema.ts";

const reloadMs = 60_000;

export class SchemaFiles {
  readonly #dir: string;
  /** What stands in every file before the tables that grow. */
  readonly #fixed: string;
  readonly #growing: GrowingSchema;
  /** The step that each node's file has. */
  readonly #steps: number[] = [];

  constructor(dir: string, fixed: string, growing: GrowingSchema, nodes: number) {
    this.#dir = dir;
    this.#fixed = fixed;
    this.#growing = growing;
    for (let i = 0; i < nodes; i++) this.write(i);
  }

  path(node: number): string {
    return join(this.#dir, `schema-${node}.sql`);
  }

  shapes(node: number): readonly SchemaShape[] {
    return this.#growing.shapes(this.#steps[node] ?? 0);
  }

  /** The newest step, in one go: the node may be about to read it. */
  write(node: number): void {
    const { last } = this.#growing;
    const draft = `${this.path(node)}.new`;
    writeFileSync(draft, `${this.#fixed}\n${this.#growing.sql(last)}`);
    renameSync(draft, this.path(node));
    this.#steps[node] = last;
  }

  /** @returns what the node has against its files; null: nothing, or it is down and reads them when it starts. */
  async reload(node: NodeProcess | null): Promise<string | null> {
    if (node?.running !== true) return null;
    const untilMs = performance.now() + reloadMs;
    while (performance.now() < untilMs && node.running) {
      try {
        const signal = AbortSignal.timeout(reloadMs);
        const answer = await fetch(`${node.api}/v1/reload`, { method: "POST", signal });
        if (answer.ok) return null;
        const said = await answer.text();
        if (answer.status !== 503) return `${node.name} does not take its schema: ${said}`;
      } catch {
        // Killed or stopped meanwhile.
      }
      await sleep(200);
    }
    return null;
  }
}
