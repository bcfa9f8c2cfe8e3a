import type { DropReason } from "../../core/trace/trace-event.ts";

export const noDrops: Readonly<Record<DropReason, number>> = {
  loss: 0,
  partition: 0,
  cut: 0,
  dead: 0,
  corrupt: 0,
  overflow: 0,
  filter: 0,
};

/** Counts what went over the simulated network, by plane (class of messages; see `network/packet.ts`). */
export class Traffic {
  readonly messages = [0, 0, 0];
  readonly bytes = [0, 0, 0];
  readonly dropped = { ...noDrops };
  /** Messages that carry versions or rows, as opposed to control messages. */
  dataMessages = 0;
  /** How often a node's data state changed. */
  stateChanges = 0;

  count(plane: number, kind: string, bytes: number): void {
    this.messages[plane] = (this.messages[plane] as number) + 1;
    this.bytes[plane] = (this.bytes[plane] as number) + bytes;
    if (kind === "push" || kind === "syncChunks" || kind === "sealedChunks" || kind === "rowStates")
      this.dataMessages++;
  }

  get planes(): Record<"swim" | "gossip" | "sync", { messages: number; bytes: number }> {
    const plane = (p: number) => ({
      messages: this.messages[p] as number,
      bytes: this.bytes[p] as number,
    });
    return { swim: plane(0), gossip: plane(1), sync: plane(2) };
  }

  get totalMessages(): number {
    return (
      (this.messages[0] as number) + (this.messages[1] as number) + (this.messages[2] as number)
    );
  }

  get totalBytes(): number {
    return (this.bytes[0] as number) + (this.bytes[1] as number) + (this.bytes[2] as number);
  }
}
