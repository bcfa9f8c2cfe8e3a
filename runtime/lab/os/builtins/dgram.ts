/** `node:dgram`, for DNS. Datagrams travel only within a machine: simulated nodes reach each other over TCP. */
import { EventEmitter } from "node:events";
import type { AddressInfo } from "node:net";
import { localDelayUs } from "../kernel/connection.ts";
import { systemError } from "../kernel/errors.ts";
import type { Machine } from "../kernel/machine.ts";
import { running } from "../kernel/thread.ts";
import { nextTick } from "../kernel/turns.ts";

export class UdpSocket extends EventEmitter {
  readonly #thread = running();
  readonly #forget = this.#thread.hold(() => this.close());
  readonly #machine: Machine;
  #host = "0.0.0.0";
  #port = 0;

  constructor(machine: Machine = running().machine) {
    super();
    this.#machine = machine;
  }

  bind(wanted = 0, host = "0.0.0.0", listening?: () => void): this {
    if (listening !== undefined) this.once("listening", listening);
    const { udpPorts } = this.#machine;
    if (udpPorts.has(wanted)) {
      nextTick(() => this.emit("error", systemError("EADDRINUSE", "bind", `${host}:${wanted}`)));
      return this;
    }
    [this.#host, this.#port] = [host, wanted || this.#machine.freePort()];
    udpPorts.set(this.#port, (message, port) => {
      const from = { address: "127.0.0.1", family: "IPv4", port, size: message.length };
      this.#thread.post(() => this.emit("message", message, from), localDelayUs(this.#machine));
    });
    nextTick(() => this.emit("listening"));
    return this;
  }

  /** Only chooses the address from which the machine would send. */
  connect(): void {
    this.#host = this.#machine.ip;
    nextTick(() => this.emit("connect"));
  }

  address(): AddressInfo {
    return { address: this.#host, family: "IPv4", port: this.#port };
  }

  send(message: Uint8Array, port: number, host: string, sent?: () => void): void {
    if (this.#port === 0) this.bind();
    const [machine, bytes, fromPort] = [this.#machine, Buffer.from(message), this.#port];
    if (machine.resolve(host) === machine)
      this.#thread.output(() => machine.udpPorts.get(port)?.(bytes, fromPort));
    if (sent !== undefined) nextTick(sent);
  }

  getSendQueueCount(): number {
    return 0;
  }

  close(closed?: () => void): void {
    this.#forget();
    this.#machine.udpPorts.delete(this.#port);
    this.#port = 0;
    if (closed !== undefined) nextTick(closed);
  }
}

export const dgram: object = {
  createSocket(_options: unknown, receive?: () => void): UdpSocket {
    const socket = new UdpSocket();
    return receive === undefined ? socket : socket.on("message", receive);
  },
};
