/** Part of the client of the workload `reads`: increments its own Consul key, and reads all hosts' keys with `consistent`. */
import { authorization, consulUrl, host, repeat, report } from "../../application/program.ts";
import type { ReadsReport } from "./reads-report.ts";

const tell = report<ReadsReport>;
const key = `counts/${host.name}.${host.boot}`;

let number = 0;

async function put(): Promise<void> {
  const request = { method: "PUT", headers: authorization, body: String(++number) };
  const response = await fetch(`${consulUrl}/v1/kv/${key}`, request);
  if ((await response.text()).trim() === "true") tell({ type: "put", key, number });
}

async function read(): Promise<void> {
  tell({ type: "asks consistently" });
  const response = await fetch(`${consulUrl}/v1/kv/counts/?recurse&consistent`, {
    headers: authorization,
  });
  const text = await response.text();
  if (!response.ok && response.status !== 404) return;
  const entries: { Key: string; Value: string }[] = response.ok ? JSON.parse(text) : [];
  const numbers = Object.fromEntries(entries.map(({ Key, Value }) => [Key, Number(atob(Value))]));
  tell({ type: "read consistently", numbers });
}

export function repeatConsistent(): Promise<unknown> {
  return Promise.all([repeat(2500, put), repeat(1500, read)]);
}
