/** Helpers with which the client programs of the simulated workload `service` repeat their requests and report the outcomes. */
import type { PatinaClient } from "../../../../../client/client.ts";
import { below, host, repeat, report } from "../../../application/program.ts";
import { insertItem } from "../../../application/schema.ts";
import type { Job, Report } from "../reports.ts";

export const tell: (value: Report) => void = report;

/** With the SQLSTATE or the status first, if there is one. */
export function describe(error: unknown): string {
  const { message, code, status } = error as Error & { code?: string; status?: number };
  return [status ?? code, message].filter(Boolean).join(" ");
}

/** Reports the beginning and the outcome of each attempt. @param attempt fails by throwing */
export function keepTrying(job: Job, everyMs: number, attempt: () => Promise<unknown>) {
  return repeat(everyMs, async () => {
    tell({ type: "began", job });
    tell({ type: "ended", job, error: await attempt().then(() => null, describe) });
  });
}

/** Inserts a row with a new id. @param write throws unless the node acknowledges the row */
export async function insert(table: string, write: (id: string) => Promise<unknown>) {
  const id = `${host.name}-${below(2 ** 48).toString(36)}`;
  try {
    await write(id);
  } catch (error) {
    tell({ type: "not-inserted" });
    throw error;
  }
  tell({ type: "inserted", table, id });
}

export const insertOptions = { mustChange: true, cancelOnClose: true } as const;

export function writeItem(client: PatinaClient): Promise<void> {
  return insert("items", (id) => client.execute(insertItem(id), [], insertOptions));
}
