/**
 * The client program of the simulated workload `agreed-keys`. It makes random requests for two keys. It also writes *receipts*,
 * keys that nothing overwrites, so that the effect of one write still shows much later.
 */
import { createRng } from "../../../../../sim/kernel/rng.ts";
import { Draw } from "../../../../../sim/random-schema/draw.ts";
import {
  authorization,
  consulUrl,
  host,
  repeat,
  report,
  sleep,
} from "../../application/program.ts";
import { askConsul, type ConsulAnswer, type ConsulRequest, KeyRequests } from "./key-requests.ts";
import { type Answered, type Asked, type KeysReport, receiptPrefix } from "./reports.ts";

const draw = new Draw(createRng(String(Math.random())));
let count = 0;
const newName = (): string => `${host.name}.${Date.now().toString(36)}.${++count}`;
const requests = new KeyRequests(draw, "locks/keys/", newName);

async function call(
  request: ConsulRequest,
  asked: Asked,
  read: (text: string) => Partial<Answered> = () => ({}),
): Promise<void> {
  const id = newName();
  report<KeysReport>({ id, asked });
  const answer: ConsulAnswer = await askConsul(consulUrl, request, authorization);
  const answered = { ...answer, ...(answer.outcome === "ok" && read(answer.text)) };
  report<KeysReport>({ id, answered });
}

function useKeys(): Promise<void> {
  const request = requests.next();
  return call(request, { sort: request.sort, input: request.input }, (text) =>
    request.answered(text),
  );
}

function writeReceipt(): Promise<void> {
  const receipt = receiptPrefix + newName();
  if (draw.chance(70))
    return call({ method: "PUT", path: `kv/${receipt}` }, { sort: "write", receipt });
  const body = JSON.stringify([{ KV: { Verb: "set", Key: receipt } }]);
  return call({ method: "PUT", path: "txn", body }, { sort: "transaction", receipt });
}

function listReceipts(): Promise<void> {
  return call({ method: "GET", path: `kv/${receiptPrefix}?keys` }, { sort: "read" }, (text) => ({
    receipts: JSON.parse(text || "[]") as string[],
  }));
}

// Until the node knows of the voters, these keys are ordinary ones.
const sessions = { method: "GET", path: "session/list" } as const;
while ((await askConsul(consulUrl, sessions, authorization)).status !== 200) await sleep(200);
await Promise.all([repeat(400, useKeys), repeat(500, writeReceipt), repeat(2500, listReceipts)]);
