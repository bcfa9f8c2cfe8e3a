/** Overloads the machine: busy threads compete with the nodes for every core. */
import { once } from "node:events";
import { availableParallelism } from "node:os";
import { Worker } from "node:worker_threads";

export async function overload(ms: number, threadsPerCore: number): Promise<void> {
  const spin = `while (Date.now() < ${Date.now() + ms});`;
  const length = threadsPerCore * availableParallelism();
  await Promise.all(Array.from({ length }, () => once(new Worker(spin, { eval: true }), "exit")));
}
