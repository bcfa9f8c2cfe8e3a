/** `node:dgram` over the simulated network. Simulated Patina nodes use it only for DNS, since they reach each other over TCP. */
import { EventEmitter } from "node:events";
import type { AddressInfo } from "node:net";
import { localDelayUs } from "../kernel/connection.ts";
import { systemError } from "../kernel/errors.ts";
import { isLocal, type Machine } from "../kernel/machine.ts";
import { Handle, running } from "../kernel/thread.ts";
import { nextTick } from "../kernel/turns.ts";
import { isUsers, unknownHost } from "./host-names.ts";

/** Programs may give a port as text. */
type Port = number | string;
type Sent = (error: Error | null, bytes?: number) => void;

/** Carries a datagram to a port, unless it is lost. */
function carry(bytes: Buffer, from: Machine, fromPort: number, to: Machine, port: number): void {
  const { scheduler, system, rng } = from;
  if (to === from) return to.udpPorts.get(port)?.(bytes, fromPort, "127.0.0.1");
  const { cuts, latency, loss } = system.paths;
  scheduler.record(bytes);
  if (cuts.between(from.n, to.n) !== null) return;
  if (rng.unit() >= (1 - loss) * (1 - cuts.loss(from.n, to.n))) return;
  const delayUs = Math.max(latency.sampleUs(from.n, to.n, rng), cuts.delayUs(from.n, to.n, rng));
  scheduler.at(scheduler.nowUs + delayUs, () => to.udpPorts.get(port)?.(bytes, fromPort, from.ip));
}

/** Separates a function's last argument, if that is a callback. */
export function splitCallback<Callback = () => void>(
  args: readonly unknown[],
): [given: unknown[], callback: Callback | undefined] {
  const last = args.findLastIndex((arg) => arg !== undefined);
  const hasCallback = typeof args[last] === "function";
  return hasCallback ? [args.slice(0, last), args[last] as Callback] : [[...args], undefined];
}

export class UdpSocket extends EventEmitter {
  readonly #thread = running();
  readonly #handle = new Handle(this.#thread);
  readonly #discard = this.#thread.hold(() => this.close());
  readonly #machine: Machine;
  #host = "0.0.0.0";
  #port = 0;
  #remote: readonly [port: number, host: string] | null = null;

  constructor(machine: Machine = running().machine) {
    super();
    this.#machine = machine;
  }

  /** Takes a port and an address, or an object with both, and a callback. */
  bind(...args: unknown[]): this {
    const [[first, second], listening] = splitCallback(args);
    const where = typeof first === "object" ? first : { port: first, address: second };
    const { port = 0, address: host = "0.0.0.0" } = where as { port?: Port; address?: string };
    if (listening !== undefined) this.once("listening", listening);
    const { udpPorts } = this.#machine;
    if (udpPorts.has(Number(port))) {
      nextTick(() => this.emit("error", systemError("EADDRINUSE", "bind", `${host}:${port}`)));
      return this;
    }
    [this.#host, this.#port] = [host, Number(port) || this.#machine.freePort()];
    udpPorts.set(this.#port, (message, port, address) => {
      if (isLocal(host) && !isLocal(address)) return;
      const from = { address, family: "IPv4", port, size: message.length };
      const receive = (): unknown => this.#port !== 0 && this.emit("message", message, from);
      this.#thread.post(receive, localDelayUs(this.#machine));
    });
    this.#handle.setActive(true);
    nextTick(() => this.emit("listening"));
    return this;
  }

  connect(...args: unknown[]): void {
    const [[port, host = "127.0.0.1"], connected] = splitCallback(args);
    this.#remote = [Number(port), String(host)];
    this.#host = this.#machine.ip;
    if (connected !== undefined) this.once("connect", connected);
    nextTick(() => this.emit("connect"));
  }

  address(): AddressInfo {
    return { address: this.#host, family: "IPv4", port: this.#port };
  }

  /** After the message come an offset and a length, a port and an address, and a callback. Each part may be missing. */
  send(message: string | Uint8Array | (string | Uint8Array)[], ...args: unknown[]): void {
    const [rest, sent] = splitCallback<Sent>(args);
    const whole = Buffer.concat([message].flat().map((part) => Buffer.from(part)));
    const range = typeof rest[1] === "number" ? (rest.splice(0, 2) as number[]) : [];
    const [offset = 0, length = whole.length] = range;
    const [port, host = "127.0.0.1"] = this.#remote ?? (rest as [Port, string?]);
    if (this.#port === 0) this.bind();
    const [from, to, fromPort] = [this.#machine, this.#machine.resolve(host), this.#port];
    const bytes = whole.subarray(offset, offset + length);
    if (to !== undefined) this.#thread.output(() => carry(bytes, from, fromPort, to, Number(port)));
    const error = to === undefined && isUsers() ? unknownHost(host, "send") : null;
    if (sent !== undefined) nextTick(() => sent(error, bytes.length));
    else if (error !== null) nextTick(() => this.emit("error", error));
  }

  getSendQueueCount(): number {
    return 0;
  }

  ref(): this {
    this.#handle.setRef(true);
    return this;
  }

  unref(): this {
    this.#handle.setRef(false);
    return this;
  }

  close(closed?: () => void): this {
    this.#discard();
    this.#handle.setActive(false);
    this.#machine.udpPorts.delete(this.#port);
    this.#port = 0;
    if (closed !== undefined) this.once("close", closed);
    nextTick(() => this.emit("close"));
    return this;
  }
}

export const dgram: object = {
  createSocket(_options: unknown, receive?: () => void): UdpSocket {
    const socket = new UdpSocket();
    return receive === undefined ? socket : socket.on("message", receive);
  },
};
