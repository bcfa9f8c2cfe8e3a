/** Compares this machine's clock with the peers' (`core/clock/peer-clocks.ts`), and reports when it is far off or right again. */
import type { Address } from "../../../../../core/base/ids.ts";
import { type ClockOffset, PeerClocks } from "../../../../../core/clock/peer-clocks.ts";
import { decodeClockMessage, encodeClockMessage } from "../../../../../core/wire/clock-messages.ts";
import { clockOffRemedy, clockOffText } from "../../../observe/clock-text.ts";
import type { NodeParts } from "../net-requests.ts";
import { readClocks } from "../../../../base/process/clock.ts";

export class ClockHost {
  readonly #reports: NodeParts["reports"];
  readonly #machine: PeerClocks;
  #reported: ClockOffset | null = null;
  readonly #waiting: (() => void)[] = [];

  constructor(parts: NodeParts, reachesMajority: () => boolean) {
    this.#reports = parts.reports;
    this.#machine = new PeerClocks({
      peers: () => parts.host?.replica.membership.aliveAddresses() ?? [],
      reachesMajority,
      send: (to, message) => parts.transport?.send(to, "host", true, encodeClockMessage(message)),
    });
  }

  get isOff(): boolean {
    return this.#machine.offset !== null;
  }

  get isDeciding(): boolean {
    return this.#machine.isDeciding;
  }

  /** Looks for a jump now. Resolves once the peers' verdict on the clock is reported, or there can be none. */
  decided(): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
      this.tick();
    });
  }

  tick(): void {
    this.#machine.tick(readClocks());
    this.#report();
  }

  membersChanged(): void {
    this.#machine.membersChanged(readClocks());
  }

  /** @returns whether the message was about clocks. @throws WireError */
  heard(from: Address, bytes: Uint8Array): boolean {
    const message = decodeClockMessage(bytes);
    if (message === null) return false;
    this.#machine.heard(readClocks(), from, message);
    this.#report();
    return true;
  }

  #report(): void {
    this.#reportOffset();
    if (!this.isDeciding) for (const resolve of this.#waiting.splice(0)) resolve();
  }

  #reportOffset(): void {
    const [before, { offset }] = [this.#reported, this.#machine];
    if (offset === before) return;
    this.#reported = offset;
    const offSeconds = offset && Math.round(offset.ms / 1000);
    this.#reports.send({ type: "clock", offSeconds, isOutvoted: offset?.isOutvoted === true });
    if (offSeconds === null)
      this.#reports.log("info", "this machine's clock no longer differs from most of its peers'");
    else if (before === null)
      this.#reports.log("warn", `${clockOffText(offSeconds)}: ${clockOffRemedy}`);
  }
}
