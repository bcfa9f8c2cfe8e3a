/** What a route of Consul's API consists of. */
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
  /** The limit on JSON that is written without a pause: an instance, or an answer of the agent or the leader. */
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
  /** What the name is, if it must not be empty. */
  readonly needs?: string;
  /** The query parameters that the route takes besides the common ones. */
  readonly parameters?: readonly string[];
  /** Parameters of similar routes, which clients send here too and Consul ignores. */
  readonly ignores?: readonly string[];
  /** The name that is meant, if it may differ from the one in the path. @throws Refusal */
  readonly resolve?: (asked: Asked) => string;
  /** Returns the handler to use instead, if the request must go to the voters' leader. */
  readonly agreed?: (asked: Asked) => AgreedHandler | null;
}

/** A read that can block. */
export interface QueryRoute extends Path {
  /** A token that may not read all of these gets the answer without any item. */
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
