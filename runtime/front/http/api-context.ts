/** The state that all routes of the HTTP API share. */
import type { Socket } from "node:net";
import type { ClientService } from "../../engine/service/client-service.ts";
import type { ApiConfig } from "../../engine/config/node-config.ts";
import type { Logger } from "../../engine/observe/logger.ts";
import type { NodeMetrics } from "../../engine/observe/metrics.ts";
import type { Spans } from "../../engine/observe/spans.ts";
import type { BodyReader } from "./body/body-reader.ts";
import type { Lingering } from "./server/early-answer.ts";
import type { StreamAdmission } from "../common/stream-admission.ts";
import type { StatementReader } from "./body/statement-reader.ts";
import type { TaskQueue } from "../../base/process/time-slice.ts";
import type { ApiError } from "./api-error.ts";
import type { Exchange } from "./exchange.ts";

export interface ApiContext {
  readonly service: ClientService;
  readonly config: ApiConfig;
  /** See `databaseMarks`. */
  readonly databaseMarks: readonly string[];
  readonly bodies: BodyReader;
  readonly statements: StatementReader;
  readonly lingering: Lingering;
  /** The live streams that are open, to end them when the node stops. */
  readonly live: Set<OpenStream>;
  /** Spreads writes to many live streams over several turns of the event loop. */
  readonly writes: TaskQueue;
  readonly metrics: NodeMetrics;
  readonly spans: Spans;
  readonly log: Logger;
  /** Registers a socket that was detached from its HTTP server, so that it is closed when the node stops. */
  readonly keep: (socket: Socket) => void;
  /** Queues new streams, including those that share a connection and have no request of their own. */
  readonly admission: StreamAdmission;
  /** A client that reads nothing for this long is disconnected. */
  readonly stalledMs: number;
  stopping: boolean;
}

export interface OpenStream {
  /** Bytes that the client has not read yet. */
  readonly queuedBytes: number;
  /** Ends the stream, with the reason if the client can handle one. Does nothing if it has already ended. */
  end(why: ApiError): void;
}

/** A route's handler. Its result is sent as JSON, unless it calls `exchange.takeOver()` to write the response itself. */
export type Handler<Answer = unknown> = (
  ctx: ApiContext,
  exchange: Exchange,
) => Answer | Promise<Answer>;
