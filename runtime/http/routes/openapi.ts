/** The content of `/v1/openapi.json`. These schemas are only documentation: routes validate their own input. */
import fastify, { type FastifySchema, type FastifyServerOptions, type RouteOptions } from "fastify";
import { errorStatus } from "../api-error.ts";
import packageJson from "../../../package.json" with { type: "json" };

/** Stub schema compilers. The schemas are never run, so Fastify's compilers are not even loaded. */
export const noCompilers = {
  compilersFactory: {
    buildValidator: () => () => () => true,
    buildSerializer: () => () => (data: unknown) => JSON.stringify(data),
  },
} as unknown as NonNullable<FastifyServerOptions["schemaController"]>;

/** Builds the OpenAPI document. It is seldom requested, so the generator is loaded on demand. */
export async function describeApi(routes: readonly RouteOptions[]): Promise<object> {
  const { default: swagger } = await import("@fastify/swagger");
  const app = fastify({ schemaController: noCompilers, exposeHeadRoutes: false });
  await app.register(swagger, {
    openapi: {
      openapi: "3.1.0",
      info: {
        title: "Patina",
        description: "The HTTP API of a node. docs/http.md tells it in full.",
        version: packageJson.version,
        license: { name: "Apache-2.0" },
      },
      components: {
        securitySchemes: { token: { type: "http", scheme: "bearer" } },
      },
      security: [{ token: [] }],
    },
  });
  for (const { method, url, schema } of routes) {
    app.route({ method, url, ...(schema === undefined ? {} : { schema }), handler: () => {} });
  }
  await app.ready();
  return app.swagger();
}

const parameter = {
  description: "A list of bytes is a BLOB; another list or object is its JSON as TEXT.",
  anyOf: [
    { type: "null" },
    { type: "boolean" },
    { type: "number" },
    { type: "string" },
    { type: "array" },
    { type: "object" },
  ],
};
const list = { type: "array", items: parameter };
const byName = {
  type: "object",
  description: "Names carry their sign: :name, @name or $name.",
  additionalProperties: parameter,
};
const statement = {
  oneOf: [
    { type: "string", description: "SQL" },
    {
      type: "array",
      prefixItems: [{ type: "string" }, { oneOf: [list, byName] }],
      minItems: 2,
      maxItems: 2,
    },
    {
      type: "object",
      required: ["query"],
      properties: { query: { type: "string" }, params: list, named_params: byName },
    },
  ],
};

const error = {
  type: "object",
  required: ["error", "code"],
  properties: {
    error: { type: "string" },
    code: { type: "string", enum: Object.keys(errorStatus) },
    hint: { type: "string" },
    sqlite: { type: "string", description: "SQLite's own code" },
  },
};

function json(description: string, schema: object): object {
  return { description, content: { "application/json": { schema } } };
}

function lines(description: string): object {
  return { description, content: { "application/x-ndjson": { schema: { type: "string" } } } };
}

const failed = { "4xx": json("The caller's fault", error), "5xx": json("The node's fault", error) };
const seconds = { type: "number", minimum: 0 };
const real = { type: "number" };
const integer = { type: "integer" };
const text = { type: "string" };
const openToAll = { security: [] };

function described(schema: object): FastifySchema {
  return schema as FastifySchema;
}

function querystring(properties: object): object {
  return { querystring: { type: "object", properties } };
}

const executed = {
  type: "object",
  properties: {
    results: {
      type: "array",
      items: {
        oneOf: [
          {
            type: "object",
            properties: {
              rows_affected: integer,
              columns: {
                type: "array",
                items: text,
                description: "Of a statement that gives rows",
              },
              rows: { type: "array", items: { type: "array" } },
              time: real,
            },
          },
          error,
        ],
      },
    },
    time: real,
    version: { anyOf: [integer, { type: "null" }] },
    actor_id: text,
    peers: { type: "object", properties: { wanted: integer, applied: integer } },
  },
};

const member = {
  type: "object",
  properties: {
    name: text,
    actor_id: text,
    addr: text,
    state: { type: "string", enum: ["alive", "suspect", "down", "left"] },
    incarnation: integer,
    region: text,
    rtt_ms: { anyOf: [real, { type: "null" }] },
  },
};

const following = {
  from: { ...integer, description: "Only changes after this one; 0: the rows first" },
  skip_rows: { type: "boolean", description: "No rows, only what changes from now on" },
  positions: { type: "boolean", description: "Rows in their order, and the place of each change" },
  versions: { type: "boolean", description: "What writes are in the rows" },
  heartbeat: { ...seconds, description: 'After so much silence {"alive":change}' },
  errors: { type: "string", enum: ["full"], description: "Errors with code and hint" },
};
const sharedHeartbeat = {
  ...seconds,
  default: 15,
  description: 'After so much silence {"stream":0}',
};
const byBrowser = {
  access_token: { ...text, description: "For who cannot send headers" },
};
const followed =
  '{"columns":[…]}, {"row":[id,[…]]}…, {"eoq":{"time":s,"change_id":n}}, then {"change":["insert"|"update"|"delete",id,[…],n]}…';
const subscription = {
  type: "object",
  properties: {
    id: text,
    hash: text,
    sql: text,
    positions: { type: "boolean" },
    listeners: integer,
    rows: integer,
    change_id: integer,
    lag: { ...real, description: "Seconds that a change has waited to be looked at" },
    cost: { ...real, description: "Of a core, in the last minute" },
    asks: { type: "string", enum: ["keys", "all"] },
    runs: { type: "string", enum: ["shared", "reader", "queued"] },
  },
};

const schemaFiles = {
  type: "object",
  required: ["files"],
  properties: {
    files: {
      type: "array",
      items: { type: "object", properties: { name: text, text } },
      description: "Schema files: all that there is to be",
    },
    plan: { ...text, description: "Only if the schema is the one that this plan was made for" },
    allow_destructive: {
      type: "boolean",
      description: "Tables and columns may be dropped or made anew",
    },
  },
};

export const schemas = {
  transactions: described({
    summary: "Runs statements in one transaction",
    ...querystring({
      timeout: { ...seconds, default: 300, description: "Seconds; 0 is no limit" },
      wait: { type: "string", description: "How many peers must have applied it, all, or decided" },
      must_change: { type: "boolean", description: "Rolled back where a statement changes no row" },
      wait_timeout: { ...seconds, default: 5 },
    }),
    headers: {
      type: "object",
      properties: { "idempotency-key": text, "x-patina-actor": text, traceparent: text },
    },
    body: { type: "array", items: statement, minItems: 1 },
    response: {
      200: json("Committed", executed),
      202: json("Committed; time ran out before all peers that were waited for had it", executed),
      "4xx": json("Rolled back", executed),
      "5xx": json("Rolled back", executed),
    },
  }),
  queries: described({
    summary: "Runs one statement that reads; the rows as NDJSON",
    ...querystring({ timeout: { ...seconds, default: 60, description: "Seconds; 0 is no limit" } }),
    headers: {
      type: "object",
      properties: { "x-patina-min-version": text, "x-patina-errors": text },
    },
    body: statement,
    response: {
      200: lines('{"columns":[…]}, {"row":[id,[…]]}…, then {"eoq":{"time":s}} or {"error":…}'),
      ...failed,
    },
  }),
  subscriptions: described({
    summary: "Follows a query: its rows, then every change of them, as NDJSON",
    ...querystring(following),
    body: statement,
    response: { 200: lines(followed), ...failed },
  }),
  subscriptionList: described({
    summary: "Follows a query, as POST does; without one, lists what is followed (admin)",
    ...querystring({
      query: { ...text, description: "SQL" },
      params: { ...text, description: "Its parameters: a list or an object in JSON" },
      ...following,
      ...byBrowser,
    }),
    response: {
      200: json("Live queries", { type: "array", items: subscription }),
      ...failed,
    },
  }),
  subscription: described({
    summary: "Follows a query that was subscribed to before, by the id in corro-query-id",
    ...querystring({ ...following, ...byBrowser }),
    response: { 200: lines(followed), ...failed },
  }),
  updates: described({
    summary: "Tells which rows of a table are written",
    ...querystring({
      from: { ...integer, description: "Only what came after this one" },
      inserts: { type: "boolean", description: "Tells insert from update" },
      ids: { type: "boolean", description: "With the number of each, to go on from" },
      heartbeat: following.heartbeat,
      errors: following.errors,
      ...byBrowser,
    }),
    response: { 200: lines('{"notify":["update"|"delete",[key…]]}…'), ...failed },
  }),
  streamsSocket: described({
    summary: "A WebSocket for many live queries and table updates (docs/live-queries.md)",
    ...querystring({ heartbeat: sharedHeartbeat, ...byBrowser }),
    response: { 101: { description: "Switching to WebSocket" }, ...failed },
  }),
  streams: described({
    summary: "Follows many live queries and table updates in one response",
    ...querystring({ heartbeat: sharedHeartbeat }),
    body: {
      type: "array",
      items: {
        type: "object",
        required: ["open", "path"],
        properties: { open: integer, path: text, body: text },
      },
    },
    response: { 200: lines('{"stream":n,…}, then lines of that stream'), ...failed },
  }),
  parameters: described({
    summary: "Which parameters of a statement go into TEXT columns or are compared with them",
    body: statement,
    response: {
      200: json("Their numbers, from 1", {
        type: "object",
        properties: { text: { type: "array", items: integer } },
      }),
    },
  }),
  tableStats: described({
    summary: "Counts rows",
    body: {
      type: "object",
      required: ["tables"],
      properties: { tables: { type: "array", items: text } },
    },
    response: {
      200: json("Rows of all valid tables together", {
        type: "object",
        properties: {
          total_row_count: integer,
          invalid_tables: { type: "array", items: text },
        },
      }),
      ...failed,
    },
  }),
  health: described({
    summary: "Whether the node is within bounds that the caller names",
    ...querystring({
      gaps: integer,
      p99_lag: real,
      max_queue: integer,
      queue_size: {
        ...integer,
        description: "p99_lag is no fault while no more changes than this wait",
      },
      failure_status: { ...integer, default: 503 },
    }),
    response: {
      200: json("Well", {
        type: "object",
        properties: {
          response: {
            type: "object",
            properties: { gaps: integer, members: integer, p99_lag: real, queue_size: integer },
          },
        },
      }),
      ...failed,
    },
  }),
  status: described({
    summary: "What the node knows of itself",
    response: { 200: json("Status", { type: "object" }), ...failed },
  }),
  members: described({
    summary: "The members that the node knows",
    ...querystring({
      watch: { type: "boolean", description: "NDJSON, and then each change" },
      heartbeat: { ...seconds, description: 'With watch: {"alive":0} this often' },
    }),
    response: { 200: json("Members", { type: "array", items: member }), ...failed },
  }),
  trace: described({
    summary: "The live trace (docs/trace.md)",
    ...querystring({ planes: { type: "string", description: "Messages of swim, gossip, sync" } }),
    response: { 200: lines("A header, then an event a line"), ...failed },
  }),
  livez: described({ summary: "The process answers", ...openToAll }),
  readyz: described({ summary: "200 when the node takes requests, else 503", ...openToAll }),
  metrics: described({ summary: "Metrics for Prometheus (docs/metrics.md)" }),
  openapi: described({ summary: "This" }),
  schema: described({
    summary: "The schema that the node has, as statements of a schema file",
    response: {
      200: json("Statements", {
        type: "object",
        properties: { statements: { type: "array", items: text } },
      }),
      ...failed,
    },
  }),
  schemaPlan: described({
    summary: "What it would do to give the whole cluster this schema",
    body: schemaFiles,
    response: {
      200: json("The plan, by which it can be carried out", {
        type: "object",
        properties: {
          plan: text,
          steps: { type: "array", items: text },
          loses: { type: "array", items: text },
          effects: {
            type: "array",
            items: {
              type: "object",
              properties: {
                kind: { type: "string", enum: ["dropped", "replaced", "filled", "aside"] },
                table: text,
                column: { type: ["string", "null"] },
                count: { type: "integer" },
              },
            },
          },
          notes: { type: "array", items: text },
          anew: { type: "array", items: text },
          nodes: { type: "array", items: text },
          subscriptions: {
            type: "array",
            items: { type: "object", properties: { id: text, sql: text, node: text } },
          },
        },
      }),
      ...failed,
    },
  }),
  schemaUndo: described({
    summary: "Takes back the last change of the cluster's schema",
    body: {
      type: "object",
      properties: {
        allow_destructive: { type: "boolean" },
        allow_incomplete: { type: "boolean" },
        change: text,
      },
    },
    response: {
      200: json("What changed", {
        type: "object",
        properties: { changes: { type: "array", items: text } },
      }),
      ...failed,
    },
  }),
  schemaAdopt: described({
    summary: "Takes over rows that wait for a node that changed a key and is gone",
    response: {
      200: json("What was taken over", {
        type: "object",
        properties: { changes: { type: "array", items: text } },
      }),
      ...failed,
    },
  }),
  schemaApply: described({
    summary: "Gives the whole cluster this schema",
    body: schemaFiles,
    response: {
      200: json("What changed", {
        type: "object",
        properties: { changes: { type: "array", items: text } },
      }),
      ...failed,
    },
  }),
  canary: described({
    summary: "Has some nodes apply what is written to tables first, and all others hold it back",
    body: {
      type: "object",
      required: ["order", "tables"],
      properties: {
        order: { type: "string", enum: ["start", "release", "stop"] },
        tables: { type: "array", items: text, minItems: 1 },
        first: { type: "array", items: text, description: "Names of nodes; one of each region" },
        after: { type: "number", description: "Seconds until the others apply a write, too" },
      },
    },
    response: {
      200: json("What it did", {
        type: "object",
        properties: { changes: { type: "array", items: text } },
      }),
      ...failed,
    },
  }),
  backup: described({
    summary: "Writes a consistent copy of the database to a path on the node's machine",
    body: { type: "object", required: ["path"], properties: { path: text } },
    response: { 200: json("Written", { type: "object", properties: { path: text } }), ...failed },
  }),
  reload: described({
    summary: "Re-reads schema, tokens, certificates and log level",
    response: {
      200: json("What changed", {
        type: "object",
        properties: { changes: { type: "array", items: text } },
      }),
      ...failed,
    },
  }),
  page: described({ hide: true }),
};
