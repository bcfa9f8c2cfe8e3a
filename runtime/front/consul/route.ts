/** Types for the routes of Consul's API. A route is either a read that can block (`QueryRoute`) or a plain call (`CallRoute`). */
import type { Catalog } from "../../engine/catalog/catalog.ts";
import type { CatalogTable } from "../../engine/catalog/rights.ts";
import type { Principal } from "../../engine/rights/authenticator.ts";
import type { LeaderCalls } from "./agreed/leader-calls.ts";
import type { SessionKeeper } from "./agreed/session-keeper.ts";
import type { Query } from "./answers/watched-answer.ts";
import type { Consistency } from "./consistency.ts";
import type { Exchange } from "./exchange.ts";
import type { Reply } from "./reply.ts";

export interface Asked {
  readonly catalog: Catalog;
  /** The rest of the path, decoded: a name, an id or a key. */
  readonly name: string;
  readonly parameters: URLSearchParams;
  /** The longest JSON text that may be built in one step, which blocks other clients: one instance, or one uncached answer. */
  readonly maxJsonLength: number;
}

export interface Call extends Asked {
  readonly principal: Principal;
  readonly headers: Readonly<Record<string, unknown>>;
  /** Empty for a GET. */
  readonly body: Buffer;
}

export interface AgreedCall extends Call {
  readonly exchange: Exchange;
  readonly leader: LeaderCalls;
  readonly keeper: SessionKeeper;
  readonly consistency: Consistency;
  /** Await before using the catalog's tables. @throws Refusal */
  caughtUp(): Promise<void>;
}

export type AgreedHandler = (call: AgreedCall) => Promise<Reply>;

interface Path {
  readonly method: "GET" | "PUT" | "DELETE";
  /** Under `/v1/`. A name follows if it ends with a slash. */
  readonly path: string;
  /** Set if the name in the path is required: what to call it in the error, such as "service ID". */
  readonly needs?: string;
  /** The query parameters that the route takes besides the common ones. */
  readonly parameters?: readonly string[];
  /** Parameters of similar routes, which clients send here too and Consul ignores. */
  readonly ignores?: readonly string[];
  /** Normalizes the name in the path, for example by removing doubled slashes from a key. @throws Refusal */
  readonly resolve?: (asked: Asked) => string;
  /** Returns the handler to use instead, if the request must go to the voters' leader. */
  readonly agreed?: (asked: Asked) => AgreedHandler | null;
}

/** A read that can block. */
export interface QueryRoute extends Path {
  /** The tables that the route reads. A token that may not read all of them gets an empty answer. */
  readonly reads: readonly CatalogTable[];
  /** The prefixes of the keys that this token's answer may have. @throws ServiceError */
  readonly scope?: (principal: Principal, asked: Asked) => readonly string[];
  /** @throws Refusal */
  query(asked: Asked, scope?: readonly string[]): Query;
}

export interface CallRoute extends Path {
  /** Whether it reports the status of a TTL check. */
  readonly isHeartbeat?: boolean;
  /** Whether it needs no token. */
  readonly isOpen?: boolean;
  /** @throws Refusal or ServiceError */
  call(call: Call): Reply | Promise<Reply>;
}

export type Route = QueryRoute | CallRoute;
