/**
 * One attempt to reach a peer. It resolves the name and tries the addresses in turn on the available carriers (QUIC and TCP). The
 * first connection that the peer welcomes (accepts) wins. With both carriers, UDP gets a head start, unless only TCP has worked
 * for this peer recently (compare RFC 8305).
 */
import { performance } from "node:perf_hooks";
import type { Address } from "../../../core/base/ids.ts";
import { parseHostPort } from "./address.ts";
import type { Intent } from "./control.ts";
import { dialTimeoutMs, udpHeadStartMs } from "./limits.ts";
import { type Carrier, closeCodes } from "./pipe.ts";
import type { Resolver } from "./resolver.ts";
import { Session, type SessionOwner } from "./session.ts";
import type { Cause } from "./transport.ts";

export interface DialOwner extends SessionOwner {
  readonly resolver: Resolver;
  /** The factor by which timeouts are stretched while nodes are slow; see `TransportEvents.pace`. */
  readonly pace?: number;
  /** Why an address must not be dialled, or null. */
  forbidden(ip: string): string | null;
  began(session: Session, dial: Dial): void;
  /** Called once if the dial fails. Not called after `won` or `giveUp`. */
  dialFailed(dial: Dial, why: string, cause: Cause): void;
}

export class Dial {
  readonly to: Address;
  /** The intent sent in its hellos. */
  readonly intent: Intent;
  readonly #owner: DialOwner;
  /** The carriers, in the order in which they are tried. */
  readonly #carriers: readonly Carrier[];
  /** Each session, with a function that dials it again. */
  readonly #sessions = new Map<Session, () => void>();
  readonly #timers = new Set<NodeJS.Timeout>();
  #waiting = 0;
  #over = false;
  #why = "no answer";
  #cause: Cause = "other";
  #refusal: readonly [why: string, cause: Cause] | null = null;

  constructor(owner: DialOwner, to: Address, carriers: readonly Carrier[], intent: Intent) {
    this.#owner = owner;
    this.to = to;
    this.#carriers = carriers;
    this.intent = intent;
    this.#after(dialTimeoutMs, () => this.#fail(this.#why));
    void this.#begin();
  }

  get over(): boolean {
    return this.#over;
  }

  has(session: Session): boolean {
    return this.#sessions.has(session);
  }

  /** Keeps this session and aborts the dial's others. */
  won(session: Session): void {
    this.#sessions.delete(session);
    this.giveUp("another connection was faster");
  }

  /** Cancels the dial and aborts its sessions. */
  giveUp(why: string): void {
    this.#stop();
    for (const session of this.#sessions.keys()) session.abort(closeCodes.duplicate, why);
    this.#sessions.clear();
  }

  /**
   * Starts over the handshakes that began before `sinceMs` and have had no answer. Call when the peer turns out to be
   * up: they would resend only after a backoff of a second or more. The dial's deadline stays.
   */
  retry(sinceMs: number): void {
    for (const [session, again] of Array.from(this.#sessions)) {
      if (session.state !== "opening" || session.startedMs >= sinceMs) continue;
      again();
      session.abort(closeCodes.duplicate, "retrying the handshake");
    }
  }

  /** Records why either side refused. That reason is reported instead of the less specific errors that follow. */
  refused(why: string, cause: Cause): void {
    this.#refusal ??= [why, cause];
  }

  /** A session of this dial ended before it was welcomed. */
  lost(session: Session, why: string, cause: Cause = "other"): void {
    this.#sessions.delete(session);
    if (cause === "refusedHere" || cause === "refusedByPeer") this.refused(why, cause);
    this.#why = why;
    this.#cause = cause;
    this.#failIfExhausted();
  }

  async #begin(): Promise<void> {
    const parsed = parseHostPort(this.to);
    if (parsed === null || parsed.port === 0) {
      // Fail asynchronously, so that the owner has stored this dial by then.
      setImmediate(() => this.#fail(`${JSON.stringify(this.to)} is not a valid host:port`));
      return;
    }
    let ips: readonly string[];
    try {
      ips = await this.#owner.resolver.resolve(parsed.host, performance.now());
    } catch (error) {
      const code = (error as NodeJS.ErrnoException).code ?? String(error);
      this.#fail(`the name ${parsed.host} cannot be resolved (${code})`);
      return;
    }
    if (this.#over) return;
    // If the name has several addresses, the second is another route to the same node (RFC 8305 again).
    ips.slice(0, 2).forEach((ip, i) => {
      this.#carriers.forEach((carrier, j) => {
        this.#waiting++;
        const delayMs = j * udpHeadStartMs + i * 300;
        const begin = (): void => {
          if (this.#over) return;
          // A completed handshake shows that its carrier works. A peer that is too busy to send its welcome would be
          // just as slow on the other carrier.
          if (j > 0 && this.#anyHandshakeDone()) {
            this.#after(udpHeadStartMs, begin);
            return;
          }
          this.#waiting--;
          this.#dial(carrier, ip, parsed.port);
          this.#failIfExhausted();
        };
        if (delayMs === 0) begin();
        // setImmediate lets packets that arrived while this node was busy be read first.
        else this.#after(delayMs, () => setImmediate(begin));
      });
    });
  }

  #anyHandshakeDone(): boolean {
    return [...this.#sessions.keys()].some(({ state }) => state !== "opening");
  }

  #dial(carrier: Carrier, ip: string, port: number): void {
    const forbidden = this.#owner.forbidden(ip);
    if (forbidden !== null) {
      this.#why = forbidden;
      this.#cause = "other";
      return;
    }
    const session = new Session(this.#owner, this.to);
    this.#sessions.set(session, () => this.#dial(carrier, ip, port));
    this.#owner.began(session, this);
    try {
      session.attach(carrier.dial(ip, port, session));
    } catch (error) {
      // The system or a library cannot use this address.
      this.#owner.closed(session, false, `${ip} cannot be dialled: ${String(error)}`);
    }
  }

  #failIfExhausted(): void {
    if (!this.#over && this.#waiting === 0 && this.#sessions.size === 0) this.#fail(this.#why);
  }

  #fail(why: string): void {
    if (this.#over) return;
    this.#stop();
    const sessions = [...this.#sessions.keys()];
    this.#sessions.clear();
    for (const session of sessions) session.abort(closeCodes.broken, why);
    this.#owner.dialFailed(this, ...(this.#refusal ?? [why, this.#cause]));
  }

  /** Calls `then` after `pace` times the delay. The pace is read again after each delay, since it may change meanwhile. */
  #after(delayMs: number, then: () => void, times = 1): void {
    const timer = setTimeout(() => {
      this.#timers.delete(timer);
      if (this.#over) return;
      if (times < (this.#owner.pace ?? 1)) this.#after(delayMs, then, times + 1);
      else then();
    }, delayMs);
    this.#timers.add(timer);
  }

  #stop(): void {
    this.#over = true;
    for (const timer of this.#timers) clearTimeout(timer);
    this.#timers.clear();
  }
}
