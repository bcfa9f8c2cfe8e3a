/** Every route of the API, with its description for `/v1/openapi.json`. */
import * as v from "valibot";
import { lockActions } from "../../../client/wire/locks.ts";
import { catalogActions } from "../../../engine/service/catalog-service.ts";
import { type Access } from "../../../engine/service/permissions.ts";
import type { ApiContext, Handler } from "../api-context.ts";
import { HttpError } from "../api-error.ts";
import { jsonOf } from "../body/json-body.ts";
import { textParameters } from "../body/text-parameters.ts";
import { answer, callerOf, type Exchange } from "../exchange.ts";
import { page, toPage } from "../pages/page.ts";
import type { Route } from "../server/router.ts";
import { followTrace, watchMembers } from "../streams/live-streams.ts";
import { shareStreams } from "../streams/shared-streams.ts";
import {
  listSubscriptions,
  resume,
  subscribe,
  subscribeByUrl,
  updates,
} from "../streams/subscriptions.ts";
import { agreement } from "./agreement.ts";
import { health, livez, readyz } from "./health.ts";
import { locks } from "./locks.ts";
import { describeApi, type RouteSchema, schemas } from "./openapi.ts";
import * as operations from "./operations.ts";
import { queries } from "./queries.ts";
import * as queryStrings from "./query-strings.ts";
import { bodyText } from "./request-options.ts";
import { revert } from "./revert.ts";
import { memberBody, status } from "./status.ts";
import { tableStats } from "./table-stats.ts";
import { history } from "./history.ts";
import { origins, tables } from "./tables.ts";
import { tokenUses } from "./token-uses.ts";
import { transactions } from "./transactions.ts";
import { why } from "./why.ts";

let described: Promise<object> | undefined;

export const routes: readonly Route[] = [
  get("/v1/openapi.json", schemas.openapi, () => (described ??= describeApi(routes))),
  post("/v1/transactions", schemas.transactions, transactions),
  post("/v1/queries", schemas.queries, queries),
  post("/v1/table_stats", schemas.tableStats, tableStats),
  get("/v1/health", schemas.health, health),

  post("/v1/subscriptions", schemas.subscriptions, subscribe),
  browserStream("/v1/subscriptions", schemas.subscriptionList, subscribeOrList),
  browserStream("/v1/subscriptions/:id", schemas.subscription, resume),
  post("/v1/streams", schemas.streams, shareStreams),
  browserStream("/v1/streams", schemas.streamsSocket, shareStreams),
  post("/v1/updates/:table", schemas.updates, updates),
  browserStream("/v1/updates/:table", schemas.updates, updates),

  post("/v1/parameters", schemas.parameters, textParameters),
  get("/v1/tables", schemas.tables, tables),
  post("/v1/origins", schemas.origins, origins),
  post("/v1/why", schemas.why, why),
  get("/v1/history", schemas.history, history),
  get("/v1/status", schemas.status, status),
  get("/v1/members", schemas.members, members),
  get("/v1/members/absent", schemas.membersAbsent, operations.absent),
  { ...get("/v1/trace", schemas.trace, followTrace, "reader"), isStream: true },
  get("/livez", schemas.livez, livez, "open"),
  get("/readyz", schemas.readyz, readyz, "open"),
  get("/metrics", schemas.metrics, metrics),

  post("/v1/members/forget", schemas.membersForget, operations.forget, "admin"),
  post("/v1/members/revoke", schemas.membersRevoke, operations.revoke, "admin"),
  get("/v1/tokens/uses", schemas.tokenUses, tokenUses, "admin"),
  post("/v1/decrees", schemas.decrees, operations.decrees, "admin"),
  post("/v1/leave", schemas.leave, operations.leave, "admin"),
  post("/v1/left-out/apply", schemas.leftOutApply, operations.applyLeftOut, "admin"),
  post("/v1/revert", schemas.revert, revert, "admin"),
  post("/v1/purge", schemas.purge, operations.purge, "admin"),
  post("/v1/quarantine/retry", schemas.quarantineRetry, operations.retry, "admin"),
  get("/v1/agreement", schemas.agreement, agreement),
  post("/v1/agreement", schemas.agreementOrder, agreement, "admin"),
  post("/v1/canary", schemas.canary, operations.canary, "admin"),
  post("/v1/schema/undo", schemas.schemaUndo, operations.undo, "admin"),
  post("/v1/schema/adopt", schemas.schemaAdopt, operations.adopt, "admin"),
  post("/v1/schema/terminate", schemas.schemaTerminate, operations.terminate, "admin"),
  get("/v1/schema", schemas.schema, operations.schemaOf, "reader"),
  post("/v1/schema/plan", schemas.schemaPlan, operations.plan, "admin"),
  post("/v1/schema/draft", schemas.schemaDraft, operations.draft, "admin"),
  post("/v1/schema/apply", schemas.schemaApply, operations.apply, "admin"),
  post("/v1/backup", schemas.backup, operations.backup, "admin"),
  post("/v1/reload", schemas.reload, operations.reload, "admin"),

  ...catalogActions.map((action) =>
    post(`/v1/services/${action}`, schemas[action], (ctx, exchange) =>
      services(ctx, action, exchange),
    ),
  ),
  ...lockActions.map((action) =>
    post(`/v1/locks/${action}`, schemas.locks[action], (ctx, exchange) =>
      locks(ctx, action, exchange),
    ),
  ),

  get("/", null, toPage, "open"),
  get("/ui", null, toPage, "open"),
  get("/ui/*", null, page, "open"),
];

function post(
  path: string,
  schema: RouteSchema,
  handler: Handler,
  access: Access = "token",
): Route {
  return { method: "POST", path, schema, handler, access };
}

function get(
  path: string,
  schema: RouteSchema | null,
  handler: Handler,
  access: Access = "token",
): Route {
  return { method: "GET", path, schema, handler, access };
}

function browserStream(path: string, schema: RouteSchema, handler: Handler): Route {
  return { ...get(path, schema, handler), isStream: true, isForBrowsers: true };
}

function subscribeOrList(ctx: ApiContext, exchange: Exchange): Promise<unknown> {
  return queryStrings.subscribeByUrl.read(exchange).query === undefined
    ? listSubscriptions(ctx, exchange)
    : subscribeByUrl(ctx, exchange);
}

async function members(ctx: ApiContext, exchange: Exchange): Promise<unknown> {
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
  action: (typeof catalogActions)[number],
  request: Exchange,
): Promise<object> {
  const body = bodyText(request);
  if (body.length > maxServicesLength)
    throw new HttpError("body_too_large", "the request is larger than 1 MiB", {
      hint: "register fewer services at a time",
    });
  jsonOf(body, v.unknown());
  return { changes: await ctx.service.changeCatalog(callerOf(request), { action, body }) };
}
