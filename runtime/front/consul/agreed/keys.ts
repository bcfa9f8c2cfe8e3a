/** Serves Consul's `kv/` routes for agreed keys (those decided by consensus), and for prefixes that also span ordinary keys. */
import type { Operation } from "../../../../core/agreement/commands.ts";
import { compareText } from "../../../../core/crdt/value-order.ts";
import { readable, requireKeyRight } from "../../../engine/catalog/key-rights.ts";
import { keysWithPrefix, removeKeys } from "../../../engine/catalog/statements.ts";
import {
  folded,
  isOneKey,
  jsonOfAll,
  keyJson,
  keyList,
  type ShownKey,
  uint64,
} from "../key-shapes.ts";
import {
  jsonReply,
  notGrantedYet,
  Refusal,
  type Reply,
  succeeded,
  textReply,
  withIndex,
} from "../reply.ts";
import type { AgreedCall, AgreedHandler, Asked } from "../route.ts";
import { groupOf, isAgreedKey } from "./leader-calls.ts";
import { invalidSession, requireSession, sessionId } from "./sessions.ts";

/** The agreed prefixes that a recursive request covers. */
function spanned(asked: Asked): readonly string[] {
  const prefixes = isOneKey(asked) ? [] : (groupOf(asked.catalog)?.prefixes ?? []);
  return prefixes.filter((prefix) => prefix.startsWith(asked.name));
}

export function agreedRead(asked: Asked): AgreedHandler | null {
  const { catalog, name, parameters } = asked;
  if (isAgreedKey(catalog, name)) return read;
  const prefixes = spanned(asked);
  // Consul's semaphore lists its prefix without the slash, and must ask the leader: an entry without a session looks dead to it.
  if (parameters.has("stale") && !prefixes.includes(`${name}/`)) return null;
  return prefixes.length > 0 ? readAcross : null;
}

export function agreedWrite(asked: Asked, verb: "set" | "delete"): AgreedHandler | null {
  if (isAgreedKey(asked.catalog, asked.name)) return (call) => write(call, verb);
  return spanned(asked).length > 0 ? deleteAcross : null;
}

async function read(call: AgreedCall): Promise<Reply> {
  const op = isOneKey(call) ? "get" : "list";
  const { index, entries } = await call.leader.read(call.exchange, { op, key: call.name });
  return withIndex(shown(call, entries), index);
}

async function readAcross(call: AgreedCall): Promise<Reply> {
  const { catalog, leader, exchange, name } = call;
  await call.caughtUp();
  await call.consistency.admit(call.parameters);
  const { index, entries } = await leader.read(exchange, { op: "list", key: name }, name);
  // The leader may have a prefix that this node has not heard of.
  const agreed = new Set(entries.map(({ key }) => key));
  const { file } = catalog.state;
  const ordinary = file.reader.snapshot(() =>
    file.reader
      .all<{ key: string }>(keysWithPrefix, name, name)
      .filter(({ key }) => !agreed.has(key) && !isAgreedKey(catalog, key))
      .flatMap(({ key }) => file.key(key) ?? []),
  );
  const all = [...entries, ...ordinary].sort((a, b) => compareText(a.key, b.key));
  return withIndex(shown(call, all), index);
}

function shown(asked: AgreedCall, all: readonly ShownKey[]): Reply {
  const entries = readable(asked.exchange.principal(), all);
  if (asked.parameters.has("keys")) {
    const keys = [...new Set(entries.map(({ key }) => folded(asked, key)))];
    return keyList(asked, jsonOfAll(asked, keys, JSON.stringify));
  }
  const raw = asked.parameters.has("raw") && isOneKey(asked) && entries[0];
  return raw ? textReply(raw.value) : keyList(asked, jsonOfAll(asked, entries, keyJson));
}

/** Parses an index. One that is too large for a number is capped, at a value that no key reaches. @throws Refusal */
export const indexOf = (text: string): number =>
  Math.min(Number(uint64("index", text)), Number.MAX_SAFE_INTEGER);

/** The parameter that changes what a write means, if any. @throws Refusal */
export function modeOf({ parameters }: Asked) {
  const modes = (["cas", "acquire", "release", "recurse"] as const).filter((one) =>
    parameters.has(one),
  );
  if (modes.length > 1) throw new Refusal(400, `?${modes.join(" and ?")} exclude each other`);
  return modes[0];
}

function operationOf(call: AgreedCall, verb: "set" | "delete"): Operation {
  const { name: key, parameters, body } = call;
  const flags = String(uint64("flags", parameters.get("flags") ?? "0"));
  // A copy, because a short body shares its memory with others, and all of that would be kept.
  const plain = { verb, key, flags, value: new Uint8Array(body) };
  const mode = modeOf(call);
  if (mode === undefined) return plain;
  if (mode === "recurse") return { verb: "delete-tree", key };
  const text = parameters.get(mode) as string;
  if (mode === "cas")
    return { ...plain, verb: verb === "set" ? "cas" : "delete-cas", index: indexOf(text) };
  return { ...plain, verb: mode === "acquire" ? "lock" : "unlock", session: sessionId(text) };
}

async function write(call: AgreedCall, verb: "set" | "delete"): Promise<Reply> {
  requireKeyRight(call.principal, "write", call.name);
  const operation = operationOf(call, verb);
  if (operation.session) await requireSession(call, operation.session);
  const result = await call.leader.ask({ op: "txn", operations: [operation] });
  if (result.is === "keys") return succeeded;
  if (result.is === "conflict" && result.failed[0]?.reason === "noSession")
    throw new Refusal(500, invalidSession(operation.session));
  return result.is === "behind" ? notGrantedYet(jsonReply("false")) : jsonReply("false");
}

/** Deletes a prefix that has both agreed and ordinary keys. The agreed keys go first, since that step is more likely to fail. */
async function deleteAcross(call: AgreedCall): Promise<Reply> {
  modeOf(call);
  await call.caughtUp();
  requireKeyRight(call.exchange.principal(), "write", call.name);
  const operations = spanned(call).map((key) => ({ verb: "delete-tree", key }) as const);
  await call.leader.ask({ op: "txn", operations });
  await call.catalog
    .write([removeKeys(call.name)], { token: call.principal.name })
    .catch((error: Error) => {
      throw new Refusal(500, `only the agreed keys were deleted: ${error.message}; try again`);
    });
  return succeeded;
}
