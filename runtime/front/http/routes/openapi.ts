/**
 * The content of `/v1/openapi.json`. Query strings and most bodies are described by their validators. Statements have a
 * parser of their own, for speed, and the catalog reads its bodies as it reads Consul's files. Their schemas, like
 * those of the answers, are only documentation.
 */
import { type GenericSchema, getDescription, type ObjectEntries, omit } from "valibot";
import packageJson from "../../../../package.json" with { type: "json" };
import { errorStatus } from "../api-error.ts";
import type { Route } from "../server/router.ts";
import { openings } from "../streams/shared-streams.ts";
import { orderBody } from "./agreement.ts";
import { lockBody, openBody } from "./locks.ts";
import * as operations from "./operations.ts";
import * as queryStrings from "./query-strings.ts";
import { revertBody } from "./revert.ts";
import { tableStatsBody } from "./table-stats.ts";

export interface RouteSchema {
  readonly summary: string;
  readonly query?: { readonly entries: ObjectEntries };
  readonly headers?: readonly string[];
  /** A validator or a JSON Schema. */
  readonly body?: object;
  /** By status. */
  readonly response?: Readonly<Record<string, object>>;
  readonly security?: readonly object[];
}

/** Builds the OpenAPI document. */
export async function describeApi(routes: readonly Route[]): Promise<object> {
  const paths: Record<string, Record<string, object>> = {};
  for (const { method, path, schema } of routes) {
    if (schema === null) continue;
    const methods = (paths[path.replace(/:(\w+)/, "{$1}")] ??= {});
    methods[method.toLowerCase()] = operationOf(path, schema);
  }
  return {
    openapi: "3.1.0",
    info: {
      title: "Patina",
      description: "The HTTP API of a node. See docs/reference/http.md for the full reference.",
      version: packageJson.version,
      license: { name: "Apache-2.0" },
    },
    components: { securitySchemes: { token: { type: "http", scheme: "bearer" } }, schemas: {} },
    paths: await withJsonSchemas(paths),
    security: [{ token: [] }],
  };
}

/** Replaces each validator, at any depth, by its JSON Schema. */
async function withJsonSchemas(paths: object): Promise<unknown> {
  // Few nodes are ever asked for the document, so none loads this at its start.
  const { toJsonSchema } = await import("@valibot/to-json-schema");
  // JSON Schema cannot express some checks, such as a length in bytes.
  const config = { target: "draft-2020-12", typeMode: "input", errorMode: "ignore" } as const;
  const convert = (_: string, value: unknown): unknown =>
    typeof value === "object" && value !== null && "~standard" in value
      ? { ...toJsonSchema(value as GenericSchema, config), $schema: undefined }
      : value;
  return JSON.parse(JSON.stringify(paths, convert));
}

/** Members that are undefined are left out of the JSON. */
function operationOf(path: string, schema: RouteSchema): object {
  const {
    summary,
    body,
    security,
    response = { 200: { description: "Default Response" } },
  } = schema;
  const [, ...names] = path.split(":");
  const parameters = [
    ...Object.entries(schema.query?.entries ?? {}).map(([name, entry]) => ({
      schema: entry,
      in: "query",
      name,
      required: entry.type !== "optional",
      description: getDescription(entry),
    })),
    ...names.map((name) => ({ schema: text, in: "path", name, required: true })),
    ...(schema.headers ?? []).map((name) => ({
      schema: text,
      in: "header",
      name,
      required: false,
    })),
  ];
  return {
    summary,
    requestBody: body && {
      required: true,
      content: { "application/json": { schema: body } },
      description: "description" in body ? body.description : undefined,
    },
    parameters: parameters.length === 0 ? undefined : parameters,
    security,
    responses: response,
  };
}

const real = { type: "number" };
const integer = { type: "integer" };
const flag = { type: "boolean" };
const text = { type: "string" };
const texts = listOf(text);
const textOrNull = { anyOf: [text, { type: "null" }] };

function object(properties: object): object {
  return { type: "object", properties };
}

function listOf(items: object): object {
  return { type: "array", items };
}

function choice(...values: string[]): Record<string, unknown> {
  return { ...text, enum: values };
}

const parameter = {
  description:
    "A list of numbers is a BLOB or JSON, by its place in the statement; another list or object is its JSON as TEXT.",
  anyOf: [{ type: "null" }, flag, real, text, { type: "array" }, { type: "object" }],
};
const list = listOf(parameter);
const byName = {
  type: "object",
  description: "Names include their prefix: :name, @name or $name.",
  additionalProperties: parameter,
};
const statement = {
  oneOf: [
    { ...text, description: "SQL" },
    {
      type: "array",
      prefixItems: [text, { oneOf: [list, byName] }],
      minItems: 2,
      maxItems: 2,
    },
    {
      type: "object",
      required: ["query"],
      properties: {
        query: text,
        params: list,
        named_params: byName,
        lists: { enum: ["blob"] },
      },
    },
  ],
};

const error = {
  type: "object",
  required: ["error", "code"],
  properties: {
    error: text,
    code: choice(...Object.keys(errorStatus)),
    hint: text,
    sqlite: { ...text, description: "SQLite's own code" },
    may_have_run: { ...flag, description: "False if the request has certainly not run" },
  },
};

function json(description: string, schema: object): object {
  return { description, content: { "application/json": { schema } } };
}

function lines(description: string): object {
  return { description, content: { "application/x-ndjson": { schema: text } } };
}

const failed = { "4XX": json("Client error", error), "5XX": json("Server error", error) };
const openToAll = { security: [] };

/** The responses of a route that answers in JSON. */
function answers(description: string, schema: object): Record<string, object> {
  return { 200: json(description, schema), ...failed };
}

function changes(description: string): Record<string, object> {
  return answers(description, object({ changes: texts }));
}

function serviceChange(summary: string, required: string[], properties: object): RouteSchema {
  return { summary, body: { ...object(properties), required }, response: changes("What changed") };
}

function lockRequest(summary: string, body: object, answer: object): RouteSchema {
  return { summary, body, response: answers("See docs/reference/agreement.md", object(answer)) };
}

const lockState = { state: choice("held", "waiting", "lost"), token: integer };

const executed = object({
  results: listOf({
    oneOf: [
      object({
        rows_affected: integer,
        columns: { ...texts, description: "Present if the statement returns rows" },
        rows: listOf({ type: "array" }),
        time: real,
      }),
      error,
    ],
  }),
  time: real,
  version: { anyOf: [integer, { type: "null" }] },
  actor_id: text,
  peers: object({ wanted: integer, applied: integer }),
});

const member = object({
  name: text,
  actor_id: text,
  addr: text,
  state: choice("alive", "suspect", "down", "left"),
  incarnation: integer,
  region: text,
  rtt_ms: { anyOf: [real, { type: "null" }] },
  silence: object({
    cause: choice("host", "region", "flapping"),
    watcher: text,
    witness: text,
  }),
  stall: object({
    cause: choice("busy", "merging", "migrating", "overloaded", "failing", "hung"),
    detail: text,
  }),
});

const followed =
  '{"columns":[…]}, {"row":[id,[…]]}…, {"eoq":{"time":s,"change_id":n}}, then {"change":["insert"|"update"|"delete",id,[…],n]}…';
const subscription = object({
  id: text,
  hash: text,
  sql: text,
  positions: flag,
  listeners: integer,
  rows: integer,
  change_id: integer,
  lag: { ...real, description: "Seconds that the oldest unprocessed change has waited" },
  cost: { ...real, description: "Fraction of a core used in the last minute" },
  asks: choice("keys", "all"),
  runs: choice("shared", "reader", "queued"),
  full_runs_for: {
    type: ["string", "null"],
    description: "The part of the SQL for which some or all writes need a full run",
  },
});

export const schemas = {
  transactions: {
    summary: "Runs statements in one transaction",
    query: queryStrings.transactions,
    headers: ["idempotency-key", "x-patina-actor", "traceparent"],
    body: { type: "array", items: statement, minItems: 1 },
    response: {
      200: json("Committed", executed),
      202: json("Committed, but the wait for peers timed out", executed),
      "4XX": json("Rolled back", executed),
      "5XX": json("Rolled back", executed),
    },
  },
  queries: {
    summary: "Runs one read-only statement and returns its rows as NDJSON",
    query: queryStrings.queries,
    headers: ["x-patina-min-version", "x-patina-errors"],
    body: statement,
    response: {
      200: lines('{"columns":[…]}, {"row":[id,[…]]}…, then {"eoq":{"time":s}} or {"error":…}'),
      ...failed,
    },
  },
  subscriptions: {
    summary: "Subscribes to a query: streams its rows, then each change, as NDJSON",
    query: queryStrings.subscribe,
    body: statement,
    response: { 200: lines(followed), ...failed },
  },
  subscriptionList: {
    summary: "Subscribes to a query, as POST does; without query, lists the subscriptions (admin)",
    query: queryStrings.subscribeByUrl,
    response: answers("Live queries", listOf(subscription)),
  },
  subscription: {
    summary: "Resumes a subscription by the id from corro-query-id",
    query: queryStrings.resume,
    response: { 200: lines(followed), ...failed },
  },
  updates: {
    summary: "Streams the keys of a table's changed rows",
    query: queryStrings.updates,
    response: { 200: lines('{"notify":["update"|"delete",[key…]]}…'), ...failed },
  },
  streamsSocket: {
    summary: "A WebSocket for many live queries and table updates (docs/reference/streams.md)",
    query: queryStrings.streamsSocket,
    response: { 101: { description: "Switching to WebSocket" }, ...failed },
  },
  streams: {
    summary: "Streams many live queries and table updates in one response",
    query: queryStrings.streams,
    body: openings,
    response: { 200: lines('{"stream":n,…}, then lines of that stream'), ...failed },
  },
  parameters: {
    summary: "Lists the parameters of a statement that are stored in or compared with TEXT columns",
    query: queryStrings.inspection,
    body: statement,
    response: {
      200: json("Parameter numbers, from 1", object({ text: listOf(integer) })),
    },
  },
  tables: {
    summary: "Lists the tables and views that the token may read",
    query: queryStrings.inspection,
    response: answers(
      "The token's name and rights, and the tables with their columns",
      object({
        token: { type: "object" },
        tables: listOf({ type: "object" }),
      }),
    ),
  },
  origins: {
    summary: "Shows which node wrote each value of a row, and when",
    query: queryStrings.origins,
    body: { ...list, description: "The values of the row's primary key" },
    response: answers(
      "One entry per written column",
      object({
        origins: listOf(
          object({
            column: text,
            node: { type: ["string", "null"] },
            actor_id: text,
            version: { type: ["integer", "null"] },
            written_at: { type: "string", format: "date-time" },
          }),
        ),
      }),
    ),
  },
  why: {
    summary: "Asks all members why they lack a row or differ in it, or do not offer an instance",
    query: queryStrings.why,
    body: { ...list, description: "The values of the row's primary key; empty for a service" },
    response: answers("What each member has or offers, with the reasons", { type: "object" }),
  },
  history: {
    summary: "Lists recent transactions of all members, with their old and new values",
    query: queryStrings.history,
    response: answers("The transactions, the newest first", historyAnswer()),
  },
  tableStats: {
    summary: "Counts rows",
    body: tableStatsBody,
    response: answers(
      "The total number of rows in the valid tables",
      object({
        total_row_count: integer,
        invalid_tables: texts,
      }),
    ),
  },
  health: {
    summary: "Checks the node's health against the given thresholds",
    query: queryStrings.health,
    response: answers(
      "Healthy",
      object({
        response: object({ gaps: integer, members: integer, p99_lag: real, queue_size: integer }),
      }),
    ),
  },
  status: {
    summary: "The node's status",
    query: queryStrings.status,
    response: answers("Status", { type: "object" }),
  },
  members: {
    summary: "Lists the cluster's members",
    query: queryStrings.members,
    response: answers("Members", listOf(member)),
  },
  trace: {
    summary: "The live trace (docs/reference/trace.md)",
    query: queryStrings.trace,
    response: { 200: lines("A header, then one event per line"), ...failed },
  },
  livez: { summary: "Liveness check: 200 while the process responds", ...openToAll },
  readyz: {
    summary: "Readiness check: 200 if the node accepts requests, otherwise 503",
    ...openToAll,
  },
  metrics: { summary: "Metrics for Prometheus (docs/reference/metrics.md)" },
  openapi: { summary: "This OpenAPI document" },
  schema: {
    summary: "The node's schema, as the statements of a schema file",
    query: queryStrings.inspection,
    response: answers("Statements", object({ statements: texts })),
  },
  schemaDraft: {
    summary: "Plans CREATE, ALTER and DROP statements without applying them",
    body: operations.draftBody,
    response: answers(
      "The answer of /v1/schema/plan, with the files to pass to /v1/schema/apply",
      operations.schemaBody,
    ),
  },
  schemaPlan: {
    summary: "Plans a change of the cluster's schema without applying it",
    body: operations.schemaBody,
    response: answers(
      "The plan, with the id to pass to /v1/schema/apply",
      object({
        plan: text,
        steps: texts,
        loses: texts,
        effects: listOf(
          object({
            kind: choice("dropped", "replaced", "filled", "aside"),
            table: text,
            column: { type: ["string", "null"] },
            count: integer,
          }),
        ),
        notes: texts,
        rewrites: { ...texts, description: "Tables that must be rewritten" },
        pause: { ...real, description: "Estimated seconds for which the rewrites block writes" },
        nodes: texts,
        subscriptions: listOf(object({ id: text, sql: text, node: text, error: text })),
      }),
    ),
  },
  schemaUndo: {
    summary: "Undoes the last change of the cluster's schema",
    body: operations.undoBody,
    response: changes("What changed"),
  },
  agreement: {
    summary: "The voters that agree on locks and chosen keys",
    response: answers("The group", { type: "object" }),
  },
  agreementOrder: {
    summary: "Starts, changes or recovers the group of voters (docs/discovery/voters.md)",
    body: orderBody,
    response: answers("The group afterwards", { type: "object" }),
  },
  membersAbsent: {
    summary: "Lists the absent members, and until when the cluster waits for each",
    response: answers(
      "In order of departure",
      listOf(
        object({
          name: textOrNull,
          addr: text,
          state: choice("down", "left"),
          since: text,
          waits: object({ decisions: textOrNull, purges: textOrNull, migrations: textOrNull }),
        }),
      ),
    ),
  },
  membersForget: {
    summary: "Tells the cluster that an absent member is gone for good",
    body: operations.forgetBody,
    response: answers("Its addresses", object({ forgotten: texts })),
  },
  purge: {
    summary: "Has the cluster erase deleted and overwritten values now, and waits for that",
    body: operations.purgeBody,
    response: answers(
      "Which members have erased them",
      object({
        erased: flag,
        members: listOf(
          object({
            name: textOrNull,
            addr: text,
            state: choice(
              "erased",
              "waiting",
              "erasing",
              "keeping",
              "blocked",
              "older",
              "absent",
              "forgotten",
            ),
            reason: textOrNull,
          }),
        ),
      }),
    ),
  },
  membersRevoke: {
    summary: "Takes one step of patina members revoke",
    body: operations.revokeBody,
    response: answers("The statement to sign next, or null", {
      type: "object",
      additionalProperties: true,
    }),
  },
  tokenUses: {
    summary: "Asks all members when each API token was last used",
    response: answers(
      "The latest use of each token, and the members that did not answer",
      object({
        uses: listOf(object({ name: text, hash: text, last_used: text, node: text })),
        unanswered: listOf(object({ node: text, reason: text, message: text })),
      }),
    ),
  },
  decrees: {
    summary: "Publishes decrees that the cluster's authority has signed, and lists all",
    body: operations.decreesBody,
    response: answers("The decrees, and the members that have not confirmed them", {
      type: "object",
      additionalProperties: true,
    }),
  },
  leave: {
    summary: "Takes this node out of the cluster for good, and stops it",
    body: operations.leaveBody,
    response: changes("What was done"),
  },
  leftOutApply: {
    summary: "Writes entries of this node's patina_left_out again, and removes them from the list",
    body: operations.leftOutBody,
    response: answers(
      "The entries that remain in the list",
      object({
        failed: listOf(object({ id: integer, error: text })),
      }),
    ),
  },
  revert: {
    summary: "Plans or applies the revert of transactions, or of what a token or a node wrote",
    body: revertBody,
    response: answers(
      "What the revert changes, and what it leaves as it is",
      object({
        applied: flag,
        selected: listOf(object({ node: text, transactions: integer, from: text, to: text })),
        until: { type: ["string", "null"] },
        tables: listOf(
          object({
            table: text,
            inserted: integer,
            updated: integer,
            deleted: integer,
            counters: integer,
            kept: integer,
          }),
        ),
        changes: listOf(
          object({
            table: text,
            type: choice("insert", "update", "delete"),
            key: { type: "object" },
            old: { type: ["object", "null"] },
            new: { type: ["object", "null"] },
          }),
        ),
        increments: listOf(
          object({ table: text, key: { type: "object" }, column: text, amount: integer }),
        ),
        kept: listOf(
          object({
            table: text,
            key: { type: "object" },
            column: { type: ["string", "null"] },
            reason: text,
            by: { type: ["string", "null"] },
          }),
        ),
        written: listOf(text),
        notes: listOf(text),
      }),
    ),
  },
  quarantineRetry: {
    summary: "Merges again the versions whose merge failed on this node",
    response: changes("The result"),
  },
  schemaAdopt: {
    summary: "Adopts rows that are waiting for a lost node that changed their table's primary key",
    response: changes("The adopted rows"),
  },
  schemaTerminate: {
    summary: "Ends a PostgreSQL session that has the turn to migrate, on whichever node it runs",
    body: operations.terminateBody,
    response: changes("What was done"),
  },
  schemaApply: {
    summary: "Applies a schema to the cluster",
    body: operations.schemaBody,
    response: changes("What changed"),
  },
  canary: {
    summary:
      "Controls a canary rollout: some nodes apply writes to the tables first, while the others hold them back",
    body: operations.canaryBody,
    response: changes("The actions taken"),
  },
  register: serviceChange(
    "Registers instances and checks at this node (docs/discovery/services.md); give either service or files",
    [],
    {
      service: { type: "object", description: "Consul's definition of a service" },
      files: {
        type: "array",
        description: "Consul's definition files, JSON or HCL",
        items: object({ name: text, text }),
      },
    },
  ),
  deregister: serviceChange("Removes a service instance with its checks", ["id"], {
    id: text,
    node: { ...text, description: "Another node, whose instance is removed for good" },
    check: { ...flag, description: "The id names a check of this node" },
  }),
  maintenance: serviceChange("Starts or ends maintenance of an instance or a node", ["enable"], {
    enable: flag,
    id: { ...text, description: "An instance; by default the whole node" },
    node: { ...text, description: "Another node, which may be down" },
    reason: text,
    wait: { ...integer, description: "Seconds to wait until all running members show the change" },
  }),
  confirm: serviceChange(
    "Confirms changes of maintenance that a program has passed on to its proxy, and returns those that are left",
    ["id", "name"],
    {
      id: { ...text, description: "Random, and the same in each request of the program" },
      name: { ...text, description: "Shown to an operator who waits for the program" },
      changes: { ...texts, description: "From an earlier response" },
    },
  ),
  heartbeat: serviceChange("Reports the status of a TTL check of this node", ["id"], {
    id: { ...text, description: "A check, or an instance that has one check" },
    status: { type: "string", enum: ["passing", "warning", "critical"], default: "passing" },
    output: text,
  }),
  locks: {
    open: lockRequest("Opens a session for one lock", openBody, { session: text }),
    acquire: lockRequest("Waits for a lock", lockBody, lockState),
    renew: lockRequest("Renews a lock and watches it", omit(lockBody, ["value"]), lockState),
    release: lockRequest(
      "Releases a lock and ends its session",
      omit(lockBody, ["wait", "value"]),
      {},
    ),
  },
  backup: {
    summary: "Writes a consistent copy of the database to a path on the node's machine",
    body: operations.backupBody,
    response: answers("Written", object({ path: text })),
  },
  reload: {
    summary: "Re-reads schema, tokens, certificates and log level",
    response: changes("What changed"),
  },
} satisfies Record<string, RouteSchema | Record<string, RouteSchema>>;

function historyAnswer(): object {
  const time = { type: "string", format: "date-time" };
  const values = { type: ["object", "null"], description: "Values by column" };
  const statement = object({
    sql: text,
    parameters: { type: ["array", "object"] },
    times: integer,
  });
  const counts = { inserted: integer, updated: integer, deleted: integer };
  const type = { enum: ["insert", "update", "replace", "delete"] };
  const change = object({ table: text, type, key: { type: "object" }, old: values, new: values });
  const transaction = object({
    id: text,
    node: text,
    actor_id: text,
    version: integer,
    time,
    token: textOrNull,
    statements: { anyOf: [listOf(statement), { type: "null" }] },
    tables: listOf(object({ table: text, ...counts, recorded: flag })),
    changes: listOf(change),
  });
  const member = object({
    name: text,
    error: textOrNull,
    reaches_back_to: { ...time, type: ["string", "null"] },
    complete: flag,
    gaps: listOf(object({ from: time, to: time })),
  });
  return object({
    transactions: listOf(transaction),
    more: flag,
    reaches_back_to: time,
    complete: flag,
    members: listOf(member),
  });
}
