/** Every route of the API, with its description for `/v1/openapi.json`. */
import * as v from "valibot";
import type { LockAction } from "../../../client/wire/locks.ts";
import { catalogBodies } from "../../../engine/catalog/api-bodies.ts";
import type { CatalogAction } from "../../../engine/service/catalog-service.ts";
import { type Access } from "../../../engine/service/permissions.ts";
import type { ApiContext, Handler } from "../api-context.ts";
import { HttpError } from "../api-error.ts";
import { jsonOf } from "../body/json-body.ts";
import { textParameters } from "../body/text-parameters.ts";
import { answer, callerOf, type Exchange } from "../exchange.ts";
import { page, toPage } from "../pages/page.ts";
import type { Route } from "../server/router.ts";
import { followTrace, watchMembers } from "../streams/live-streams.ts";
import { openings, shareStreams } from "../streams/shared-streams.ts";
import {
  listSubscriptions,
  resume,
  subscribe,
  subscribeByUrl,
  updates,
} from "../streams/subscriptions.ts";
import { agreement, orderBody } from "./agreement.ts";
import type { Answering, Answers } from "./answers.ts";
import { health, livez, readyz } from "./health.ts";
import { lockBody, locks, openBody } from "./locks.ts";
import { describeApi, json, lines, parameterList, type RouteSchema, statement } from "./openapi.ts";
import * as operations from "./operations.ts";
import { queries } from "./queries.ts";
import * as queryStrings from "./query-strings.ts";
import { bodyText } from "./request-options.ts";
import { revert, revertBody } from "./revert.ts";
import { memberBody, status } from "./status.ts";
import { tableStats, tableStatsBody } from "./table-stats.ts";
import { history } from "./history.ts";
import { origins, tables } from "./tables.ts";
import { tokenUses } from "./token-uses.ts";
import { transactions } from "./transactions.ts";
import { why } from "./why.ts";

let described: Promise<object> | undefined;

const followed = lines(
  '{"columns":[…]}, {"row":[id,[…]]}…, {"eoq":{"time":s,"change_id":n}}, then {"change":["insert"|"update"|"delete",id,[…],n]}…',
);
const tableUpdates = {
  summary: "Streams the keys of a table's changed rows",
  query: queryStrings.updates,
  responses: lines('{"notify":["update"|"delete",[key…]]}…'),
};
const whatChanged = ["Changes", "What changed"] as const;

export const routes: readonly Route[] = [
  get("/v1/openapi.json", "token", () => (described ??= describeApi(routes)), {
    summary: "This OpenAPI document",
  }),
  post("/v1/transactions", "token", transactions, {
    summary: "Runs statements in one transaction",
    query: queryStrings.transactions,
    headers: ["idempotency-key", "x-patina-actor", "traceparent"],
    body: { type: "array", items: statement, minItems: 1 },
    answer: ["Committed", "Committed"],
    responses: {
      202: json("Committed", "Committed, but the wait for peers timed out"),
      "4XX": json("RolledBack", "Rolled back"),
      "5XX": json("RolledBack", "Rolled back"),
    },
  }),
  post("/v1/queries", "token", queries, {
    summary: "Runs one read-only statement and returns its rows as NDJSON",
    query: queryStrings.queries,
    headers: ["x-patina-min-version", "x-patina-errors"],
    body: statement,
    responses: lines('{"columns":[…]}, {"row":[id,[…]]}…, then {"eoq":{"time":s}} or {"error":…}'),
  }),
  post("/v1/table_stats", "token", tableStats, {
    summary: "Counts rows",
    body: tableStatsBody,
    answer: ["TableStats", "The total number of rows in the valid tables"],
  }),
  get("/v1/health", "token", health, {
    summary: "Checks the node's health against the given thresholds",
    query: queryStrings.health,
    answer: ["Health", "Healthy"],
  }),

  post("/v1/subscriptions", "token", subscribe, {
    summary: "Subscribes to a query: streams its rows, then each change, as NDJSON",
    query: queryStrings.subscribe,
    body: statement,
    responses: followed,
  }),
  browserStream("/v1/subscriptions", subscribeOrList, {
    summary: "Subscribes to a query, as POST does; without query, lists the subscriptions (admin)",
    query: queryStrings.subscribeByUrl,
    answer: ["Subscriptions", "Live queries"],
  }),
  browserStream("/v1/subscriptions/:id", resume, {
    summary: "Resumes a subscription by the id from corro-query-id",
    query: queryStrings.resume,
    responses: followed,
  }),
  post("/v1/streams", "token", shareStreams, {
    summary: "Streams many live queries and table updates in one response",
    query: queryStrings.streams,
    body: openings,
    responses: lines('{"stream":n,…}, then lines of that stream'),
  }),
  browserStream("/v1/streams", shareStreams, {
    summary: "A WebSocket for many live queries and table updates (docs/reference/streams.md)",
    query: queryStrings.streamsSocket,
    responses: { 101: { description: "Switching to WebSocket" } },
  }),
  post("/v1/updates/:table", "token", updates, tableUpdates),
  browserStream("/v1/updates/:table", updates, tableUpdates),

  post("/v1/parameters", "token", textParameters, {
    summary: "Lists the parameters of a statement that are stored in or compared with TEXT columns",
    query: queryStrings.inspection,
    body: statement,
    answer: ["TextParameters", "Parameter numbers, from 1"],
  }),
  get("/v1/tables", "token", tables, {
    summary: "Lists the tables and views that the token may read",
    query: queryStrings.inspection,
    answer: ["Tables", "The token's name and rights, and the tables with their columns"],
  }),
  post("/v1/origins", "token", origins, {
    summary: "Shows which node wrote each value of a row, and when",
    query: queryStrings.origins,
    body: { ...parameterList, description: "The values of the row's primary key" },
    answer: ["Origins", "One entry per written column"],
  }),
  post("/v1/why", "token", why, {
    summary: "Asks all members why they lack a row or differ in it, or do not offer an instance",
    query: queryStrings.why,
    body: {
      ...parameterList,
      description: "The values of the row's primary key; empty for a service",
    },
    answer: ["Diagnosis", "What each member has or offers, with the reasons"],
  }),
  get("/v1/history", "token", history, {
    summary: "Lists recent transactions of all members, with their old and new values",
    query: queryStrings.history,
    answer: ["History", "The transactions, the newest first"],
  }),
  get("/v1/status", "token", status, {
    summary: "The node's status",
    query: queryStrings.status,
    answer: ["Status", "Status"],
  }),
  get("/v1/members", "token", members, {
    summary: "Lists the cluster's members",
    query: queryStrings.members,
    answer: ["Members", "Members"],
  }),
  get("/v1/members/absent", "token", operations.absent, {
    summary: "Lists the absent members, and until when the cluster waits for each",
    answer: ["AbsentMembers", "In order of departure"],
  }),
  {
    ...get("/v1/trace", "reader", followTrace, {
      summary: "The live trace (docs/reference/trace.md)",
      query: queryStrings.trace,
      responses: lines("A header, then one event per line"),
    }),
    isStream: true,
  },
  get("/livez", "open", livez, { summary: "Liveness check: 200 while the process responds" }),
  get("/readyz", "open", readyz, {
    summary: "Readiness check: 200 if the node accepts requests, otherwise 503",
  }),
  get("/metrics", "token", metrics, {
    summary: "Metrics for Prometheus (docs/reference/metrics.md)",
  }),

  post("/v1/members/forget", "admin", operations.forget, {
    summary: "Tells the cluster that an absent member is gone for good",
    body: operations.forgetBody,
    answer: ["Forgotten", "Its addresses"],
  }),
  post("/v1/members/revoke", "admin", operations.revoke, {
    summary: "Takes one step of patina members revoke",
    body: operations.revokeBody,
    answer: ["Revocation", "The statement to sign next, or null"],
  }),
  get("/v1/tokens/uses", "admin", tokenUses, {
    summary: "Asks all members when each API token was last used",
    answer: ["TokenUses", "The latest use of each token, and the members that did not answer"],
  }),
  post("/v1/decrees", "admin", operations.decrees, {
    summary: "Publishes decrees that the cluster's authority has signed, and lists all",
    body: operations.decreesBody,
    answer: ["Decrees", "The decrees, and the members that have not confirmed them"],
  }),
  post("/v1/leave", "admin", operations.leave, {
    summary: "Takes this node out of the cluster for good, and stops it",
    body: operations.leaveBody,
    answer: ["Changes", "What was done"],
  }),
  post("/v1/left-out/apply", "admin", operations.applyLeftOut, {
    summary: "Writes entries of this node's patina_left_out again, and removes them from the list",
    body: operations.leftOutBody,
    answer: ["LeftOut", "The entries that remain in the list"],
  }),
  post("/v1/revert", "admin", revert, {
    summary: "Plans or applies the revert of transactions, or of what a token or a node wrote",
    body: revertBody,
    answer: ["Revert", "What the revert changes, and what it leaves as it is"],
  }),
  post("/v1/purge", "admin", operations.purge, {
    summary: "Has the cluster erase deleted and overwritten values now, and waits for that",
    body: operations.purgeBody,
    answer: ["Purge", "Which members have erased them"],
  }),
  post("/v1/quarantine/retry", "admin", operations.retry, {
    summary: "Merges again the versions whose merge failed on this node",
    answer: ["Changes", "The result"],
  }),
  get("/v1/agreement", "token", agreement, {
    summary: "The voters that agree on locks and chosen keys",
    answer: ["Agreement", "The group"],
  }),
  post("/v1/agreement", "admin", agreement, {
    summary: "Starts, changes or recovers the group of voters (docs/discovery/voters.md)",
    body: orderBody,
    answer: ["Agreement", "The group afterwards"],
  }),
  post("/v1/canary", "admin", operations.canary, {
    summary:
      "Controls a canary rollout: some nodes apply writes to the tables first, while the others hold them back",
    body: operations.canaryBody,
    answer: ["Changes", "The actions taken"],
  }),
  post("/v1/schema/undo", "admin", operations.undo, {
    summary: "Undoes the last change of the cluster's schema",
    body: operations.undoBody,
    answer: whatChanged,
  }),
  post("/v1/schema/adopt", "admin", operations.adopt, {
    summary: "Adopts rows that are waiting for a lost node that changed their table's primary key",
    answer: ["Changes", "The adopted rows"],
  }),
  post("/v1/schema/terminate", "admin", operations.terminate, {
    summary: "Ends a PostgreSQL session that has the migration lock, on whichever node it runs",
    body: operations.terminateBody,
    answer: ["Changes", "What was done"],
  }),
  get("/v1/schema", "reader", operations.schemaOf, {
    summary: "The node's schema, as the statements of a schema file",
    query: queryStrings.inspection,
    answer: ["Schema", "Statements"],
  }),
  post("/v1/schema/plan", "admin", operations.plan, {
    summary: "Plans a change of the cluster's schema without applying it",
    body: operations.schemaBody,
    answer: ["SchemaPlan", "The plan, with the id to pass to /v1/schema/apply"],
  }),
  post("/v1/schema/draft", "admin", operations.draft, {
    summary: "Plans CREATE, ALTER and DROP statements without applying them",
    body: operations.draftBody,
    answer: ["SchemaDraft", "The plan, with the files to pass to /v1/schema/apply"],
  }),
  post("/v1/schema/apply", "admin", operations.apply, {
    summary: "Applies a schema to the cluster",
    body: operations.schemaBody,
    answer: whatChanged,
  }),
  post("/v1/backup", "admin", operations.backup, {
    summary: "Writes a consistent copy of the database to a path on the node's machine",
    body: operations.backupBody,
    answer: ["Backup", "Written"],
  }),
  post("/v1/reload", "admin", operations.reload, {
    summary: "Re-reads schema, tokens, certificates and log level",
    answer: whatChanged,
  }),

  serviceRoute(
    "register",
    "Registers instances and checks at this node (docs/discovery/services.md); give either service or files",
  ),
  serviceRoute("deregister", "Removes a service instance with its checks"),
  serviceRoute("maintenance", "Starts or ends maintenance of an instance or a node"),
  serviceRoute("heartbeat", "Reports the status of a TTL check of this node"),
  serviceRoute(
    "confirm",
    "Confirms changes of maintenance that a program has passed on to its proxy, and returns those that are left",
  ),

  lockRoute("open", "Opens a session for one lock", openBody, "LockSession"),
  lockRoute("acquire", "Waits for a lock", lockBody, "LockState"),
  lockRoute("renew", "Renews a lock and watches it", v.omit(lockBody, ["value"]), "LockState"),
  lockRoute(
    "release",
    "Releases a lock and ends its session",
    v.omit(lockBody, ["wait", "value"]),
    "LockReleased",
  ),

  get("/", "open", toPage, null),
  get("/ui", "open", toPage, null),
  get("/ui/*", "open", page, null),
];

/** The handler of a route whose description names this answer, or none. */
type HandlerOf<Name extends keyof Answers> = [Name] extends [never] ? Handler : Answering<Name>;

function get<Name extends keyof Answers = never>(
  path: string,
  access: Access,
  handler: NoInfer<HandlerOf<Name>>,
  schema: RouteSchema<Name> | null,
): Route {
  return { method: "GET", path, schema, handler, access };
}

function post<Name extends keyof Answers = never>(...route: Parameters<typeof get<Name>>): Route {
  return { ...get(...route), method: "POST" };
}

function browserStream(path: string, handler: Handler, schema: RouteSchema): Route {
  const route = { method: "GET", path, schema, handler, access: "token" } as const;
  return { ...route, isStream: true, isForBrowsers: true };
}

function serviceRoute(action: CatalogAction, summary: string): Route {
  return post(`/v1/services/${action}`, "token", (ctx, request) => services(ctx, action, request), {
    summary,
    body: catalogBodies[action],
    answer: whatChanged,
  });
}

function lockRoute(action: LockAction, summary: string, body: object, name: keyof Answers): Route {
  return post(`/v1/locks/${action}`, "token", (ctx, request) => locks(ctx, action, request), {
    summary,
    body,
    answer: [name, "See docs/reference/agreement.md"],
  });
}

function subscribeOrList(ctx: ApiContext, exchange: Exchange): Promise<unknown> {
  return queryStrings.subscribeByUrl.read(exchange).query === undefined
    ? listSubscriptions(ctx, exchange)
    : subscribeByUrl(ctx, exchange);
}

async function members(ctx: ApiContext, exchange: Exchange): Promise<Answers["Members"] | void> {
  const { watch, heartbeat } = queryStrings.members.read(exchange);
  if (watch) return watchMembers(ctx, exchange, heartbeat);
  await ctx.service.node.renew?.();
  return ctx.service.node.members().map(memberBody);
}

async function metrics(ctx: ApiContext, exchange: Exchange): Promise<void> {
  const text = await ctx.metrics.text(await ctx.service.node.status());
  answer(exchange, 200, text, { "content-type": ctx.metrics.contentType });
}

/** Definitions are parsed on the node's main thread. */
const maxServicesLength = 2 ** 20;

async function services(
  ctx: ApiContext,
  action: CatalogAction,
  request: Exchange,
): Promise<Answers["Changes"]> {
  const body = bodyText(request);
  if (body.length > maxServicesLength)
    throw new HttpError("body_too_large", "the request is larger than 1 MiB", {
      hint: "register fewer services at a time",
    });
  jsonOf(body, v.unknown());
  return { changes: await ctx.service.changeCatalog(callerOf(request), { action, body }) };
}
