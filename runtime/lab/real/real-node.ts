/** Runs one node of a user's protocol (a `NodeMachine`) with a real network, disk and clock, and records its inputs for replay. */
import { randomInt } from "node:crypto";
import { Kernel } from "../../../sim/kernel/kernel.ts";
import { unreachableAfterUs } from "../../../sim/network/network.ts";
import type { ClusterPort } from "../../../sim/protocol/port.ts";
import type { ProtocolRun } from "../../../sim/protocol/process.ts";
import { describeError } from "../../../sim/protocol/user-code.ts";
import { machineMs } from "../../base/process/clock.ts";
import { Alarm } from "./alarm.ts";
import { FileDisk } from "./file-disk.ts";
import { type Input, NodeMachine, type Output } from "./node-machine.ts";
import { type NetworkOptions, PeerNetwork } from "./peer-network.ts";
import { processUs, RealReadings } from "./real-readings.ts";
import { RecordingFile } from "./recording-file.ts";
import { type RecordOptions, recordingFormat, reportsKey } from "./recording.ts";
import type { Listener, Order, PeerCuts } from "./reports.ts";
import { summaryOf } from "./step-summary.ts";

export interface RealNodeOptions extends NetworkOptions {
  readonly scenario: ClusterPort["scenario"];
  readonly file: string;
  readonly record: RecordOptions | null;
}

export class RealNode {
  readonly #options: RealNodeOptions;
  readonly #listener: Listener;
  readonly #disk: FileDisk;
  readonly #machine: NodeMachine;
  readonly #recording: RecordingFile | null;
  /** Orders the node's work. Its time is `processUs()`. */
  readonly #kernel = new Kernel();
  readonly #alarm = new Alarm(
    () => this.#work(),
    (error) => this.#fail(describeError(error)),
  );
  readonly #boot = randomInt(2 ** 47);
  /** The peers for which `unreachable` is about to be called. */
  readonly #lost = new Set<number>();
  /** Messages that have arrived before the start; null after it. */
  #early: Input[] | null = [];
  #network: PeerNetwork | null = null;
  /** The injected link failures that apply from the next step on. */
  #newCuts: PeerCuts | undefined;
  #steps = 0;
  #isBroken = false;

  /** @throws if the disk or the recording cannot be used */
  constructor(make: ProtocolRun["make"], options: RealNodeOptions, listener: Listener) {
    const { n, peers, file, record } = options;
    this.#options = options;
    this.#listener = listener;
    this.#disk = new FileDisk(file, `node ${n} of ${peers.length}`);
    this.#machine = new NodeMachine(make, { ...options, boot: this.#boot, disk: this.#disk });
    // The disk's lock also keeps a second process from the recording.
    this.#recording = record && this.#beginRecording(record);
  }

  async listen(): Promise<void> {
    const warned = new Set<string>();
    this.#network = await PeerNetwork.open(this.#options, {
      message: (from, message) => {
        const input = { type: "message", from, message } as const;
        if (this.#early === null) this.#queue(input);
        else this.#early.push(input);
      },
      unreachable: (to) => this.#lose(to),
      warn: (text) => {
        if (warned.has(text) || warned.size > 100) return;
        warned.add(text);
        this.#note(text);
      },
    });
    this.#network.greet();
  }

  order(order: Order): void {
    if (order.type === "cuts") this.#newCuts = order.cuts;
    else if (order.type === "ping")
      this.#after(0, () => this.#listener(machineMs(), [{ type: "pong" }]));
    else if (order.type === "request") this.#queue(order);
    else {
      for (const input of [order, ...(this.#early ?? [])]) this.#queue(input);
      this.#early = null;
    }
  }

  async close(): Promise<void> {
    this.#alarm.stop();
    await this.#network?.close();
    this.#recording?.close();
    this.#disk.close();
  }

  #beginRecording(record: RecordOptions): RecordingFile {
    const { n, peers } = this.#options;
    const file = new RecordingFile(record, `n${n}`, (text) => this.#note(text));
    const contents = this.#disk.contents(file.freeBytes);
    if (contents === null) file.stop();
    file.write({
      k: "process",
      format: recordingFormat,
      setup: record.setup,
      peers,
      n,
      boot: this.#boot,
      originUs: Math.round(performance.timeOrigin * 1000),
      disk: this.#disk.isNew ? null : contents,
    });
    return file;
  }

  #queue(input: Input): void {
    this.#after(0, () => this.#step(input));
  }

  #after(us: number, work: () => void): void {
    this.#kernel.callAt(processUs() + us, work);
    this.#alarm.ring();
  }

  #work(): number {
    const untilUs = processUs();
    while (!this.#isBroken && this.#kernel.take(untilUs)) (this.#kernel.ref as () => void)();
    return this.#isBroken ? Infinity : this.#kernel.nextUs / 1000 - performance.now();
  }

  #step(input: Input): void {
    if (input.type === "timer" && !this.#machine.hasTimer(input.token)) return;
    const recording = this.#recording;
    const index = this.#steps++;
    const atUs = processUs();
    const cuts = this.#newCuts;
    this.#newCuts = undefined;
    if (cuts !== undefined) this.#machine.cuts = cuts;
    recording?.write({ k: "input", atUs, waitedUs: atUs - this.#kernel.nowUs, input, cuts });
    if (input.type === "message") {
      const received = { ...input, type: "received", to: this.#options.n } as const;
      this.#listener(machineMs(), [received], reportsKey(this.#boot, index, "before"));
    }
    const readings = new RealReadings();
    const output = this.#machine.step(input, readings);
    const endUs = processUs();
    if (readings.hasOverflowed)
      recording?.stop("one handler has read over a million times or random numbers");
    if (recording?.isOpen === true) {
      const { tape } = readings;
      recording.write({ k: "output", tookUs: endUs - atUs, tape, ...summaryOf(output) });
    }
    // Before the messages leave, so that a cause is reported before its effects.
    if (output.reports.length > 0)
      this.#listener(machineMs(), output.reports, reportsKey(this.#boot, index, "after"));
    this.#carryOut(output, endUs);
  }

  #carryOut({ timers, reports }: Output, endUs: number): void {
    for (const { token, delayMs } of timers) {
      const fire = (): void => this.#step({ type: "timer", token });
      this.#kernel.callAt(endUs + delayMs * 1000, fire);
    }
    for (const report of reports) {
      if (report.type === "failed") this.#isBroken = true;
      if (report.type !== "sent") continue;
      if (!report.cut) this.#network?.send(report.to, report.message);
      else if (report.message.reliable) this.#lose(report.to);
    }
  }

  /**
   * Reports a peer as unreachable after the same delay as in the simulator. A protocol that sends again at once would otherwise
   * spin.
   */
  #lose(to: number): void {
    if (this.#lost.has(to)) return;
    this.#lost.add(to);
    this.#after(unreachableAfterUs, () => {
      this.#lost.delete(to);
      if (this.#steps > 0) this.#step({ type: "unreachable", to });
    });
  }

  #note(text: string): void {
    this.#listener(machineMs(), [{ type: "note", text }]);
  }

  #fail(text: string): void {
    this.#isBroken = true;
    this.#listener(machineMs(), [{ type: "failed", text }]);
  }
}
