/** The key-value store. */
import type { Indexed, KeyRecord } from "../../../engine/catalog/records.ts";
import { requireWrite } from "../../../engine/catalog/rights.ts";
import {
  keysWithPrefix,
  putKey,
  removeKey,
  removeKeys,
} from "../../../engine/catalog/statements.ts";
import type { Item, Query } from "../answers/watched-answer.ts";
import { jsonReply, Refusal, type Reply, succeeded, textReply } from "../reply.ts";
import type { Asked, Route } from "../route.ts";

const maxKeyBytes = 2048;
const notFound = textReply("", 404);

function entry({ key, value, flags, createIndex, modifyIndex }: Indexed<KeyRecord>): Item {
  const base64 = value.length === 0 ? "null" : `"${value.toString("base64")}"`;
  const indexes = `"CreateIndex":${createIndex},"ModifyIndex":${modifyIndex}`;
  const json = `{"LockIndex":0,"Key":${JSON.stringify(key)},"Flags":${flags},"Value":${base64},${indexes}}`;
  return { order: key, json, owner: "" };
}

function list(items: readonly Item[]): Reply {
  return items.length === 0 ? notFound : jsonReply(`[${items.map(({ json }) => json).join(",")}]`);
}

const isOneKey = ({ parameters }: Asked): boolean =>
  !parameters.has("recurse") && !parameters.has("keys");

function requireKey(name: string): void {
  if (name === "") throw new Refusal(400, "missing key name");
}

/**
 * Scripts that join a prefix and a key get a slash too many. Consul redirects them, which loses a PUT in many clients;
 * here the clean key is used at once. Keys that are stored with such slashes stay within reach.
 */
function cleanKey(asked: Asked): string {
  const { name, catalog } = asked;
  const { state, reader } = catalog;
  const clean = name.replaceAll(/(?<=^|\/)\/+/g, "");
  if (clean === name) return name;
  const isStored = isOneKey(asked)
    ? state.keys.has(name)
    : reader.snapshot(() => reader.all(`${keysWithPrefix} LIMIT 1`, name, name)).length > 0;
  return isStored ? name : clean;
}

function oneKey({ catalog: { state }, name, parameters }: Asked): Query {
  requireKey(name);
  return {
    topics: [`key:${name}`],
    rows: () => [[name, ""]],
    items: () => {
      const record = state.keys.get(name);
      return record === undefined ? [] : [entry(record)];
    },
    reply: (items) => {
      const record = parameters.has("raw") && items.length > 0 && state.keys.get(name);
      return record ? textReply(record.value) : list(items);
    },
    index: () => state.keys.get(name)?.modifyIndex,
  };
}

function underPrefix({ catalog: { state, reader }, name: prefix, parameters }: Asked): Query {
  const onlyKeys = parameters.has("keys");
  const separator = parameters.get("separator") ?? "";
  return {
    topics: [`prefix:${prefix}`],
    // The table has the keys in order. Where it is ahead of the state, the change is still to come.
    rows: () =>
      reader
        .snapshot(() => reader.all<{ key: string }>(keysWithPrefix, prefix, prefix))
        .map(({ key }) => [key, ""]),
    changedAt: ([key]) => state.keys.get(key)?.modifyIndex,
    items: ([key]) => {
      const record = state.keys.get(key);
      if (record === undefined) return [];
      if (!onlyKeys) return [entry(record)];
      const at = separator === "" ? -1 : key.indexOf(separator, prefix.length);
      const folded = at < 0 ? key : key.slice(0, at + separator.length);
      return [{ order: folded, json: JSON.stringify(folded), owner: "" }];
    },
    reply: (items) =>
      onlyKeys && prefix === "" && items.length === 0 ? jsonReply("[]") : list(items),
  };
}

function flagsOf(text: string): bigint {
  if (/^\d{1,20}$/.test(text) && BigInt(text) < 2n ** 64n) return BigInt(text);
  throw new Refusal(400, `invalid flags "${text}": use an unsigned integer of 64 bits`);
}

export const kvRoutes: readonly Route[] = [
  {
    method: "GET",
    path: "kv/",
    parameters: ["recurse", "keys", "separator", "raw"],
    reads: ["catalog_keys"],
    isRefused: isOneKey,
    resolve: cleanKey,
    query: (asked) => (isOneKey(asked) ? oneKey(asked) : underPrefix(asked)),
  },
  {
    method: "PUT",
    path: "kv/",
    resolve: cleanKey,
    parameters: ["flags"],
    isPut: true,
    call: async ({ catalog, principal, name: key, parameters, body: value }) => {
      requireWrite(principal, "catalog_keys");
      requireKey(key);
      if (Buffer.byteLength(key) > maxKeyBytes)
        throw new Refusal(400, `the key is longer than ${maxKeyBytes} bytes`);
      await catalog.write([putKey({ key, value, flags: flagsOf(parameters.get("flags") ?? "0") })]);
      return succeeded;
    },
  },
  {
    method: "DELETE",
    path: "kv/",
    parameters: ["recurse"],
    call: async (call) => {
      const { catalog, principal, parameters } = call;
      requireWrite(principal, "catalog_keys");
      const name = cleanKey(call);
      if (!parameters.has("recurse")) requireKey(name);
      // An empty variable in a script must not widen what is deleted.
      else if (name !== call.name)
        throw new Refusal(400, "the prefix has a slash too many; nothing was deleted");
      await catalog.write([parameters.has("recurse") ? removeKeys(name) : removeKey(name)]);
      return succeeded;
    },
  },
];
