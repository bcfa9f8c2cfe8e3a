/**
 * The parameters in each route's query string. These descriptions validate them, and give their part of the OpenAPI document. Each
 * error message here completes the sentence "NAME must be …".
 */
import * as v from "valibot";
import { memoizeWeakly } from "../../../../core/base/memoize.ts";
import { usualMs } from "../../../engine/service/client-service.ts";
import type { ApiRequest } from "../exchange.ts";
import { badParameter, type QueryString } from "./request-options.ts";

const numberForm = /^\d{1,20}(\.\d{0,20})?(e[+-]?\d{1,2})?$/i;
const flagForms: ReadonlyMap<unknown, boolean> = new Map([
  ...["true", "1", ""].map((text) => [text, true] as const),
  ...["false", "0"].map((text) => [text, false] as const),
]);

/** The value that a parameter's text stands for, or else the text, which its schema then refuses. */
function valueOf(given: QueryString[string], schema: v.ObjectEntries[string]): unknown {
  const { type } = "wrapped" in schema ? (schema.wrapped as v.GenericSchema) : schema;
  if (type === "boolean") return flagForms.get(given) ?? given;
  if (type !== "number" || typeof given !== "string") return given;
  if (given === "") return undefined;
  return numberForm.test(given) ? Number(given) : given;
}

/**
 * Describes a route's parameters. The result's `read` parses them, or throws ApiError. @param missing the message for a required
 * parameter
 */
function parameters<Entries extends v.ObjectEntries>(entries: Entries, missing?: string) {
  const schema = v.object(entries, missing);
  const parse = (query: QueryString): v.InferOutput<typeof schema> => {
    const values: Record<string, unknown> = {};
    for (const name in query)
      if (Object.hasOwn(entries, name)) values[name] = valueOf(query[name], entries[name]!);
    const result = v.safeParse(schema, values);
    if (result.success) return result.output;
    throw badParameter(String(result.issues[0].path?.[0].key), result.issues[0].message);
  };
  // The router gives the same object for a repeated URL, so the usual read or write is not validated again.
  const remembered = memoizeWeakly(parse);
  const read = ({ query }: Pick<ApiRequest, "query">) => remembered(query as QueryString);
  return { entries, read };
}

function optional<T>(description: string, schema: v.GenericSchema<T>) {
  return v.pipe(v.optional(schema), v.description(description));
}

function defaulted<T>(description: string, schema: v.GenericSchema<T>, initial: NoInfer<T> & {}) {
  const entry = v.pipe(v.optional(schema, initial), v.description(description));
  return entry as v.GenericSchema<T | undefined, T>;
}

function whole(least: number, most: number, what = "a whole number") {
  const message = `${what} from ${least} to ${most}`;
  return v.pipe(
    v.number(message),
    v.integer(message),
    v.minValue(least, message),
    v.maxValue(most, message),
  );
}

const flag = (description: string) => defaulted(description, v.boolean("true or false"), false);
const amount = v.pipe(v.number("a number of at least 0"), v.minValue(0));
const once = v.string("given exactly once");
const filled = v.pipe(once, v.nonEmpty("given once, and not be empty"));
const changeNumber = v.pipe(v.number("a change number"), v.integer("a change number"));

const toAnHour = "from 1 to 3600 seconds";
const interval = v.pipe(v.number(toAnHour), v.minValue(1, toAnHour), v.maxValue(3600, toAnHour));

const infinity = flag("Write an infinite REAL as 1e999, not as null");

export const inspection = parameters({
  allow_incomplete: flag("Answer even if the node has no complete copy of the cluster's data"),
});

const peers = 'a number of peers, "all" or "decided"';

export const transactions = parameters({
  timeout: defaulted("Seconds; 0 is no limit", amount, usualMs.transaction / 1000),
  wait: optional(
    "Peers to wait for: a number, all, or decided",
    v.pipe(v.string(peers), v.regex(/^(\d{1,6}|all|decided)$/, peers)),
  ),
  must_change: flag("Roll back if a statement changes no rows"),
  cancel_on_close: flag("Roll back if the client disconnects"),
  infinity,
  wait_timeout: defaulted("Seconds to wait for peers; 0 is no limit", amount, usualMs.wait / 1000),
});

export const queries = parameters({
  timeout: optional(
    `Seconds; 0 is no limit. By default ${usualMs.query / 1000}, and ${usualMs.wait / 1000} for x-patina-min-version`,
    amount,
  ),
  infinity,
  ...inspection.entries,
});

/** What all streams of live queries and of table updates take. */
export const stream = parameters({
  heartbeat: optional('Send {"alive":change} after this many idle seconds', interval),
  // `wantsFullErrors` reads it, since it must work for a request that is refused.
  errors: v.fallback(optional("Include code and hint in errors", v.picklist(["full"])), undefined),
});

/** `readBrowserToken` reads it, before the request is admitted. */
const byBrowser = {
  access_token: optional("The token, for clients that cannot send headers", once),
};

export const subscribe = parameters({
  from: defaulted("Send only changes after this id; 0 sends the rows first", changeNumber, 0),
  skip_rows: flag("Skip the rows and send only changes from now on"),
  positions: flag("Keep the query's row order and report each change's position"),
  versions: flag("Report which writes the rows include"),
  ...stream.entries,
});

export const resume = parameters({ ...subscribe.entries, ...byBrowser });

export const subscribeByUrl = parameters({
  query: optional("SQL", once),
  params: defaulted(
    "The query's parameters: a list or an object in JSON",
    v.string("a single JSON list or object"),
    "[]",
  ),
  ...resume.entries,
});

export const updates = parameters({
  from: defaulted("Send only updates after this update number", changeNumber, 0),
  inserts: flag("Distinguish inserts from updates"),
  ids: flag("Include each update's number, for resuming with from"),
  ...stream.entries,
  ...byBrowser,
});

export const streams = parameters({
  heartbeat: defaulted('Send {"stream":0} after this many idle seconds', interval, 15),
});

export const streamsSocket = parameters({ ...streams.entries, ...byBrowser });

export const origins = parameters({ table: once }, "given, as in /v1/origins?table=NAME");

export const why = parameters({
  table: optional("The row's table", once),
  service: optional("Instead of a table", once),
  node: optional("With service: only the instances on this node", once),
});

const time = optional("A time in ISO 8601, or a time before now such as 10m", filled);

export const history = parameters({
  table: v.optional(filled),
  key: optional("With table: the values of a row's primary key, as a JSON list", filled),
  by: optional("The name of an API token", filled),
  node: v.optional(filled),
  id: optional("One transaction, as NODE:VERSION", filled),
  since: time,
  until: time,
  before: optional("The id of the last transaction of the previous page", filled),
  limit: v.optional(whole(1, 1000), 20),
  rows: v.optional(whole(0, 10_000), 10),
});

export const health = parameters({
  gaps: v.optional(amount),
  p99_lag: v.optional(amount),
  max_queue: v.optional(amount),
  // Lag alone may be a late sender's fault.
  queue_size: optional("Ignore p99_lag unless more than this many changes are queued", amount),
  failure_status: v.optional(whole(200, 599, "an HTTP status"), 503),
});

export const status = parameters({
  all_heads: flag("List the heads of all former actors too"),
  ask_members: flag("Ask each member for the last version that it has written"),
});

export const members = parameters({
  watch: flag("Stream the members, then each change, as NDJSON"),
  heartbeat: optional('With watch, send {"alive":0} at this interval in seconds', interval),
});

const planes = "a comma-separated list of swim, gossip and sync";

export const trace = parameters({
  planes: v.pipe(
    v.optional(v.union([v.string(), v.array(v.string())])),
    v.description("Protocols whose messages are included: swim, gossip, sync"),
    v.transform((given) =>
      given === undefined ? undefined : String(given).split(",").filter(Boolean),
    ),
    v.optional(v.array(v.picklist(["swim", "gossip", "sync"], planes))),
  ),
});
