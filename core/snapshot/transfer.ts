/**
 * The snapshot transfer protocol. The receiver asks for the bytes from an offset, and gets a window of parts. An id
 * that the sender does not know starts a new snapshot from the beginning. Asking for the end offset means that the
 * receiver is done. A host carries out the effects of one call in order, each after the one before has finished.
 */
import type { Address } from "../base/ids.ts";
import type { HostMessage } from "../wire/host-messages.ts";

export type SnapshotPart = Extract<HostMessage, { kind: "snapshotPart" }>;
export type TransferMessage = SnapshotPart | Extract<HostMessage, { kind: "askSnapshot" }>;

export type TransferEffect =
  | { readonly type: "send"; readonly to: Address; readonly message: TransferMessage }
  | {
      readonly type: "log";
      readonly level: "info" | "warn" | "error";
      readonly message: string;
      readonly fields: object;
    };

/**
 * With id 0, this offset asks for a snapshot that is only compared with another (CT11). Even a node that has to be rebuilt
 * sends one, which shows that nobody should wait for it.
 */
export const toCompare = 1;

const nothing = new Uint8Array(0);

/** The answers without an id: the sender has no snapshot, or is still creating it. */
export const noSnapshot: SnapshotPart = {
  kind: "snapshotPart",
  id: 0,
  total: 0,
  from: 0,
  bytes: nothing,
  digest: nothing,
};
export const snapshotComing: SnapshotPart = { ...noSnapshot, total: 1 };
