/** Runs a custom failure detector in place of the probe cycle (SW40). Rumors, refutation and joining stay as they are. */
import type { Address } from "../base/ids.ts";
import { nearest } from "../base/nearest.ts";
import { decodeUtf8, encodeUtf8 } from "../base/utf8.ts";
import type { Effect, Now } from "../node/event.ts";
import { envelopeBytes, wireVersion } from "../wire/envelope.ts";
import { type MessageKind, moduleKind } from "../wire/kinds.ts";
import type { Claims } from "./claims.ts";
import { type Context, timerProbe } from "./context.ts";
import type { Detector, DetectorNode, DetectorSetup } from "./detector.ts";
import type { Prober } from "./prober.ts";

const longestMs = 86_400_000;
const handlers = ["tick", "heard", "message", "suspicionMs"] as const;

export class OwnDetector {
  readonly #setup: DetectorSetup;
  readonly #context: Context;
  readonly #claims: Claims;
  readonly #prober: Prober;
  #detector: Detector | null = null;
  #tickMs = 0;
  #nowMs = 0;
  #hasPinged = false;
  /** What the running handler has asked for; null between handlers. */
  #actions: ((now: Now, out: Effect[]) => void)[] | null = null;

  constructor(setup: DetectorSetup, context: Context, claims: Claims, prober: Prober) {
    this.#setup = setup;
    this.#context = context;
    this.#claims = claims;
    this.#prober = prober;
  }

  /** False if the module has declined or thrown, so that SWIM's probes must run. */
  get isOn(): boolean {
    return this.#detector !== null;
  }

  start(now: Now, out: Effect[]): void {
    const context = this.#context;
    this.#handle("detector", now, out, () => {
      const made = this.#setup.make(this.#api());
      if (made === null) return;
      checkHandlers(made);
      this.#tickMs = checkedMs(made.tickMs ?? context.config.periodMs, 1, "tickMs");
      this.#detector = made;
      if (made.suspicionMs !== undefined) this.#claims.ownTimeout = this.#suspicionMs.bind(this);
    });
    if (this.isOn) context.arm(timerProbe, now, context.timingRng.unit() * this.#tickMs, out);
  }

  tick(now: Now, out: Effect[]): void {
    this.#context.arm(timerProbe, now, this.#tickMs, out);
    this.#handle("detector.tick", now, out, () => this.#detector?.tick());
  }

  /** Sends a ping if the detector has sent none in this period, because pings also serve to compare member lists. */
  period(now: Now, out: Effect[]): void {
    this.#prober.skip(now, !this.#hasPinged, out);
    this.#hasPinged = false;
  }

  heard(now: Now, from: Address, kind: string, out: Effect[]): void {
    this.#handle("detector.heard", now, out, () => this.#detector?.heard?.(from, kind));
  }

  /** Takes a message of an unknown kind. Returns whether it is a detector's. */
  takes(now: Now, from: Address, bytes: Uint8Array, out: Effect[]): boolean {
    if (bytes[1] !== moduleKind) return false;
    let data: unknown;
    try {
      data = JSON.parse(decodeUtf8(bytes, envelopeBytes) ?? "");
    } catch {
      return false;
    }
    this.#handle("detector.message", now, out, () => this.#detector?.message?.(from, data));
    return true;
  }

  #suspicionMs(now: Now, slot: number, confirmations: number): number | undefined {
    let ms: number | undefined;
    this.#attempt("detector.suspicionMs", now, () => {
      const member = this.#context.directory.addressOf(slot);
      ms = checkedMs(this.#detector?.suspicionMs?.(member, confirmations), 0, "the result");
    });
    return ms;
  }

  /** Actions wait until the handler returns, so that it sees one member list and is never re-entered. */
  #handle(name: string, now: Now, out: Effect[], work: () => void): void {
    this.#actions = [];
    const actions = this.#actions;
    this.#attempt(name, now, work);
    this.#actions = null;
    if (this.isOn) for (const action of actions) action(now, out);
  }

  #attempt(name: string, now: Now, work: () => void): void {
    let hasReturned = false;
    const run = (): void => {
      work();
      hasReturned = true;
    };
    this.#nowMs = now.monoMs;
    if (this.#setup.attempt === undefined) run();
    else this.#setup.attempt(name, run);
    if (!hasReturned) this.#detector = this.#claims.ownTimeout = null;
  }

  #api(): DetectorNode {
    const context = this.#context;
    const { memberList, directory, config } = context;
    const slotOf = (member: string): number => {
      if (typeof member === "string") return directory.slotOf(member as Address);
      throw new Error(`a member is named by its address, not by ${String(member)}`);
    };
    const towards = (
      member: string,
      act: (now: Now, slot: number, out: Effect[]) => void,
    ): void => {
      if (this.#actions === null)
        throw new Error("only tick, heard and message may ping, send or suspect");
      const slot = slotOf(member);
      this.#actions.push((now, out) => {
        if (memberList.entryAt(slot) >= 0 && memberList.isPeer(slot)) act(now, slot, out);
      });
    };
    const nowMs = (): number => this.#nowMs;
    return {
      address: context.self.address,
      periodMs: config.periodMs,
      params: this.#setup.params ?? {},
      rng: context.probeRng.fork("detector"),
      get peers() {
        // A copy, because the broadcast shares the member list's array.
        return memberList.aliveAddresses().slice();
      },
      get monotonicMs() {
        return nowMs();
      },
      stateOf(member) {
        const slot = slotOf(member);
        return memberList.entryAt(slot) < 0 ? undefined : memberList.stateAt(slot);
      },
      ping: (member) =>
        towards(member, (now, slot, out) => {
          this.#hasPinged = true;
          this.#prober.pingOnce(now, slot, out);
        }),
      send(member, data) {
        const bytes = encodeUtf8(`..${JSON.stringify(data ?? null)}`);
        if (bytes.length > config.datagramBytes)
          throw new Error(
            `send: ${bytes.length} bytes exceed a datagram's ${config.datagramBytes}`,
          );
        bytes.set([wireVersion, moduleKind]);
        towards(member, (_now, _slot, out) =>
          context.sendBytes(member as Address, "detector" as MessageKind, false, bytes, out),
        );
      },
      suspect: (member) => towards(member, (now, slot, out) => this.#claims.accuse(now, slot, out)),
    };
  }
}

function checkHandlers(detector: Detector): void {
  if (typeof detector?.tick !== "function")
    throw new Error("must return an object with a function tick(), or null");
  for (const name of handlers)
    if (detector[name]?.constructor.name === "AsyncFunction")
      throw new Error(`${name} must not be async`);
  // A detector may have helpers of its own, so only a name that resembles a missing handler is a mistake.
  const missing = handlers.filter((name) => detector[name] === undefined);
  for (const [name, value] of Object.entries(detector)) {
    const meant = typeof value === "function" ? nearest(name, missing) : null;
    if (meant !== null) throw new Error(`no such handler: ${name}; did you mean ${meant}?`);
  }
}

function checkedMs(ms: unknown, least: number, what: string): number {
  if (typeof ms === "number" && ms >= least && ms <= longestMs) return ms;
  throw new Error(`${what} must be from ${least} to ${longestMs} milliseconds, not ${String(ms)}`);
}
