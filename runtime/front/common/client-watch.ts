/** Disconnects a client that sends no request, or does not read its answers. */
import type { Socket } from "node:net";
import type { ClientTimeouts } from "./client-timeouts.ts";
import { watchForStall } from "./stalled-client.ts";

export type WatchTimeouts = Pick<ClientTimeouts, "firstByteMs" | "keepAliveMs" | "stalledMs">;

/** Only complete requests count as activity, so a client cannot hold a connection by sending a byte now and then. */
export class ClientWatch {
  readonly #socket: Socket;
  readonly #keepAliveMs: number;
  readonly #idle: () => void;
  #timer: NodeJS.Timeout | null = null;
  #running = 0;
  #isStopped = false;

  /**
   * @param timeouts `firstByteMs` applies to the first request, `keepAliveMs` to later ones (Infinity: no limit).
   * @param idle closes an idle connection. It may send a last message first.
   */
  constructor(socket: Socket, timeouts: WatchTimeouts, idle = (): void => void socket.destroy()) {
    this.#socket = socket;
    this.#keepAliveMs = timeouts.keepAliveMs;
    this.#idle = idle;
    watchForStall(socket, timeouts.stalledMs, () => socket.destroy());
    socket.once("close", () => this.stop());
    this.#expireIn(timeouts.firstByteMs);
  }

  /** A complete request has arrived. The connection is not idle until the matching `end`. */
  begin(): void {
    this.#running++;
    this.#expireIn(Infinity);
  }

  end(): void {
    if (--this.#running === 0) this.#expireIn(this.#keepAliveMs);
  }

  /** Call before starting TLS on the socket, and watch the TLS socket instead. */
  stop(): void {
    this.#isStopped = true;
    this.#expireIn(Infinity);
    this.#socket.setTimeout(0);
  }

  #expireIn(ms: number): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    if (this.#isStopped || ms === Infinity) return;
    this.#timer = setTimeout(() => {
      // A client that is still reading a long answer is not idle.
      if (this.#socket.writableLength > 0) this.#expireIn(ms);
      else this.#idle();
    }, ms).unref();
  }
}
