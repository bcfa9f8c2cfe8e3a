/** The interface of a *front end*: a server for one client protocol, such as HTTP. `node/front-end-list.ts` lists them all. */
import type { Catalog } from "../../engine/catalog/catalog.ts";
import type { Shortage } from "../../engine/config/memory.ts";
import type { NodeConfig } from "../../engine/config/node-config.ts";
import type { Logger } from "../../engine/observe/logger.ts";
import type { NodeMetrics } from "../../engine/observe/metrics.ts";
import type { SpanOptions, Spans } from "../../engine/observe/spans.ts";
import type { ClientService } from "../../engine/service/client-service.ts";
import type { Listener } from "./listener.ts";
import type { TlsPem } from "./server-tls.ts";

/** Describes a kind of front end and how to start it. */
export interface FrontEndKind<Running extends FrontEnd = FrontEnd> {
  /** Where the front end listens and which clients it accepts; null if the configuration turns it off. */
  listener(config: NodeConfig): Listener | null;
  /** Listens on `listener.addresses`, and nowhere else. If it throws, it leaves nothing open. @throws ListenError */
  start(listener: Listener, context: FrontContext): Promise<Running>;
}

/** What all front ends of a node share. */
export interface FrontContext {
  readonly service: ClientService;
  /** Null if the service catalog is turned off. */
  readonly catalog: Catalog | null;
  readonly config: NodeConfig;
  readonly log: Logger;
  readonly metrics: NodeMetrics;
  readonly spans: Spans;
  /** Where a front end's own processes send their spans; null if tracing is off. */
  readonly collected: SpanOptions | null;
}

/** A running front end. */
export interface FrontEnd {
  /** "host:port", with the ports that were bound. */
  readonly addresses: readonly string[];
  /** New connections must use this certificate. Called only if the listener has TLS. */
  reloadTls(pem: TlsPem): void;
  /**
   * Called when the node's memory pressure changes. `service.streams` is already lowered; refuse other costly work
   * here.
   */
  short(shortage: Shortage): void;
  /** Stops listening, ends streams and held requests, and waits up to `graceMs` for running ones. */
  close(graceMs: number): Promise<void>;
  /** The configuration was reloaded. The service already has the new tokens. */
  reload?(config: NodeConfig): void;
  /** Resolves once a reload is in effect, if that takes time. */
  settled?(): Promise<void>;
}
