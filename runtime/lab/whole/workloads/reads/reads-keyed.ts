/** For the workload `reads`, resends transactions under their idempotency keys: at once, after a lost answer or a restart. */
import type { PatinaClient, PatinaError, Transacted } from "../../../../client/client.ts";
import { below, host, pick, repeat, report } from "../../application/program.ts";
import { post } from "../../application/requests.ts";
import type { ReadsReport } from "./reads-report.ts";

const tell = report<ReadsReport>;

/** Each run of it adds a row, whose id the node chooses. */
const insert = "INSERT INTO receipts (receipt) VALUES (?) RETURNING id";

function committed(receipt: string, { results, actor_id, version }: Transacted): void {
  const rows = JSON.stringify(results[0]?.rows);
  tell({ type: "keyed", receipt, outcome: "committed", rows, version: `${actor_id}:${version}` });
}

async function send(key: string, receipt: string, signal?: AbortSignal): Promise<void> {
  const headers = { "idempotency-key": key };
  const response = await post("/v1/transactions", [[insert, [receipt]]], {
    headers,
    signal: signal ?? null,
  });
  const answer = (await response.json()) as Transacted;
  if (response.ok) committed(receipt, answer);
  else if (response.status === 422) tell({ type: "keyed", receipt, outcome: "refused" });
}

export function repeatKeyed(client: PatinaClient): Promise<never> {
  // After a boot the same keys come again.
  let keys = 0;
  let calls = 0;
  const keyOf = (number: number): string => `${host.name}-${number}`;
  const attempts = [
    async function hangUpAndRetry(): Promise<void> {
      const key = keyOf(keys++);
      await send(key, key, AbortSignal.timeout(1 + below(4))).catch(() => {});
      await Promise.all([send(key, key), send(key, key)]);
    },
    async function retryLater(): Promise<void> {
      const key = keyOf(below(keys + 1));
      await send(key, key);
      await send(key, `${key} again`);
    },
    async function leaveItToTheClient(): Promise<void> {
      const receipt = `${host.name}.${host.boot}.${++calls}`;
      await client.transaction([[insert, [receipt]]]).then(
        (answer) => committed(receipt, answer),
        ({ mayHaveRun }: PatinaError) => {
          if (!mayHaveRun) tell({ type: "keyed", receipt, outcome: "not run" });
        },
      );
    },
  ];
  return repeat(2000, () => pick(attempts)());
}
