import { getOrAdd } from "../../../core/base/get-or-add.ts";
import type { DropReason } from "../../../core/trace/trace-event.ts";
import type { Packet } from "../../network/packet.ts";

/** Counts the messages sent in a SWIM lab, by kind. Bytes are payload only, without the headers of UDP, IP or QUIC. */
export class TrafficCount {
  messages = 0;
  bytes = 0;
  drops = 0;
  readonly byKind = new Map<string, { messages: number; bytes: number }>();

  sent(packet: Packet): void {
    this.messages++;
    this.bytes += packet.bytes.length;
    const row = getOrAdd(this.byKind, packet.kind, () => ({ messages: 0, bytes: 0 }));
    row.messages++;
    row.bytes += packet.bytes.length;
  }

  dropped(_packet: Packet, _why: DropReason): void {
    this.drops++;
  }

  reset(): void {
    this.messages = 0;
    this.bytes = 0;
    this.drops = 0;
    this.byKind.clear();
  }
}
