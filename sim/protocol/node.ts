/** A simulated node that runs a module's protocol instead of Patina's. It has a key-value disk, and neither replica nor store. */
import { assert } from "../../core/base/assert.ts";
import type { Address } from "../../core/base/ids.ts";
import type { Rng } from "../../core/base/rng.ts";
import { checkpointUs, timerUs } from "../host/costs.ts";
import { type NodeParts, SimNode } from "../host/node.ts";
import type { DiskFate, Fault } from "../scenario/scenario.ts";
import type { SimWorld } from "../world/world.ts";
import { KeyValueDisk } from "./disk.ts";
import { checkOwnFault } from "./fit.ts";
import { Outbox } from "./outbox.ts";
import { type OwnRequest, Process, type ProtocolRun } from "./process.ts";

export type SimulatedRun = ProtocolRun & { readonly world: SimWorld };

export type MakeOwnNode = (run: SimulatedRun, parts: NodeParts) => OwnNode;

export class OwnNode extends SimNode {
  readonly ownDisk = new KeyValueDisk();
  outbox = new Outbox(this);
  readonly #run: SimulatedRun;
  readonly #rng: Rng;
  readonly #syncRng: Rng;
  /** Set if a sync has completed while the process was paused. */
  #isSyncDone = false;
  #process: Process | null = null;

  constructor(run: SimulatedRun, parts: NodeParts) {
    super(...parts);
    const [, , , , , , , rng] = parts;
    this.#run = run;
    this.#rng = rng;
    this.#syncRng = rng.fork("sync");
  }

  /** False until its first handler has run, because properties would find no state before that. */
  override get live(): boolean {
    return super.live && this.#process?.started === true;
  }

  /** The state that the protocol exposes; undefined while the node is down. */
  get state(): unknown {
    return this.#process?.state;
  }

  /** @throws ScenarioError for a fault that such a node cannot have */
  checkFault(fault: Fault, path: string): void {
    checkOwnFault(fault, path);
  }

  override boots(): void {
    this.countBoot();
    this.#process = new Process(this.#run, this, this.#rng.fork(`protocol/${this.boot}`));
    this.launch(this.#process);
  }

  override begin(seeds: readonly Address[]): void {
    this.handle({ type: "start", seeds }, timerUs);
  }

  override crash(fate: DiskFate): void {
    this.#end("crashed");
    this.ownDisk.crash(fate, this.#rng.fork(`disk/${this.boot}`));
  }

  override stop(): void {
    this.#end("left");
    this.ownDisk.crash("kept", this.#rng);
  }

  override resume(): void {
    super.resume();
    if (this.#isSyncDone) this.#endSync();
  }

  sync(isLate: boolean): void {
    const { world } = this.#run;
    const syncMs = (isLate ? world.scenario.lateSyncMs : undefined) ?? world.scenario.syncMs;
    const { outbox } = this;
    const complete = (): void => {
      this.ownDisk.sync();
      world.stepped?.({ n: this.n, on: "sync", name: "" });
    };
    if (syncMs === undefined) {
      complete();
      this.loop.spend(checkpointUs);
      return;
    }
    outbox.hold(complete);
    this.loop.isHeld = true;
    world.after(2000 * syncMs * this.#syncRng.unit() * this.slowFactor, () => {
      if (outbox === this.outbox) this.#endSync();
    });
  }

  #endSync(): void {
    this.#isSyncDone = this.runState === "paused";
    if (this.#isSyncDone) return;
    this.act((_now, out) =>
      this.#run.code.attempt(`protocol on ${this.name}`, () => this.outbox.release(out)),
    );
    this.loop.isHeld = this.isDoomed || this.outbox.isWaiting;
    this.loop.drain();
  }

  /** Queues a client's request. Returns false if the node is down or the queue is full. */
  request(request: OwnRequest): boolean {
    const run = (): void =>
      this.act((_now, out) => {
        assert(this.#process !== null, "a request is dropped when the process ends");
        this.#process.request(request, out);
      });
    return this.submit({ type: "read", run });
  }

  #end(runState: "crashed" | "left"): void {
    this.runState = runState;
    this.leaving = false;
    this.#process = null;
    this.outbox = new Outbox(this);
    this.#isSyncDone = false;
    this.halt();
  }
}
