/**
 * Records the calls on one connection from a simulated program to a node, and lets faults strike them. It sits at the program's
 * end, so the history has what the program could see. A segment that completes a request or an answer waits here until the
 * simulator's main loop (the "world") has passed or dropped it, which takes no virtual time unless a fault delays it.
 */
import type { CallFaults, CallMoment } from "../../../../sim/faults/call-faults.ts";
import type { Answer, Call } from "../../../../sim/module/api.ts";
import { type CallLog, momentOf } from "../../../../sim/module/call-log.ts";
import type { Endpoint, Interceptor, Segment } from "../../os/kernel/connection.ts";
import type { Bridge } from "../nodes/bridge.ts";
import type { HostedNode } from "../nodes/hosted-node.ts";
import { type Asked, connecting, type Conversation, type Heard } from "./conversation.ts";
import type { HeldLocks } from "./held-locks.ts";

export interface ConnectionParts {
  readonly bridge: Bridge;
  readonly log: CallLog;
  readonly faults: CallFaults;
  readonly endpoint: Endpoint;
  readonly node: HostedNode;
  readonly via: NonNullable<Call["via"]>;
  readonly conversation: Conversation;
  readonly locks: HeldLocks;
  readonly client: string;
  readonly program: NonNullable<CallMoment["program"]>;
  readonly isOfModule: boolean;
}

/** Work in the world that a segment waits for. It calls `next` when the segment may go on. */
type Step = (next: () => void) => void;

/** Keeps the segments of one direction in order. */
class Direction {
  readonly #bridge: Bridge;
  readonly #steps: Step[] = [];

  constructor(bridge: Bridge) {
    this.#bridge = bridge;
  }

  add(steps: readonly Step[], forward: () => void): void {
    const { scheduler } = this.#bridge.simulation;
    const go = (): void => scheduler.at(scheduler.nowUs, forward);
    const isIdle = this.#steps.length === 0;
    if (isIdle && steps.length === 0) return go();
    this.#steps.push(...steps, (next) => {
      go();
      next();
    });
    if (isIdle) this.#bridge.inWorld(() => this.#run());
  }

  #run(): void {
    this.#steps[0]?.(() => {
      this.#steps.shift();
      // In an event of its own, since a long queue would overflow the stack.
      if (this.#steps.length > 0) this.#bridge.inWorld(() => this.#run());
    });
  }
}

interface Open {
  readonly call: Call;
  /** Whether it has committed; undefined while the node may be working on it. */
  committed: boolean | undefined;
}

export class ObservedConnection implements Interceptor {
  readonly #parts: ConnectionParts;
  readonly #out: Direction;
  readonly #in: Direction;
  /** The calls that wait for an answer, and those whose stream goes on. */
  readonly #open = new Map<Asked, Open>();
  #isUnderstood = true;
  #isConnected = false;
  #hasCalls = false;
  #isBroken = false;

  constructor(parts: ConnectionParts) {
    this.#parts = parts;
    this.#out = new Direction(parts.bridge);
    this.#in = new Direction(parts.bridge);
  }

  sent(segment: Segment, forward: () => void): void {
    if (this.#isBroken) return;
    const { bridge, conversation } = this.#parts;
    const requests =
      segment.type === "data" ? this.#read(() => conversation.sent(segment.bytes)) : [];
    // The program's own doings are recorded at once, even behind a request that is delayed.
    if (requests.length > 0) {
      this.#hasCalls = true;
      bridge.inWorld(() => requests.forEach((asked) => this.#begin(asked)));
    } else if (segment.type === "end" && this.#hasCalls)
      bridge.inWorld(() => this.#endAll("closed", "the program has closed the connection"));
    const steps = requests.map((asked): Step => {
      return (next) => this.#underFaults(asked, "request", next);
    });
    this.#out.add(steps, forward);
  }

  arrived(segment: Segment, forward: () => void): void {
    if (this.#isBroken) return;
    const { conversation, node } = this.#parts;
    const steps: Step[] = [];
    if (segment.type === "connected") this.#isConnected = true;
    else if (segment.type === "data") {
      for (const heard of this.#read(() => conversation.received(segment.bytes)))
        steps.push((next) => this.#hear(heard, next));
    } else if (!this.#isConnected) {
      steps.push((next) => {
        if (!this.#hasCalls) this.#begin(connecting);
        this.#endAll("unreachable", `${node.name} cannot be reached`, false);
        next();
      });
    } else if (this.#hasCalls) {
      steps.push((next) => {
        this.#endAll("unreachable", `the connection to ${node.name} broke`);
        next();
      });
    }
    this.#in.add(steps, forward);
  }

  /** A program may send anything. The node refuses what is not of its protocol, and there is no call to record. */
  #read<T>(read: () => T[]): T[] {
    try {
      return this.#isUnderstood ? read() : [];
    } catch {
      this.#isUnderstood = false;
      return [];
    }
  }

  #begin(asked: Asked): void {
    const { log, node, client, via, program, isOfModule } = this.#parts;
    const { mayCommit: _, context: __, ...request } = asked;
    const call = log.begin(node.n, { client, via, host: program.host, ...request }, isOfModule);
    this.#open.set(asked, { call, committed: false });
  }

  #hear(heard: Heard, next: () => void): void {
    const { log } = this.#parts;
    const { asked } = heard;
    if ("isNew" in heard && heard.isNew === true) this.#begin(asked);
    const open = this.#open.get(asked);
    if (open === undefined) return next();
    if ("end" in heard) {
      this.#open.delete(asked);
      log.streamed(open.call, heard.end);
      return next();
    }
    const pass = (): void => {
      // The program may have hung up during a delay.
      if (!this.#open.has(asked)) return next();
      if ("lines" in heard) log.streamed(open.call, heard.lines);
      else {
        if (heard.opensStream !== true) this.#open.delete(asked);
        this.#end(open, heard.answer);
      }
      next();
    };
    if ("lines" in heard) return this.#underFaults(asked, "change", pass);
    open.committed = heard.answer.ok || (heard.answer.mayHaveRun ? undefined : false);
    if (heard.answer.ok) this.#underFaults(asked, "answer", pass);
    else pass();
  }

  #underFaults(asked: Asked, on: CallMoment["on"], next: () => void): void {
    const { faults, program, node, locks } = this.#parts;
    const open = this.#open.get(asked);
    const pass = (): void => {
      if (open !== undefined && on === "request") open.committed = undefined;
      next();
    };
    if (open === undefined || !faults.isWaiting || !node.up) return pass();
    const moment = momentOf(open.call, on);
    const shape = moment.shape + (asked.context ?? "");
    const ofProgram = { shape, program, holdsLock: locks.isHolding };
    faults.reach({ ...moment, ...ofProgram }, { pass, lose: () => this.#break() });
  }

  /** Whatever waits in either direction is lost. */
  #break(): void {
    const { bridge, endpoint, node } = this.#parts;
    const { scheduler } = bridge.simulation;
    this.#isBroken = true;
    scheduler.at(scheduler.nowUs, () => endpoint.reset());
    this.#endAll("unreachable", `the connection to ${node.name} broke`);
  }

  #endAll(code: string, error: string, hasArrived = true): void {
    for (const [{ mayCommit }, open] of this.#open) {
      const mayHaveRun = mayCommit && hasArrived;
      if (open.call.answer !== null) this.#parts.log.streamed(open.call, error);
      else this.#end(open, { ok: false, status: 0, code, error, mayHaveRun });
    }
    this.#open.clear();
  }

  #end({ call, committed }: Open, answer: Answer): void {
    const { log, node, locks, isOfModule } = this.#parts;
    log.end(call, answer, committed);
    locks.see(call);
    if (!isOfModule) return;
    if (answer.ok && answer.version !== null) node.acknowledge(answer);
    log.answered(node.n);
  }
}
