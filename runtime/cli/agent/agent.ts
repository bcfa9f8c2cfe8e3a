/**
 * `patina agent`: runs one node in this process. The first SIGTERM or SIGINT stops it gracefully, and a second one
 * stops it at once. SIGHUP reloads.
 */
import { Socket } from "node:net";
import { type Agent, AgentError, startAgent } from "../../node/agent.ts";
import {
  type ServiceManager,
  serviceManager,
  startingEveryMs,
} from "../../node/service-manager.ts";
import type { NetFailure } from "../../engine/replication/net-messages.ts";
import { Watchdog } from "../../node/watchdog.ts";
import { ListenError } from "../../front/common/listener.ts";
import type { LoadedConfig } from "../../engine/config/load-config.ts";
import { tuneOnceStarted } from "../../base/process/v8-options.ts";
import { freeWhenIdle } from "../../base/process/idle-gc.ts";
import { type NodeLog, startLog } from "../../engine/observe/logger.ts";
import { asCliError, isUnconfigured, readConfig } from "../common/config-source.ts";
import { CliError, type ExitCode, exitCodes } from "../common/exit-codes.ts";
import { holdServedUrl, localUrl } from "../common/served-url.ts";
import type { Terminal } from "../common/terminal.ts";
import { programVersion } from "../common/version.ts";
import { prepare, type StartFlags } from "./prepare.ts";

export interface AgentFlags extends StartFlags {
  readonly untilStdinEnds?: true;
  readonly requireSetup?: true;
  readonly reload?: number;
  readonly json?: true;
}

/** A graceful stop that takes longer is cut short, before Kubernetes would kill it. */
const stopBoundMs = 25_000;

const failureCodes: Readonly<Record<NetFailure, ExitCode>> = {
  schema: exitCodes.schemaRefused,
  certificate: exitCodes.configuration,
  open: exitCodes.failure,
  listen: exitCodes.failure,
  disk: exitCodes.failure,
  damaged: exitCodes.failure,
  bug: exitCodes.invariant,
};

/** @throws CliError for an invalid configuration (exit 3), a refused schema (7) or a port in use (1). */
export async function agentCommand(given: AgentFlags, terminal: Terminal): Promise<ExitCode> {
  if (given.reload !== undefined) {
    const { reloadProcess } = await import("./reload-process.ts");
    return await reloadProcess({ ...given, reload: given.reload }, terminal);
  }
  // The log needs the configuration, which a first start has yet to write.
  const logged = Promise.withResolvers<NodeLog>();
  const manager = serviceManager(process.env, (why) => {
    void logged.promise.then(({ log }) =>
      log.warn({ why }, "could not report the node's state to the service manager"),
    );
  });
  // Keep extending the start timeout: waiting for an issuer, or copying or migrating the database, has no time bound.
  const opening = setInterval(() => manager.starting("starting"), startingEveryMs).unref();
  const { flags, loaded, started } = await prepare(given, "agent", terminal);
  // An unconfigured node would be alone, and its API would be open to every user of the host.
  if (flags.requireSetup === true && isUnconfigured(loaded))
    throw new CliError(
      exitCodes.configuration,
      "this host has no node yet: run patina setup with --init to found a cluster, or with --join ADDRESS to join one",
    );
  const { name, log: logging } = loaded.config;
  const log = startLog({ ...logging, name });
  const ending = new Ending();
  logged.resolve(log);
  ending.listen();
  if (flags.untilStdinEnds === true) ending.withStdin();
  const agent = await start(flags, loaded, log, ending).catch((error: unknown) => {
    ending.releaseStdin();
    throw error;
  });
  const watchdog = new Watchdog({
    ...loaded.config.watchdog,
    log: log.log,
    pulse: () => agent.pulse(),
    alive: () => manager.alive(),
    everyMs: manager.watchdogMs,
    giveUp: (what) => {
      log.log.fatal({}, `${what} is stuck: exiting so that the node is restarted`);
      process.exit(exitCodes.failure);
    },
  });
  // Without this tuning of the garbage collector, a node that catches up with 100,000 versions needs a third more memory.
  tuneOnceStarted(100);
  freeWhenIdle();
  holdServedUrl(
    loaded.config.db.path,
    localUrl(agent.apiAddresses, loaded.config.api.tls !== null),
  );
  const { address } = agent.started;
  const api = agent.apiAddresses.map((addr) => urlOf(addr, loaded));
  log.log.info(
    {
      gossip: address,
      api,
      actor: agent.node.actorId,
      db: loaded.config.db.path,
      pid: process.pid,
    },
    "listening",
  );
  if (flags.json === true) {
    const { actorId } = agent.node;
    terminal.print(JSON.stringify({ name, actor_id: actorId, gossip: address, api }));
  }
  started(address);
  const status = `gossip ${address}, API ${api.join(", ")}`;
  clearInterval(opening);
  notifyWhenReady(agent, manager, status);
  process.on("SIGHUP", () => {
    manager.reloading();
    void agent.reload().then(
      () => manager.ready(status),
      (error: unknown) => {
        manager.ready("the last reload failed");
        log.log.error({ why: (error as Error).message }, "nothing was reloaded");
      },
    );
  });
  const code = await ending.wanted;
  manager.stopping();
  watchdog.stop();
  if (code !== exitCodes.ok) return await end(code);
  log.log.info(ending.hasLeft ? { why: "patina leave" } : { signal: ending.signal }, "stopping");
  const bound = setTimeout(() => {
    log.log.error({}, "graceful shutdown timed out; exiting now");
    process.exit(exitCodes.failure);
  }, stopBoundMs);
  await agent.stop();
  clearTimeout(bound);
  log.log.info({}, "stopped");
  // Fail if no peer has some of the node's writes, but not after `patina leave --force`: the service manager would restart it.
  const hasAbandoned = !ending.hasLeft && (agent.node.handedOver?.abandoned ?? 0) > 0;
  return await end(hasAbandoned ? exitCodes.notHandedOver : exitCodes.ok);
}

/** Reports readiness to the service manager only once the node can serve clients. */
function notifyWhenReady(agent: Agent, manager: ServiceManager, status: string): void {
  const waits = (): void => manager.starting(`not ready: ${agent.node.unready ?? "in a moment"}`);
  const again = setInterval(waits, startingEveryMs);
  again.unref();
  void agent.node.joined.then(() => {
    clearInterval(again);
    manager.ready(status);
  });
}

async function start(
  flags: AgentFlags,
  loaded: LoadedConfig,
  log: NodeLog,
  ending: Ending,
): Promise<Agent> {
  try {
    return await startAgent({
      loaded,
      loadAgain: () => readConfig(flags),
      log,
      version: programVersion(),
      left: () => {
        ending.hasLeft = true;
        ending.end(exitCodes.ok);
      },
      failed: (error) => {
        log.log.fatal({ why: error.message }, "fatal error; the node is exiting");
        ending.end(failureCodes[error.code]);
      },
    });
  } catch (error) {
    if (error instanceof AgentError) throw new CliError(failureCodes[error.code], error.message);
    if (error instanceof ListenError) {
      const code = error.code === "address" ? exitCodes.failure : exitCodes.configuration;
      throw new CliError(code, error.message);
    }
    throw asCliError(error);
  }
}

function urlOf(addr: string, { config }: LoadedConfig): string {
  return `${config.api.tls === null ? "http" : "https"}://${addr}`;
}

/** Exits explicitly, so that leftover threads, child processes and sockets cannot keep the process alive. */
function end(code: ExitCode): Promise<never> {
  process.exit(code);
}

/** Waits for the reason to stop the node: a signal or a fatal error. */
class Ending {
  readonly wanted: Promise<ExitCode>;
  signal: NodeJS.Signals | null = null;
  hasLeft = false;
  #resolve: (code: ExitCode) => void = () => {};

  constructor() {
    this.wanted = new Promise((resolve) => {
      this.#resolve = resolve;
    });
  }

  end(code: ExitCode): void {
    this.#resolve(code);
  }

  /** Stops the node when standard input closes, which means that the process that started it is gone. */
  withStdin(): void {
    const gone = (): void => this.#resolve(exitCodes.ok);
    process.stdin.on("end", gone);
    process.stdin.on("error", gone);
    process.stdin.resume();
    // An open standard input must not keep alive a node that failed to start.
    if (process.stdin instanceof Socket) process.stdin.unref();
  }

  /** Closes standard input, so that the process can exit. */
  releaseStdin(): void {
    process.stdin.destroy();
  }

  listen(): void {
    const cutShort = { SIGINT: exitCodes.interrupted, SIGTERM: exitCodes.terminated };
    for (const signal of ["SIGINT", "SIGTERM"] as const) {
      process.on(signal, () => {
        if (this.signal !== null) process.exit(cutShort[signal]);
        this.signal = signal;
        this.#resolve(exitCodes.ok);
      });
    }
  }
}
