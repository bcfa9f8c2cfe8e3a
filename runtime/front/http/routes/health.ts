/** `/v1/health`, `/livez`, `/readyz`: the health, liveness and readiness checks. */
import type { ApiContext } from "../api-context.ts";
import { answer, type Exchange } from "../exchange.ts";
import * as queryStrings from "./query-strings.ts";
import { realText } from "../../../client/wire/value-text.ts";
import { transientStates } from "../../../../core/life-cycle/readiness.ts";

/**
 * A node is unhealthy if it exceeds a bound that the caller gives, or if it cannot store writes or refuses reads (its
 * figures then look like those of an idle node). Otherwise it is healthy as long as it answers. A node without peers or
 * without writes has no gaps, no lag and no queue.
 */
export async function health(ctx: ApiContext, exchange: Exchange): Promise<void> {
  const bounds = queryStrings.health.read(exchange);
  const status = await ctx.service.node.status(true);
  const { gaps, members, p99Lag, queueSize, storeFailing, unreadable } = status;
  const unwell =
    storeFailing !== null ||
    unreadable !== null ||
    gaps > (bounds.gaps ?? Infinity) ||
    (p99Lag > (bounds.p99_lag ?? Infinity) && queueSize > (bounds.queue_size ?? -1)) ||
    queueSize > (bounds.max_queue ?? Infinity);
  const alive = members.alive + members.suspect;
  const why =
    (storeFailing === null ? "" : `,"store_failing":${JSON.stringify(storeFailing)}`) +
    (unreadable === null ? "" : `,"unreadable":${JSON.stringify(unreadable)}`);
  answer(
    exchange,
    unwell ? bounds.failure_status : 200,
    `{"response":{"gaps":${gaps},"members":${alive},"p99_lag":${realText(p99Lag)},"queue_size":${queueSize}${why}}}`,
  );
}

/** The process responds. Clock and schema differences from its peers are included for `patina doctor`. */
export async function livez(ctx: ApiContext, exchange: Exchange): Promise<object> {
  await ctx.service.node.renew?.();
  const {
    clockOffSeconds: off,
    sheds,
    schemaDifferingPeers: differing,
    catalogFailure,
  } = ctx.service.node;
  exchange.response.setHeader("x-patina-actor", ctx.service.node.actorId);
  return {
    live: true,
    ...(off === null ? {} : { clock_off_seconds: off }),
    ...(sheds ? { shedding: true } : {}),
    ...(differing === 0 ? {} : { schema_differing_peers: differing }),
    ...(catalogFailure ? { catalog_failure: catalogFailure } : {}),
  };
}

/** Ready means that the database is open and accepts writes, and the node is not stopping. */
export async function readyz(ctx: ApiContext, exchange: Exchange): Promise<void> {
  await ctx.service.node.renew?.();
  const why = ctx.stopping ? transientStates.stopping : ctx.service.node.unready;
  if (why === null) answer(exchange, 200, JSON.stringify({ ready: true }));
  else answer(exchange, 503, JSON.stringify({ ready: false, why }));
}
