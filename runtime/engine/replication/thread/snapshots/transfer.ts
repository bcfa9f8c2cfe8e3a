/** Definitions shared by the snapshot sender and receiver. */
import type { Address } from "../../../../../core/base/ids.ts";
import type { TransferEffect } from "../../../../../core/snapshot/transfer.ts";
import type { HostMessage } from "../../../../../core/wire/host-messages.ts";
import { thresholds } from "../../../../base/process/thresholds.ts";

export const partBytes = thresholds.snapshotPartBytes;
/** The bytes sent per request. */
export const windowBytes = thresholds.snapshotWindowBytes;

export interface TransferHost {
  readonly dbPath: string;
  readonly nowMs: () => number;
  readonly send: (to: Address, message: HostMessage) => void;
  readonly log: (level: "info" | "warn" | "error", message: string, fields: object) => void;
}

export function sendEffect(host: TransferHost, effect: TransferEffect): void {
  if (effect.type === "send") host.send(effect.to, effect.message);
  else host.log(effect.level, effect.message, effect.fields);
}
