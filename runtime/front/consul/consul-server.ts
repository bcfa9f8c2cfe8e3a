/** Consul's HTTP API on `catalog.http_addr`. `docs/reference/consul-api.md` lists its routes. */
import type { IncomingMessage, RequestListener } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import type { Catalog } from "../../engine/catalog/catalog.ts";
import { isOwnName } from "../../engine/config/listen-guard.ts";
import type { NodeConfig } from "../../engine/config/node-config.ts";
import { Backlogs, InputBudget } from "../common/client-memory.ts";
import { whyForeign } from "../common/cors.ts";
import type { FrontEnd } from "../common/front-end.ts";
import type { Listener } from "../common/listener.ts";
import { servePlainHttp } from "../common/plain-http.ts";
import { connectionLimit } from "../common/tcp-listener.ts";
import { turn } from "../../base/process/time-slice.ts";
import type { Principal } from "../../engine/rights/authenticator.ts";
import { ServiceError } from "../../engine/service/node-service.ts";
import { isReadable } from "../../engine/service/readable.ts";
import { LeaderCalls } from "./agreed/leader-calls.ts";
import { SessionKeeper } from "./agreed/session-keeper.ts";
import { Consistency } from "./consistency.ts";
import { Exchange, type Shared } from "./exchange.ts";
import { checkParameters } from "./parameters.ts";
import { Queries } from "./queries.ts";
import { indented, Refusal } from "./reply.ts";
import type { Asked, Call, CallRoute, Route } from "./route.ts";
import { findRoute } from "./find-route.ts";
import type { Place } from "../../engine/service/limits/request-slots.ts";

/** How long a request waits for the node to become ready. It is longer than a restarted node waits for silent peers. */
const holdMs = 7000;

/** Consul's limit for a value. */
const maxBodyBytes = 512 * 1024;
/** Accepted even while memory is short: enough for registrations and heartbeats. */
const shortBodyBytes = 16 * 1024;
/** Answers may take an eighth of `limits.memory`, and this much at most. */
const maxAnswerBytes = 512 * 1024 * 1024;

const nobody: Principal = { name: null, read: new Set(), write: new Set(), admin: false };
const noBody = Buffer.alloc(0);

export interface ConsulContext extends Shared {
  readonly catalog: Catalog;
  readonly config: Pick<NodeConfig, "api" | "memoryBytes">;
}

/** @throws ListenError */
export async function startConsulApi(
  listener: Listener,
  context: ConsulContext,
): Promise<FrontEnd> {
  const { catalog, service, config } = context;
  const answerBytes = Math.min(maxAnswerBytes, config.memoryBytes / 8);
  const maxJsonLength = Math.min(maxAnswerBytes / 8, answerBytes / 4);
  const consistency = new Consistency(service.node, catalog);
  const queries = new Queries(catalog.state, service, consistency, answerBytes);
  const leader = new LeaderCalls(catalog, service);
  const keeper = new SessionKeeper(catalog, leader);
  const stopping = new ServiceError("shutting_down", "the node is being stopped");
  let isStopping = false;
  const backlogs = new Backlogs(answerBytes);
  const bodies = new InputBudget(
    answerBytes / 2,
    shortBodyBytes,
    () => new Refusal(503, "the node is short of memory"),
  );

  const call = async (
    exchange: Exchange,
    route: CallRoute,
    asked: Asked,
    { headers }: IncomingMessage,
    place: Place | null,
  ): Promise<void> => {
    const hold = bodies.share();
    const admit = (bytes: number): void => {
      // Terraform recognizes the words "too large", and then splits its state over several keys.
      if (bytes > maxBodyBytes) throw new Refusal(413, "the body is too large: over 512 KiB");
      hold(bytes);
    };
    const slot = place && service.slots.take(place);
    try {
      const body = route.method === "PUT" ? await exchange.body(admit) : noBody;
      await turn();
      // The token may have been revoked while the body arrived.
      const principal = route.isOpen === true ? nobody : exchange.principal();
      const reply = await route.call({ ...asked, principal, headers, body });
      exchange.send(asked.parameters.has("pretty") ? indented(reply) : reply);
    } finally {
      hold(0);
      slot?.release();
    }
  };

  /** Waits until the catalog can be read, or fails with 500, as an agent of Consul does when it has no servers. */
  const readable = (): Promise<void> | null =>
    catalog.whenReadable()?.catch(({ message }: Error) => {
      throw new Refusal(500, `not ready: ${message}`);
    }) ?? null;

  /** Waits until the node has met the members and has their latest rows. */
  const joined = async (): Promise<void> => {
    const deadline = performance.now() + holdMs;
    while (catalog.unready !== null) {
      if (performance.now() >= deadline) throw new Refusal(500, `not ready: ${catalog.unready}`);
      await sleep(200);
      if (isStopping) throw stopping;
    }
    await catalog.completing();
  };

  /** Null if the route can be answered now. */
  const readyFor = (route: Route): Promise<void> | null => {
    if (route.path.startsWith("agent/")) return null;
    // A write could lose to an older delete, and the instances of a member that the node has yet to meet look dead.
    const mustJoin =
      route.method !== "GET" || (route.path.startsWith("health/") && isReadable(catalog.node));
    return mustJoin && catalog.unready !== null ? joined() : readable();
  };

  const handle: RequestListener = (request, response) => {
    const exchange = new Exchange(context, backlogs, request, response);
    const fail = (error: unknown): void => exchange.fail(error);
    try {
      refuseWebPages(request, context);
      if (isStopping) throw stopping;
      const { route, name } = findRoute(request.method ?? "", exchange.path);
      const asked = { catalog, name, parameters: exchange.parameters, maxJsonLength };
      exchange.endpoint = `consul ${route.method} ${route.path}`;
      if ("query" in route || route.isOpen !== true) exchange.principal();
      checkParameters(route, asked.parameters, catalog.config.datacenter);
      const meant = (): Asked => ({ ...asked, name: route.resolve?.(asked) ?? name });
      const forward = (one: Asked): boolean => {
        const handler = route.agreed?.(one);
        if (!handler) return false;
        const caughtUp = async (): Promise<void> => {
          await readyFor(route);
        };
        const more = { exchange, leader, keeper, consistency, caughtUp };
        const agreed = { ...route, call: (given: Call) => handler({ ...given, ...more }) };
        // Requests to the voters take no slot here. They have their own limit, so waiting for a majority keeps no others out.
        call(exchange, agreed, one, request, null).catch(fail);
        return true;
      };
      const answer = (): void => {
        const one = meant();
        if (forward(one)) return;
        if ("query" in route)
          queries.answer({ exchange, route, asked: one, forward: () => forward(one) });
        else call(exchange, route, one, request, placeOf(route)).catch(fail);
      };
      // The leader's answers do not depend on what this node has received.
      if (route.agreed !== undefined && forward(meant())) return;
      const current = () => (isOwnState(route) ? null : consistency.admit(asked.parameters));
      const ready = readyFor(route)?.then(current) ?? current();
      if (ready === null) answer();
      else ready.then(answer).catch(fail);
    } catch (error) {
      fail(error);
    }
  };

  // Fail the blocking queries if the node no longer has a complete copy of the data, or they would return wrong answers.
  const discardGate = service.node.onReadable?.(() => {
    const { unreadable } = service.node;
    if (unreadable !== null) queries.refuseHeld(new Refusal(500, `not ready: ${unreadable}`));
  });

  const stop = (): void => {
    isStopping = true;
    discardGate?.();
    queries.close(stopping);
    leader.close(stopping);
    keeper.close();
  };

  const maxConnections = connectionLimit(config.api.maxStreams);
  const server = await servePlainHttp(listener, handle, { maxConnections }).catch((error) => {
    stop();
    throw error;
  });
  return {
    ...server,
    reload: () => {
      queries.review();
      leader.review();
    },
    short: (shortage) => {
      bodies.isShort = shortage === "requests";
      if (shortage === "none") return;
      queries.answers.trim(0);
      catalog.state.shed();
    },
    close: (graceMs) => {
      stop();
      return server.close(graceMs);
    },
  };
}

/** These answers do not speak for the cluster, so no consistency mode applies. */
function isOwnState({ path }: Route): boolean {
  return path.startsWith("agent/") || path.startsWith("status/");
}

/** The route's pool of request slots. Heartbeats need none, and applications' writes must not crowd out the node's services. */
function placeOf({ path, method, isHeartbeat }: CallRoute): Place | null {
  if (isHeartbeat === true) return null;
  return method === "GET" || path.startsWith("agent/") ? "catalog" : "writer";
}

/** Without tokens, only loopback protects the API, and any page in a browser on this machine can reach that. */
function refuseWebPages({ headers }: IncomingMessage, { service, config }: ConsulContext): void {
  const { open, endpointName } = config.api;
  if (service.tokens.open && !open && !isOwnName(headers.host, endpointName)) {
    throw new Refusal(
      421,
      `without tokens the API answers to its address, not to ${headers.host}; use 127.0.0.1 or localhost, name the host as api.endpoint_name, or create a token`,
    );
  }
  if (whyForeign(headers, [], service.tokens.open) !== null)
    throw new Refusal(403, "web pages may not use Consul's API");
}
