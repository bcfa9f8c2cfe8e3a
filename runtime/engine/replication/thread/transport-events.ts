/** Passes what the transport reports to the parts of the network thread that it concerns. */
import type { Channel, Peer, TransportEvents } from "../../transport/transport.ts";
import { plaintextRefusal } from "../../config/plaintext-peers.ts";
import type { MainThread } from "../net-messages.ts";
import type { NetRequests, NodeParts } from "./net-requests.ts";
import { noteBuffers } from "../../../base/process/dead-buffers.ts";
import { Unreached } from "./peers/unreached.ts";
import { explainRefusal } from "./peers/other-cluster.ts";
import type { Admission } from "./peers/admission.ts";
import type { MemberReports } from "./monitoring/member-reports.ts";

const faultMessage =
  "data from the network triggered a bug in Patina, and that connection was closed: please report it";

export interface TransportEventsOptions {
  readonly parts: NodeParts;
  readonly admission: Admission;
  readonly requests: NetRequests;
  readonly members: MemberReports;
  readonly main: MainThread;
}

export function transportEvents(options: TransportEventsOptions): TransportEvents {
  const { parts, admission, requests, members, main } = options;
  const { reports } = parts;
  const unreached = new Unreached((message, fields) => reports.rareLog("warn", message, fields));
  return {
    greeting: (to) => admission.lineage?.greeting(to),
    visited: main.method("visited"),
    metIssuer: (name, address) => void main.call("metIssuer", name, address),
    metMember: (name) => void main.call("metMember", name),
    refusesRelease: ({ address, instance, greeting }) =>
      admission.oldNodes.refusal(performance.now(), address, instance, greeting !== undefined),
    admit: (from, greeting) => {
      const isAdmitted = admission.admit(from, greeting);
      if (!isAdmitted) return false;
      parts.decrees?.met(from);
      parts.lifeCycleHost?.admitted(from);
      return true;
    },
    hears: (peer) => admission.lineage?.hears(peer) === true,
    refuses: (certificate, admittedAs) =>
      parts.revocations?.refuses(certificate) ??
      parts.decrees?.refuses(certificate, admittedAs) ??
      null,
    refusesPlaintext: () => (parts.admitsPeers === false ? plaintextRefusal : null),
    message: (from, channel, bytes) => deliver(options, from, channel, bytes),
    backlog: ({ address: from }, plane, ended) => {
      if (plane === "gossip" || plane === "sync")
        parts.host?.handle({ type: "backlog", from, plane, ended });
    },
    unreachable: (to, channel, why, cause) => {
      if (cause !== "refusedHere") parts.decrees?.refused(why);
      admission.refused(why, to);
      const alone = (parts.host?.replica.membership.size ?? 1) === 1;
      unreached.note(performance.now(), to, why, cause, alone);
      parts.lifeCycleHost?.unreached(to, why, cause);
      if (channel !== "host") parts.host?.handle({ type: "unreachable", to, plane: channel });
    },
    refused: (to, why, cause) => {
      admission.refused(why, to);
      unreached.note(performance.now(), to, why, cause, false);
      parts.lifeCycleHost?.unreached(to, why, cause);
    },
    metOtherCluster: (from, id) => parts.lifeCycleHost?.metOtherCluster(from, id),
    rtt: (peer, rttMs) => {
      members.measured(peer, rttMs);
      parts.host?.handle({ type: "rtt", peer, rttMs });
    },
    datagramBytes: () => {},
    udp: (to, passes) => {
      if (passes) reports.rareLog("info", "UDP reaches a peer again", { to });
      else reports.rareLog("warn", "UDP does not reach a peer; using TCP", { to });
    },
    pace: () => parts.host?.replica.membership.pace ?? 1,
    behind: () => parts.sealing?.behind ?? false,
    rejected: (from, why) => {
      requests.rejectedDoors++;
      admission.rejected(why, from);
      reports.rareLog("warn", "rejected a connection or packet", {
        from,
        why: explainRefusal(why, "refusedHere"),
      });
    },
    fault: (from, error) => {
      const why = error instanceof Error ? (error.stack ?? error.message) : String(error);
      reports.rareLog("error", faultMessage, { from, why });
    },
  };
}

function deliver(
  { parts, admission, requests }: TransportEventsOptions,
  from: Peer,
  channel: Channel,
  bytes: Uint8Array,
): void {
  const { sealing } = parts;
  noteBuffers(bytes.length);
  parts.decrees?.accepted(from.name);
  if (admission.lineage?.hears(from.address) !== true) {
    parts.transport?.greetAgain?.();
    return;
  }
  if (channel === "host") {
    if (requests.agreement?.heard(from.address, bytes) === true) return;
    if (sealing?.hostMessage(from, bytes) !== true) {
      requests.hostMessage(from.address, from.name, bytes);
    }
  } else if (sealing !== null && channel !== "swim") {
    sealing.message(from, channel, bytes);
  } else {
    parts.host?.message(from.address, channel, bytes);
  }
}
