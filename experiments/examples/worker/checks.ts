/** What the worker must never do, as a module for `assertCluster` and for `patina sim --use`. */
import { readFileSync } from "node:fs";
import type { Sim, SimModule } from "patina/testing";

/** The sum of one field over the lines that the workers have printed. */
function total({ output }: Sim, field: string): number {
  return output.reduce((sum, { json }) => sum + (json?.[field] ?? 0), 0);
}

const schema = readFileSync(new URL("schema.sql", import.meta.url), "utf8");

export default {
  schema: schema.trim().split(/;\s*/).filter(Boolean),
  setup: ["INSERT INTO job (id) VALUES (1), (2), (3)", "INSERT INTO wallet (id) VALUES (1)"],
  programs: { worker: new URL("worker.ts", import.meta.url) },
  always: {
    "runs-once": ({ output }) => {
      const jobs = output.flatMap(({ json }) => json?.ran ?? []);
      return new Set(jobs).size === jobs.length || `these jobs ran: ${jobs.join(", ")}`;
    },
    "credits-once": (sim, node) => {
      const [cents, earned] = [Number(node.rows("wallet")[0]?.["earned"]), total(sim, "cents")];
      return cents <= earned || `${cents} cents were credited, but ${earned} were earned`;
    },
    "pays-once": (sim) => {
      const [paid, earned] = [total(sim, "paid"), total(sim, "cents")];
      return paid <= earned || `${paid} cents were paid, but ${earned} were earned`;
    },
  },
  sometimes: { "all-paid": (sim) => total(sim, "paid") === 300 },
} satisfies SimModule;
