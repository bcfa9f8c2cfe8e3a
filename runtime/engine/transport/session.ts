/**
 * A session is the protocol that two nodes run on a pipe (one QUIC or TCP connection): identification, framed messages, and a
 * graceful close that loses no message. The side that dialled sends one hello, and the other answers with a welcome or a refusal.
 * To close, each side sends `bye` with the number of frames that it has sent, and `done` once it has received all of the other's.
 */
import { Buffer } from "node:buffer";
import { performance } from "node:perf_hooks";
import { assert } from "../../../core/base/assert.ts";
import type { Address } from "../../../core/base/ids.ts";
import { maxFrameBytes } from "../../../core/wire/limits.ts";
import { decodeControl, encodeControl } from "./control.ts";
import type { Control, Intent, Introduction } from "./control.ts";
import { FrameQueue, FrameReader } from "./frames.ts";
import {
  endingMs,
  helloTimeoutMs,
  maxControlBytes,
  maxEndingMs,
  pingAfterMs,
  promisedDatagramBytes,
  silenceMs,
  stalledMs,
  writeBytes,
} from "./limits.ts";
import type { SendQueue } from "./send-queue.ts";
import { channels, closeCodes, controlLane, laneCount } from "./pipe.ts";
import type { CloseCode, Pipe, PipeEvents } from "./pipe.ts";
import { Keepalive } from "./keepalive.ts";
import { LaneBacklog } from "../../../core/node/lane-backlog.ts";
import type { Cause, Channel, Peer } from "./transport.ts";

/**
 * `opening`: the carrier's handshake. `meeting`: the hello exchange. `ready`: messages flow. `ending`: no new messages
 * are sent.
 */
export type SessionState = "opening" | "meeting" | "ready" | "ending" | "closed";

export interface SessionOwner {
  introduction(session: Session): Introduction;
  opened(session: Session): void;
  /** Called when the side that dialled has identified itself. */
  hello(session: Session, who: Introduction, intent: Intent): void;
  welcome(session: Session, who: Introduction): void;
  /** A ping was answered. */
  rtt(session: Session, ms: number): void;
  refused(session: Session, refusal: Extract<Control, { type: "refused" }>): void;
  /** Everything in the outbox has been written to the pipe. */
  drained(session: Session): void;
  message(session: Session, channel: Channel, bytes: Uint8Array): void;
  /** See `TransportEvents.backlog`. */
  backlog?(from: Peer, channel: Channel, ended: boolean): void;
  /** The last event. `clean`: everything that either side sent has arrived. */
  closed(session: Session, clean: boolean, why: string, cause?: Cause): void;
  /** The peer violated the protocol, and the connection is closed for it. */
  violation(session: Session, why: string): void;
}

const scratch = Buffer.allocUnsafe(writeBytes);

export class Session implements PipeEvents {
  state: SessionState = "opening";
  /** Null until the other side has proven who it is. */
  peer: Peer | null = null;
  instance = "";
  /** Whether the peer belonged to no cluster yet when it introduced itself. */
  isProvisional = false;
  /** The address that this side dialled; null for an accepted session. */
  readonly dialledAs: Address | null;
  /** Which channels have carried a message of ours. */
  readonly used = new Set<Channel>();
  lastUsedMs = performance.now();
  readonly startedMs = performance.now();
  nextRttMs = 0;
  /** When the peer's certificate expires, in Unix ms. The session is not trusted beyond that. */
  validUntilMs = Number.POSITIVE_INFINITY;
  readonly #owner: SessionOwner;
  #pipe: Pipe | null = null;
  #outbox: SendQueue | null = null;
  readonly #control = new FrameQueue();
  readonly #readers: readonly FrameReader[];
  readonly #backlogs = channels.map(() => new LaneBacklog());
  /** The order in which the channels may write: membership, then the one that has waited longest. */
  #turns = channels;
  /** Frames that arrived before the welcome, since a pipe's lanes (byte streams) can overtake each other. Null afterwards. */
  #early: (readonly [Channel, Uint8Array])[] | null = [];
  #earlyBytes = 0;
  #framesReceived = 0;
  #byeSent = false;
  #byeReceived: number | null = null;
  #doneSent = false;
  #doneReceived = false;
  #endingSinceMs = 0;
  /** When bytes were last read or written. */
  #lastProgressMs = 0;
  /** Since when each lane has had data that the pipe does not take. */
  readonly #fullSinceMs = new Map<number, number>();
  readonly #keepalive = new Keepalive();

  constructor(owner: SessionOwner, dialledAs: Address | null) {
    this.#owner = owner;
    this.dialledAs = dialledAs;
    this.#readers = Array.from(
      { length: laneCount },
      (_, lane) => new FrameReader(lane === controlLane ? maxControlBytes : maxFrameBytes),
    );
  }

  attach(pipe: Pipe): void {
    assert(this.#pipe === null, "a session has one pipe");
    this.#pipe = pipe;
  }

  get pipe(): Pipe {
    assert(this.#pipe !== null, "the session has its pipe");
    return this.#pipe;
  }

  get dialled(): boolean {
    return this.dialledAs !== null;
  }

  get usable(): boolean {
    return this.state === "ready";
  }

  /** Whether the carrier's round-trip estimate is persistently far too high (see `keepalive.ts`). */
  get late(): boolean {
    return this.#keepalive.late;
  }

  /** Whether the peer takes no data. It still answers, or the session would have been closed. */
  get isStalled(): boolean {
    const fullMs = performance.now() - Math.min(...this.#fullSinceMs.values());
    return this.usable && (this.pipe.isBlocked === true || fullMs > stalledMs);
  }

  // Calls from the owner

  sayHello(intent: Intent): void {
    this.#sendControl({ type: "hello", who: this.#owner.introduction(this), intent });
  }

  /**
   * Starts the flow of messages. On the accepting side, this sends the welcome.
   * @param outbox the queue to send from; null to send nothing yet.
   */
  begin(peer: Peer, who: Introduction, outbox: SendQueue | null): void {
    assert(this.state === "meeting", "a session begins once, after the hello");
    this.state = "ready";
    this.peer = peer;
    this.instance = who.instance;
    this.isProvisional = who.greeting?.marks.length === 0;
    const { certificate } = this.pipe;
    if (certificate !== null) this.validUntilMs = Date.parse(certificate.validTo);
    this.pipe.expectReset(who.resetToken);
    this.#outbox = outbox;
    if (!this.dialled) this.#sendControl({ type: "welcome", who: this.#owner.introduction(this) });
    const early = this.#early ?? [];
    this.#early = null;
    for (const [channel, bytes] of early) this.#deliver(channel, bytes);
    this.pipe.wake();
  }

  writeFrom(outbox: SendQueue): void {
    assert(this.#outbox === null && this.state === "ready", "a session writes from one outbox");
    this.#outbox = outbox;
    this.pipe.wake();
  }

  /** Rejects the peer and sends it the reason. */
  refuse(refusal: Omit<Extract<Control, { type: "refused" }>, "type">): void {
    this.#sendControl({ type: "refused", ...refusal });
    this.#pump();
    this.state = "ending";
    this.#endingSinceMs = performance.now();
    // The peer closes after reading the refusal. If it does not, `poll` times the session out.
    this.pipe.wake();
  }

  /** Signals that the outbox has data. */
  wake(): void {
    if (this.state === "ready") this.pipe.wake();
  }

  datagram(bytes: Uint8Array): boolean {
    if (this.state !== "ready") return false;
    this.#noteSent();
    this.lastUsedMs = this.#lastProgressMs;
    if (bytes.length <= this.pipe.maxDatagramBytes || bytes.length > promisedDatagramBytes)
      return this.pipe.datagram(bytes);
    // The protocol's largest datagrams do not fit the packets of a narrow path, so they go on their channel's stream.
    this.pipe.wake();
    return (
      this.#outbox?.push(channels[(bytes[0] as number) - 1] as Channel, bytes.subarray(1)) ?? false
    );
  }

  /** Sends a ping. Its round-trip time is reported to the owner. */
  ping(): void {
    if (this.state === "closed" || !this.#keepalive.ping(performance.now())) return;
    this.#sendControl({ type: "ping" });
  }

  /** Starts a graceful close. Unsent messages stay in the outbox. */
  end(): void {
    if (this.state !== "ready" || this.#byeSent) return;
    this.state = "ending";
    this.#endingSinceMs = performance.now();
    this.pipe.wake();
  }

  /** Closes at once. Data that has not arrived is lost. */
  abort(code: CloseCode, why: string): void {
    if (this.state === "closed") return;
    this.pipe.close(code, why);
    this.#finish(false, why);
  }

  /** The periodic timeout check. @param slackMs how long this process itself was stalled. */
  poll(nowMs: number, slackMs: number, pace = 1): void {
    if (this.state === "ending") {
      const sinceMs = this.#endingSinceMs;
      // A rejected peer has no messages to finish, so its traffic does not extend the timeout.
      const movedMs = this.peer === null ? sinceMs : Math.max(sinceMs, this.#lastProgressMs);
      const stuck = nowMs - movedMs > endingMs + slackMs;
      if (stuck || nowMs - sinceMs > maxEndingMs + slackMs) {
        this.abort(closeCodes.broken, "closing the connection timed out");
        return;
      }
    }
    const met = this.state === "ready" || this.state === "ending";
    if (!met && !this.dialled && nowMs - this.startedMs > helloTimeoutMs * pace + slackMs) {
      this.abort(closeCodes.broken, "the peer did not identify itself in time");
      return;
    }
    if (this.state === "opening") return;
    const silentMs = this.#keepalive.silentMs(nowMs, this.pipe.heardMs, slackMs);
    if (silentMs > silenceMs * pace) {
      this.abort(closeCodes.broken, "the peer stopped responding");
    } else if (silentMs > pingAfterMs * pace && this.pipe.kind !== "quic") {
      this.ping();
    }
  }

  // Events from the pipe

  opened(): void {
    assert(this.state === "opening", "a pipe opens once");
    this.state = "meeting";
    this.#owner.opened(this);
  }

  data(lane: number, bytes: Uint8Array): void {
    if (this.state === "closed") return;
    this.#lastProgressMs = performance.now();
    const reader = this.#readers[lane];
    assert(reader !== undefined, "a pipe has the lanes of a session");
    const fits = reader.push(bytes, (frame) => {
      if (this.state === "closed") return;
      if (lane === controlLane) this.#onControlFrame(frame);
      else this.#onMessageFrame(channels[lane - 1] as Channel, frame);
    });
    if (!fits) this.#abortForViolation("a frame is longer than allowed");
    this.#noteBacklog(lane, reader.isWithinFrame);
  }

  #noteBacklog(lane: number, isWithinFrame: boolean): void {
    const backlog = this.#backlogs[lane - 1]?.read(this.#lastProgressMs, isWithinFrame) ?? null;
    if (backlog !== null && this.peer !== null)
      this.#owner.backlog?.(this.peer, channels[lane - 1] as Channel, backlog === "ended");
  }

  datagramReceived(bytes: Uint8Array): void {
    // Drop a datagram that overtook the welcome. Datagrams may be lost anyway.
    if (this.state !== "ready" && this.state !== "ending") return;
    if (this.peer === null) return;
    const channel = channels[(bytes[0] as number) - 1];
    if (channel === undefined) {
      this.#abortForViolation("a datagram has an unknown channel");
      return;
    }
    this.lastUsedMs = performance.now();
    this.#owner.message(this, channel, bytes.subarray(1));
  }

  writable(): void {
    if (this.state !== "closed") this.#pump();
  }

  closed(code: number | null, reason: string, cause?: Cause): void {
    if (this.state === "closed") return;
    // The code `done` means that the peer has received everything, and knows that this side has too.
    const clean = code === closeCodes.done && this.#byeSent && this.#doneSent;
    this.#finish(clean, reason, code === closeCodes.refused ? "refusedByPeer" : cause);
  }

  // Frames

  #sendControl(control: Control): void {
    this.#control.push(encodeControl(control));
    this.pipe.wake();
  }

  #onControlFrame(frame: Uint8Array): void {
    const control = decodeControl(frame);
    if (control === null) {
      this.#abortForViolation("malformed control frame");
      return;
    }
    switch (control.type) {
      case "hello":
        if (this.dialled || this.state !== "meeting" || this.instance !== "") break;
        this.instance = control.who.instance;
        this.#owner.hello(this, control.who, control.intent);
        return;
      case "welcome":
        if (!this.dialled || this.state !== "meeting") break;
        this.#owner.welcome(this, control.who);
        return;
      case "refused":
        if (!this.dialled || this.state !== "meeting") break;
        this.#owner.refused(this, control);
        return;
      case "bye":
        if (this.peer === null || this.#byeReceived !== null) break;
        this.#byeReceived = control.frames;
        if (this.state === "ready") this.end();
        this.#advanceClose();
        return;
      case "done":
        if (!this.#byeSent) break;
        this.#doneReceived = true;
        this.#advanceClose();
        return;
      case "ping":
        // A peer that pings must read the pongs. Letting them pile up is a violation.
        if (this.#control.bytes > maxControlBytes) break;
        this.#sendControl({ type: "pong" });
        return;
      case "pong":
        this.#onPong();
        return;
      default:
        control satisfies never;
    }
    this.#abortForViolation(`unexpected ${control.type} frame`);
  }

  #onPong(): void {
    const ms = this.#keepalive.pong(performance.now(), this.pipe.rttMs);
    if (ms !== null) this.#owner.rtt(this, ms);
  }

  #onMessageFrame(channel: Channel, bytes: Uint8Array): void {
    if (this.#early !== null) {
      this.#earlyBytes += bytes.length;
      // Only the accepting side's messages can arrive early, and only those sent together with its welcome.
      if (!this.dialled || this.#earlyBytes > maxFrameBytes)
        this.#abortForViolation("the peer sent a message before the connection was accepted");
      else this.#early.push([channel, bytes]);
      return;
    }
    this.#deliver(channel, bytes);
  }

  #deliver(channel: Channel, bytes: Uint8Array): void {
    this.#framesReceived++;
    this.lastUsedMs = this.#lastProgressMs;
    this.#owner.message(this, channel, bytes);
    this.#advanceClose();
  }

  /** Writes as much queued data as the pipe accepts. */
  #pump(): void {
    this.#write(controlLane, this.#control);
    const outbox = this.#outbox;
    if (this.#byeSent) {
      this.#advanceClose();
      return;
    }
    if (this.state === "ready") {
      if (outbox === null) return;
      let wrote = true;
      while (wrote && this.state === "ready" && !outbox.empty) {
        wrote = false;
        for (const channel of this.#turns) {
          const queue = outbox.queue(channel);
          if (queue.empty) continue;
          if (this.#write(channels.indexOf(channel) + 1, queue)) {
            wrote = true;
            this.used.add(channel);
            // The lanes share one congestion window, and a long queue would take all of it.
            if (!queue.empty && channel !== "swim" && channel !== this.#turns.at(-1))
              this.#turns = [...this.#turns.filter((other) => other !== channel), channel];
          }
        }
      }
      if (outbox.empty) this.#owner.drained(this);
    } else if (this.state === "ending" && this.peer !== null) {
      this.#finishPartialFrames(outbox);
    }
  }

  /** Finishes partly written frames before the bye. Other messages wait for the next connection. */
  #finishPartialFrames(outbox: SendQueue | null): void {
    let whole = true;
    let frames = 0;
    for (const channel of channels) {
      const queue = outbox?.queue(channel);
      if (queue === undefined) continue;
      let hasRoom = true;
      while (queue.begun && hasRoom)
        hasRoom = this.#write(channels.indexOf(channel) + 1, queue, queue.begunBytes);
      if (queue.begun) whole = false;
      frames += queue.written;
    }
    if (!whole) return;
    this.#byeSent = true;
    this.#control.push(encodeControl({ type: "bye", frames }));
    this.#write(controlLane, this.#control);
    this.#advanceClose();
  }

  #write(lane: number, queue: FrameQueue, most = writeBytes): boolean {
    if (queue.empty) return false;
    const room = Math.min(this.pipe.capacity(lane), most, writeBytes);
    const bytes = room > 0 ? queue.fill(scratch.subarray(0, room) as Buffer) : 0;
    if (bytes === 0) {
      if (!this.#fullSinceMs.has(lane)) this.#fullSinceMs.set(lane, performance.now());
      return false;
    }
    this.#fullSinceMs.delete(lane);
    this.#noteSent();
    if (lane !== controlLane) this.lastUsedMs = this.#lastProgressMs;
    this.pipe.write(lane, scratch.subarray(0, bytes));
    return true;
  }

  #noteSent(): void {
    const now = performance.now();
    this.#lastProgressMs = now;
    this.#keepalive.spoke(now, this.pipe.heardMs);
  }

  /**
   * Advances the graceful close: sends `done` once all frames have arrived, and closes once both sides have sent it.
   */
  #advanceClose(): void {
    if (this.#byeReceived === null || this.state !== "ending") return;
    if (this.#framesReceived > this.#byeReceived) {
      this.#abortForViolation("the peer sent more frames than its closing message announced");
      return;
    }
    if (this.#framesReceived === this.#byeReceived && this.#byeSent && !this.#doneSent) {
      this.#doneSent = true;
      this.#sendControl({ type: "done" });
    }
    if (this.#doneSent && this.#doneReceived) {
      // TCP has no close code, so our `done` must be written before we close.
      this.#write(controlLane, this.#control);
      if (!this.#control.empty) return;
      this.pipe.close(closeCodes.done, "done");
      this.#finish(true, "done");
    }
  }

  #abortForViolation(why: string): void {
    if (this.state === "closed") return;
    this.#owner.violation(this, why);
    this.abort(closeCodes.refused, why);
  }

  #finish(clean: boolean, why: string, cause?: Cause): void {
    this.state = "closed";
    this.#early = null;
    for (let lane = 1; lane < laneCount; lane++) this.#noteBacklog(lane, false);
    this.#owner.closed(this, clean, why, cause);
  }
}
