/** Consul's `txn` route: atomic transactions on agreed keys (those that the voters decide by consensus). */
import {
  isReadVerb,
  type Operation,
  type Reason,
  verbs,
} from "../../../../core/agreement/commands.ts";
import { limits } from "../../../../core/agreement/config.ts";
import { Fields } from "../../../engine/catalog/definitions/fields.ts";
import { readable, requireKeyRight, requireListing } from "../../../engine/catalog/key-rights.ts";
import { jsonOf } from "../body.ts";
import { jsonOfAll, keyJson, slashTooMany, uint64, withSingleSlashes } from "../key-shapes.ts";
import { jsonReply, notGrantedYet, Refusal, type Reply, withIndex } from "../reply.ts";
import type { AgreedCall } from "../route.ts";
import { indexOf } from "./keys.ts";
import {
  groupRoute,
  invalidSession,
  refuseNamespaces,
  requireSession,
  sessionId,
} from "./sessions.ts";

const explanations: Readonly<Record<Exclude<Reason, "noSession">, string>> = {
  missing: "the key doesn't exist",
  exists: "the key exists",
  stale: "index is stale",
  held: "lock is already held",
  notHolder: "the session does not hold the lock",
  delayed: "its lock delay is running",
};

function explain({ verb, key, session }: Operation, reason: Reason): string {
  if (reason === "noSession") return invalidSession(session);
  return `failed to ${verb} key ${JSON.stringify(key)}, ${explanations[reason]}`;
}

function operationOf(given: unknown, at: number): Operation {
  const outer = new Fields(given, `operation ${at}`);
  outer.unsupported(["Node", "Service", "Check", "Session"], "a transaction takes only KV");
  const fields: Fields = new Fields(outer.value("KV"), `KV of operation ${at}`);
  refuseNamespaces(fields);
  const verb = verbs.find((one) => one === fields.text("Verb"));
  if (verb === undefined) fields.fail(`Verb must be one of ${verbs.join(", ")}`);
  // As under kv/, or the key could not be read there.
  const key = withSingleSlashes(fields.text("Key"));
  if (verb === "delete-tree" && key !== fields.text("Key")) throw slashTooMany;
  const base64 = fields.text("Value").replaceAll(/[\r\n]/g, "");
  if (base64.length % 4 > 0 || !/^[A-Za-z\d+/]*={0,2}$/.test(base64))
    fields.fail("Value must be base64");
  return {
    verb,
    key,
    value: new Uint8Array(Buffer.from(base64, "base64")),
    flags: String(uint64("flags", fields.text("Flags") || "0")),
    index: indexOf(fields.text("Index") || "0"),
    session: sessionId(fields.text("Session")),
  };
}

const rolledBack = (Errors: readonly { OpIndex: number; What: string }[]): Reply =>
  jsonReply(JSON.stringify({ Results: null, Errors }), 409);

async function transact(call: AgreedCall): Promise<Reply> {
  const { principal, body, leader } = call;
  // In quotes, numbers keep all 64 bits.
  const given = jsonOf(
    body.toString().replaceAll(/("(?:flags|index)"\s*:\s*)(-?\d[\d.e+-]*)/gi, '$1"$2"'),
  );
  if (!Array.isArray(given)) throw new Refusal(400, "the body must be a list of operations");
  if (given.length > limits.operations)
    throw new Refusal(413, `too many operations: a transaction may have ${limits.operations}`);
  const operations = given.map(operationOf);
  for (const { verb, key } of operations)
    if (verb === "get-tree") requireListing(principal, key);
    else requireKeyRight(principal, isReadVerb(verb) ? "read" : "write", key);
  const locking = operations.filter(({ verb }) => verb === "lock" || verb === "unlock");
  for (const id of new Set(locking.map(({ session }) => session)))
    if (id) await requireSession(call, id);
  if (operations.length === 0) return jsonReply('{"Results":[],"Errors":null}');
  const result = await leader.ask({ op: "txn", operations });
  if (result.is === "behind") {
    const at = operations.findIndex(({ verb }) => verb === "lock");
    return notGrantedYet(rolledBack([{ OpIndex: Math.max(0, at), What: result.why }]));
  }
  if (result.is === "conflict")
    return rolledBack(
      result.failed.map(({ at, reason }) => ({
        OpIndex: at,
        What: explain(operations[at] as Operation, reason),
      })),
    );
  const entries = readable(principal, result.entries);
  // After a write, a refusal would mislead. The leader has limited the answer.
  const isRead = operations.every(({ verb }) => isReadVerb(verb));
  const within = isRead ? call : { ...call, maxJsonLength: Infinity };
  const results = jsonOfAll(within, entries, (entry) => `{"KV":${keyJson(entry)}}`);
  return withIndex(jsonReply(`{"Results":[${results.join(",")}],"Errors":null}`), result.index);
}

export const txnRoute = groupRoute({ method: "PUT", path: "txn" }, transact);
