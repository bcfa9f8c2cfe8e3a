/** The key-value store. `agreed/keys.ts` answers for the keys under agreed prefixes. */
import { prefixesOf, requireKeyRight } from "../../../engine/catalog/key-rights.ts";
import { covers } from "../../../engine/rights/key-prefixes.ts";
import {
  keysWithPrefix,
  putKey,
  removeKey,
  removeKeys,
} from "../../../engine/catalog/statements.ts";
import { agreedRead, agreedWrite, modeOf } from "../agreed/keys.ts";
import { isAgreedKey, needsConsensus } from "../agreed/leader-calls.ts";
import type { Item, Query } from "../answers/watched-answer.ts";
import {
  folded,
  isOneKey,
  keyJson,
  keyList,
  type ShownKey,
  slashTooMany,
  uint64,
  withSingleSlashes,
} from "../key-shapes.ts";
import { Refusal, type Reply, succeeded, textReply } from "../reply.ts";
import type { Asked, Route } from "../route.ts";

const maxKeyBytes = 2048;

/** A mirrored key shows no indexes, since this node's are not those that `cas` compares. */
function entry({ catalog }: Asked, record: ShownKey): Item {
  const isMirrored = isAgreedKey(catalog, record.key);
  const json = keyJson(isMirrored ? { ...record, createIndex: 0, modifyIndex: 0 } : record);
  return { order: record.key, json, owner: "" };
}

const jsonOfItem = ({ json }: Item): string => json;
const list = (asked: Asked, items: readonly Item[]): Reply => keyList(asked, items.map(jsonOfItem));

function requireKey(name: string): void {
  if (name === "") throw new Refusal(400, "missing key name");
}

/**
 * Scripts that join a prefix and a key get a slash too many. Consul redirects them, which loses a PUT in many clients;
 * here the clean key is used at once. Ordinary keys that are stored with such slashes stay within reach.
 */
function cleanKey(asked: Asked): string {
  const { name, catalog } = asked;
  const { state, reader } = catalog;
  const clean = withSingleSlashes(name);
  if (clean === name || isAgreedKey(catalog, name)) return clean;
  const isStored = isOneKey(asked)
    ? state.keys.has(name)
    : reader.snapshot(() => reader.all(`${keysWithPrefix} LIMIT 1`, name, name)).length > 0;
  return isStored ? name : clean;
}

function oneKey(asked: Asked): Query {
  const { name, parameters } = asked;
  const { state } = asked.catalog;
  requireKey(name);
  return {
    topics: [`key:${name}`],
    rows: () => [[name, ""]],
    items: () => {
      const record = state.keys.get(name);
      return record === undefined ? [] : [entry(asked, record)];
    },
    reply: (items) => {
      const record = parameters.has("raw") && items.length > 0 && state.keys.get(name);
      return record ? textReply(record.value) : list(asked, items);
    },
    index: () => state.keys.get(name)?.modifyIndex,
  };
}

function underPrefix(asked: Asked, scope: readonly string[] = []): Query {
  const { state, reader } = asked.catalog;
  const prefix = asked.name;
  const onlyKeys = asked.parameters.has("keys");
  const visible = (key: string) => (covers(scope, key) ? state.keys.get(key) : undefined);
  return {
    topics: [`prefix:${prefix}`],
    // The table has the keys in order. Where it is ahead of the state, the change is still to come.
    rows: () =>
      reader
        .snapshot(() => reader.all<{ key: string }>(keysWithPrefix, prefix, prefix))
        .map(({ key }) => [key, ""]),
    changedAt: ([key]) => visible(key)?.modifyIndex,
    items: ([key]) => {
      const record = visible(key);
      if (record === undefined) return [];
      if (!onlyKeys) return [entry(asked, record)];
      const order = folded(asked, key);
      return [{ order, json: JSON.stringify(order), owner: "" }];
    },
    reply: (items) => list(asked, items),
  };
}

function refuseConditions(asked: Asked): void {
  const mode = modeOf(asked);
  if (mode !== undefined && mode !== "recurse") throw needsConsensus(asked.catalog, `?${mode}`);
}

export const kvRoutes: readonly Route[] = [
  {
    method: "GET",
    path: "kv/",
    parameters: ["recurse", "keys", "separator", "raw"],
    reads: [],
    scope: (principal, asked) => {
      if (!isOneKey(asked)) return prefixesOf(principal, "read");
      requireKeyRight(principal, "read", asked.name);
      return [];
    },
    resolve: cleanKey,
    agreed: agreedRead,
    query: (asked, scope) => (isOneKey(asked) ? oneKey(asked) : underPrefix(asked, scope)),
  },
  {
    method: "PUT",
    path: "kv/",
    resolve: cleanKey,
    parameters: ["flags", "cas", "acquire", "release"],
    agreed: (asked) => agreedWrite(asked, "set"),
    call: async (call) => {
      const { catalog, principal, name: key, parameters, body: value } = call;
      refuseConditions(call);
      requireKeyRight(principal, "write", key);
      requireKey(key);
      if (Buffer.byteLength(key) > maxKeyBytes)
        throw new Refusal(400, `the key is longer than ${maxKeyBytes} bytes`);
      const flags = uint64("flags", parameters.get("flags") ?? "0");
      await catalog.write([putKey({ key, value, flags })]);
      return succeeded;
    },
  },
  {
    method: "DELETE",
    path: "kv/",
    parameters: ["recurse", "cas"],
    resolve: (asked) => {
      const name = cleanKey(asked);
      if (asked.parameters.has("recurse") && name !== asked.name) throw slashTooMany;
      return name;
    },
    agreed: (asked) => agreedWrite(asked, "delete"),
    call: async (call) => {
      const { catalog, principal, name, parameters } = call;
      refuseConditions(call);
      requireKeyRight(principal, "write", name);
      if (!parameters.has("recurse")) requireKey(name);
      await catalog.write([parameters.has("recurse") ? removeKeys(name) : removeKey(name)]);
      return succeeded;
    },
  },
];
