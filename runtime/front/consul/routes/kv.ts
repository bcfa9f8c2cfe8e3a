/** Consul's `kv/` routes for the key-value store. `agreed/keys.ts` answers for the keys under agreed prefixes. */
import { groupKey, reservedPrefix } from "../../../../core/agreement/checkpoint.ts";
import { prefixesOf, requireKeyRight } from "../../../engine/catalog/key-rights.ts";
import { type Key, pageRows } from "../../../engine/catalog/state/catalog-file.ts";
import { covers } from "../../../engine/rights/key-prefixes.ts";
import {
  keysWithPrefix,
  putKey,
  removeKey,
  removeKeys,
} from "../../../engine/catalog/statements.ts";
import { agreedRead, agreedWrite, modeOf } from "../agreed/keys.ts";
import { isAgreedKey, needsConsensus } from "../agreed/leader-calls.ts";
import { type Item, keyRow, type Query, type Row } from "../answers/watched-answer.ts";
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

const isReserved = (key: string): boolean => key === groupKey || key.startsWith(reservedPrefix);

/** The local copy of an agreed key shows no indexes, since this node's indexes are not those that `cas` compares. */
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
    ? !isReserved(name) && state.file.key(name) !== null
    : reader.snapshot(() => reader.all(`${keysWithPrefix} LIMIT 1`, name, name)).length > 0;
  return isStored ? name : clean;
}

function oneKey(asked: Asked): Query {
  const { name, parameters } = asked;
  const { state } = asked.catalog;
  requireKey(name);
  /** The key's value and indexes as last rendered; null if the key does not exist. */
  let record: Key | null = null;
  return {
    topics: [`key:${name}`],
    rows: () => (isReserved(name) ? [] : [keyRow(name, state.watchedKey(name))]),
    items: ({ key = null }) => ((record = key) === null ? [] : [entry(asked, record)]),
    reply: (items) =>
      parameters.has("raw") && record ? textReply(record.value) : list(asked, items),
    index: () => record?.modifyIndex,
  };
}

function underPrefix(asked: Asked, scope: readonly string[] = []): Query {
  const { file } = asked.catalog.state;
  const prefix = asked.name;
  const onlyKeys = asked.parameters.has("keys");
  const visible = ({ name, key }: Row) => (covers(scope, name) ? key : null);
  return {
    topics: [`prefix:${prefix}`],
    *rows() {
      const pages = file.reader.keysUnder(prefix, pageRows);
      const read = () => pages.next().value?.map((name) => keyRow(name, file.key(name)));
      for (let page; (page = file.reader.snapshot(read)) !== undefined; ) yield* page;
    },
    changedAt: (row) => visible(row)?.modifyIndex,
    items: (row) => {
      const record = visible(row);
      if (!record) return [];
      if (!onlyKeys) return [entry(asked, record)];
      const order = folded(asked, row.name);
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
      await catalog.write([putKey({ key, value, flags })], { token: principal.name });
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
      await catalog.write([parameters.has("recurse") ? removeKeys(name) : removeKey(name)], {
        token: principal.name,
      });
      return succeeded;
    },
  },
];
