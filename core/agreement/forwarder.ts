/**
 * Forwards a node's requests for locks and agreed keys to the voters' leader. A write is sent again only if it certainly did not
 * run, and only to a leader that was just heard from, so that most failures are known to have had no effect.
 */
import type { Address } from "../base/ids.ts";
import {
  type Command,
  failure,
  isBlocking,
  isForNode,
  isRepeatable,
  Places,
  type Result,
} from "./commands.ts";
import type { Context } from "./messages.ts";
import type { Group } from "./state.ts";

interface Request {
  readonly id: number;
  readonly command: Command;
  deadlineMs: number;
  sent: { readonly id: number; readonly to: Address; readonly atMs: number } | null;
}

export class Forwarder {
  readonly #context: Context;
  readonly #places = new Places();
  /** By the host's id. */
  readonly #requests = new Map<number, Request>();
  readonly #unsent = new Set<Request>();
  /** By the id of the message. */
  readonly #sent = new Map<number, Request>();
  #lastId: number;
  #leader = { address: "" as Address, group: 0, term: 0, heardAtMs: -Infinity };
  #askedAtMs = -Infinity;
  /** For `#deadlineOf`: the earliest deadline and the latest end of the requests left unanswered since the leader's last answer. */
  #silence: { readonly dueMs: number; readonly atMs: number } | null = null;

  constructor(context: Context) {
    this.#context = context;
    // A reply to an earlier process of this node must not pass for a reply to this one.
    this.#lastId = context.rng.uint32() * 2 ** 20 + context.rng.below(2 ** 20);
  }

  get hasHeardLeader(): boolean {
    return this.#leader.address !== "";
  }

  get waiting(): number {
    return this.#requests.size;
  }

  request(id: number, command: Command, to: Address): void {
    const result = this.#places.take(command);
    if (result !== null) return void this.#context.out.push({ type: "answer", id, result });
    const request = { id, command, deadlineMs: this.#deadlineOf(command), sent: null };
    this.#requests.set(id, request);
    if (isForNode(command)) this.#send(request, to);
    else this.#unsent.add(request);
  }

  cancel(id: number): void {
    const request = this.#requests.get(id);
    if (request === undefined) return;
    this.#noteUnanswered(request);
    this.#remove(request);
  }

  /** Notes that a leader was heard at `address`. If its term is new, repeatable requests are sent again. */
  heard(address: Address, group: number, term: number): void {
    const order = group - this.#leader.group || term - this.#leader.term;
    if (order < 0) return;
    const { nowMs, config } = this.#context;
    this.#leader = { address, group, term, heardAtMs: nowMs };
    if (order === 0) return;
    for (const request of this.#sent.values()) {
      if (isForNode(request.command)) continue;
      if (isRepeatable(request.command)) this.#repeat(request);
      // If the former leader lives, its reply is on the way.
      else request.deadlineMs = Math.min(request.deadlineMs, nowMs + config.heartbeatMs);
    }
  }

  replied(from: Address, id: number, result: Result): void {
    // An answer that comes too late counts too, or the reads of a slow leader would fail forever.
    if (result.is !== "failure" && result.is !== "status") this.#silence = null;
    const request = this.#sent.get(id);
    if (request?.sent?.to !== from) return;
    const { nowMs, config } = this.#context;
    const isRefused = result.is === "failure" && result.code === "notLeader";
    if (from === this.#leader.address && !isForNode(request.command))
      this.#leader.heardAtMs = isRefused ? -Infinity : nowMs;
    if (result.is !== "unchanged" && !isRefused) return this.#answer(request, result);
    // The new deadline counts from when the request was sent, because the reply may have been delayed.
    if (!isRefused) request.deadlineMs = request.sent.atMs + config.confirmMs + config.requestMs;
    this.#repeat(request);
  }

  tick(group: Group | null): void {
    const { nowMs, config } = this.#context;
    for (const request of this.#requests.values()) {
      const { command, sent, deadlineMs } = request;
      if (nowMs >= deadlineMs) {
        this.#noteUnanswered(request);
        this.#answer(request, timeout(request));
      } else if (sent !== null && command.op === "inspect") {
        // Without this, one lost message would have a running node reported as silent.
        if (nowMs - sent.atMs > config.requestMs / 2) this.#resend(request, sent);
      } else if (sent !== null && group !== null && !isForNode(command)) {
        const lateMs = nowMs - sent.atMs - (isBlocking(command) ? config.confirmMs : 0);
        if (lateMs > 2 * config.heartbeatMs) this.#seekLeader(group);
        // A connection that breaks loses its messages.
        if (lateMs > config.requestMs / 2 && isRepeatable(command)) this.#repeat(request);
      }
    }
  }

  /** Sends what waits, if the leader is known. */
  flush(group: Group): void {
    if (this.#unsent.size === 0) return;
    if (!this.#knowsLeader(group)) return this.#seekLeader(group);
    for (const request of this.#unsent) this.#send(request, this.#leader.address);
    this.#unsent.clear();
  }

  /**
   * A read of keys inherits the deadline of the unanswered requests before it. A lock holder that is cut off reads several times
   * before it stops, and its session could end first if each read took the full time (AG13).
   */
  #deadlineOf(command: Command): number {
    const { nowMs, config } = this.#context;
    const fullMs = nowMs + config.requestMs;
    if ((command.op !== "get" && command.op !== "list") || isBlocking(command)) return fullMs;
    return Math.min(fullMs, Math.max(this.#answerDueMs, nowMs + config.requestMs / 3));
  }

  /** Requests that went unanswered long ago are ignored, because a node without requests does not listen for the leader. */
  get #answerDueMs(): number {
    const { nowMs, config } = this.#context;
    const silence = this.#silence;
    return silence !== null && nowMs - silence.atMs < config.requestMs ? silence.dueMs : Infinity;
  }

  #noteUnanswered({ command, deadlineMs }: Request): void {
    if (isForNode(command)) return;
    this.#silence = { dueMs: Math.min(this.#answerDueMs, deadlineMs), atMs: this.#context.nowMs };
  }

  #knowsLeader(group: Group): boolean {
    const { nowMs, config } = this.#context;
    return this.#leader.group >= group.id && nowMs - this.#leader.heardAtMs < config.electionMs / 2;
  }

  #seekLeader(group: Group): void {
    const { nowMs, config } = this.#context;
    if (nowMs - this.#askedAtMs < config.heartbeatMs || this.#knowsLeader(group)) return;
    this.#askedAtMs = nowMs;
    for (const to of new Set([...group.voters, ...group.wanted].map(this.#context.addressOf)))
      this.#context.send(to, { kind: "who" });
  }

  #send(request: Request, to: Address): void {
    const id = ++this.#lastId;
    request.sent = { id, to, atMs: this.#context.nowMs };
    this.#sent.set(id, request);
    this.#context.send(to, { kind: "request", id, command: request.command });
  }

  /** The message keeps its id, so a slow answer to the first one still counts. */
  #resend(request: Request, { id, to }: NonNullable<Request["sent"]>): void {
    request.sent = { id, to, atMs: this.#context.nowMs };
    this.#context.send(to, { kind: "request", id, command: request.command });
  }

  #repeat(request: Request): void {
    if (request.sent !== null) this.#sent.delete(request.sent.id);
    request.sent = null;
    this.#unsent.add(request);
  }

  #answer(request: Request, result: Result): void {
    this.#remove(request);
    this.#context.out.push({ type: "answer", id: request.id, result });
  }

  #remove(request: Request): void {
    this.#requests.delete(request.id);
    this.#unsent.delete(request);
    if (request.sent !== null) this.#sent.delete(request.sent.id);
    this.#places.free(request.command);
  }
}

function timeout({ command, sent }: Request): Result {
  if (sent === null)
    return failure("unavailable", "no leader: this node does not reach a majority of the voters");
  return failure(isRepeatable(command) ? "unavailable" : "unknown", `${sent.to} did not answer`);
}
