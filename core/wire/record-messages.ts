/** The message by which nodes tell each other which members are absent, and which are gone for good (`core/members`). */
import type { Address, NodeId } from "../base/ids.ts";
import type { RetiredMember } from "../node/event.ts";
import { type KnownMember, readKnownMember, writeKnownMember } from "./known-members.ts";
import { maxAddressBytes, maxNameBytes } from "./limits.ts";
import type { Reader } from "./reader.ts";
import { WireError } from "./wire-error.ts";
import type { Writer } from "./writer.ts";

export interface HandedAbsence extends KnownMember {
  readonly era: number;
  /** Set if the sender has had no news of the member since its own start. */
  readonly isUnmet?: boolean;
}

export interface RecordMessage {
  readonly type: "retired";
  /** The members that are gone for good. Such a record is called an end. */
  readonly members: readonly RetiredMember[];
  /** A `round` carries new records and one digest. A receiver that differs may `ask` with more digests, and gets an `answer`. */
  readonly step: (typeof steps)[number];
  /** Digests of the sender's ends, one for each group (hash bucket). Their number is 0 or a power of two. */
  readonly digests?: readonly number[];
  /** With `round`: the sender has records of absent members to share. With `ask`: it needs no such records. */
  readonly hasAbsent?: boolean;
  readonly absent?: readonly HandedAbsence[];
}

export const maxRecordsPerMessage = 256;
export const maxEndGroups = 256;

const steps = ["round", "ask", "answer"] as const;
const flags = { hasName: 1, hasNodeId: 2 };

export function writeRecordMessage(w: Writer, message: RecordMessage): void {
  const { members, step, digests = [], hasAbsent = false, absent = [] } = message;
  w.list(members, ({ address, epoch, incarnation, atMs }) => {
    w.string(address);
    for (const number of [epoch, incarnation, atMs]) w.varint(number);
  });
  w.u8(steps.indexOf(step));
  w.u8(Number(hasAbsent));
  for (const { name, nodeId } of members) {
    w.u8((name === undefined ? 0 : flags.hasName) | (nodeId === undefined ? 0 : flags.hasNodeId));
    if (name !== undefined) w.string(name);
    if (nodeId !== undefined) w.id(nodeId);
  }
  w.list(digests, (digest) => w.u32(digest));
  w.list(absent, (one) => {
    writeKnownMember(w, one);
    w.varint(one.era);
    w.u8(Number(one.isUnmet === true));
  });
}

export function readRecordMessage(r: Reader): RecordMessage {
  const bare = r.list(4, maxRecordsPerMessage, () => ({
    address: r.string(maxAddressBytes) as Address,
    epoch: r.varint(),
    incarnation: r.varint(),
    atMs: r.varint(),
  }));
  const step = steps[r.u8()];
  if (step === undefined) throw new WireError("unknown step of a message about records");
  const hasAbsent = r.u8() !== 0;
  const members = bare.map((one) => {
    const bits = r.u8();
    return {
      ...one,
      ...((bits & flags.hasName) !== 0 && { name: r.string(maxNameBytes) }),
      ...((bits & flags.hasNodeId) !== 0 && { nodeId: r.id() as NodeId }),
    };
  });
  const digests = r.list(4, maxEndGroups, () => r.u32());
  if ((digests.length & (digests.length - 1)) !== 0)
    throw new WireError("the number of digests is no power of two");
  const absent = r.list(6, maxRecordsPerMessage, () => ({
    ...readKnownMember(r),
    era: r.varint(),
    isUnmet: r.u8() !== 0,
  }));
  return { type: "retired", members, step, hasAbsent, digests, absent };
}
