/**
 * Checks that after convergence traffic falls to its idle level and stays there: no data moves, no state changes, and
 * membership and digest traffic stay below a bound that depends on neither cluster size nor history.
 */
import type { Traffic } from "../network/traffic.ts";

/** A reading of the traffic counters. */
export interface TrafficMark {
  readonly atUs: number;
  readonly messages: readonly number[];
  readonly bytes: readonly number[];
  readonly dataMessages: number;
  readonly stateChanges: number;
}

export function markTraffic(atUs: number, traffic: Traffic): TrafficMark {
  return {
    atUs,
    messages: [...traffic.messages],
    bytes: [...traffic.bytes],
    dataMessages: traffic.dataMessages,
    stateChanges: traffic.stateChanges,
  };
}

/** The traffic allowed while idle, per node and second. */
export interface IdleLevel {
  readonly swimBytes: number;
  readonly swimMessages: number;
  readonly dataBytes: number;
}

/**
 * Membership: one ping and one ack per period take about 80 bytes a second; lost packets, rumors of recent events and
 * anti-entropy digests may multiply that. In messages it is two per period, rarely five, whereas a rumor that never
 * dies would be sent fifteen times a second. Data: digests only.
 */
export const idleLevels: Readonly<Record<"lan" | "wan" | "fast", IdleLevel>> = {
  lan: { swimBytes: 600, swimMessages: 10, dataBytes: 600 },
  wan: { swimBytes: 600, swimMessages: 10, dataBytes: 600 },
  fast: { swimBytes: 1500, swimMessages: 25, dataBytes: 600 },
};

/** Describes how the traffic between two readings was not idle; null if it was. */
export function whyNotIdle(
  before: TrafficMark,
  after: TrafficMark,
  liveNodes: number,
  level: IdleLevel,
): string | null {
  const seconds = (after.atUs - before.atUs) / 1e6;
  const dataMessages = after.dataMessages - before.dataMessages;
  if (dataMessages > 0) return `${dataMessages} messages carried data`;
  const changes = after.stateChanges - before.stateChanges;
  if (changes > 0) return `${changes} changes of state`;
  const rate = (values: readonly number[], old: readonly number[], planes: number[]): number =>
    planes.reduce((sum, p) => sum + (values[p] as number) - (old[p] as number), 0) /
    seconds /
    Math.max(1, liveNodes);
  const swim = rate(after.bytes, before.bytes, [0]);
  if (swim > level.swimBytes) {
    return `membership takes ${Math.round(swim)} bytes/s per node; the limit for an idle node is ${level.swimBytes}`;
  }
  const messages = rate(after.messages, before.messages, [0]);
  if (messages > level.swimMessages) {
    return `membership sends ${Math.round(messages)} messages/s per node; the limit for an idle node is ${level.swimMessages}`;
  }
  const data = rate(after.bytes, before.bytes, [1, 2]);
  if (data > level.dataBytes) {
    return `broadcast and sync take ${Math.round(data)} bytes/s per node; the limit for an idle node is ${level.dataBytes}`;
  }
  return null;
}

/**
 * The level for custom settings or a custom dissemination, whose idle traffic is not known: only data traffic must
 * stop.
 */
export const anyLevel: IdleLevel = {
  swimBytes: Infinity,
  swimMessages: Infinity,
  dataBytes: Infinity,
};
