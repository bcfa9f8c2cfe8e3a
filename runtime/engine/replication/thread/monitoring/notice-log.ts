/** Writes the replica's notices (its reports of events such as a member going down or a rejected message) to the node's log. */
import type { Notice, Silence } from "../../../../../core/node/event.ts";
import type { Reports } from "../reports.ts";
import type { Member } from "../../../../../core/swim/member-list.ts";

/** @param listed the members that were logged before; kept up to date here */
export function logNotice(notice: Notice, reports: Reports, listed: Set<string>): void {
  switch (notice.type) {
    case "renewed":
      reports.log("info", "the node renewed its identity", { why: notice.why });
      break;
    case "identityConflict": {
      const { address, other } = notice;
      reports.rareLog("error", "another node claims this node's address", { address, other });
      break;
    }
    case "divergence": {
      const { peer, table } = notice;
      const what = "rows differ from a peer's, although both nodes hold the same versions";
      reports.log("error", what, { peer, table });
      break;
    }
    case "repaired": {
      const { peer, table, rows } = notice;
      reports.log("warn", "rows were repaired", { peer, table, rows });
      break;
    }
    case "rejected": {
      const { from, plane, why } = notice;
      reports.rareLog("warn", "a message was rejected", { from, plane, why });
      break;
    }
    case "overflow": {
      const { queue, count } = notice;
      reports.rareLog("warn", "a queue was full", { queue, count });
      break;
    }
    case "collected": {
      const { members, why } = notice;
      if (why === null) {
        reports.log("info", "all members have purged deleted rows", { members });
      } else reports.log("info", "deleted rows cannot be purged yet", { why });
      break;
    }
    case "synced":
      reports.log("debug", "caught up", { peer: notice.peer, versions: notice.versions });
      break;
    case "member": {
      const { about, state, incarnation } = notice;
      const fields = { addr: about, incarnation };
      const level = state === "down" ? "warn" : state === "suspect" ? "debug" : "info";
      // A node that starts is told of all deaths of the last day, which the others have reported.
      if (state === "down" && !listed.has(about))
        reports.log("info", "a member was already down", fields);
      else
        reports.log(level, state === "left" ? "a member has left" : `a member is ${state}`, fields);
      listed.add(about);
      break;
    }
    case "forgotten":
      listed.delete(notice.about);
      break;
    case "tooOld":
    case "silence":
    case "schema":
    case "need":
    case "left":
    case "unknown":
      break;
  }
}

/** Logs that a member is silent, or no longer is. Silence also ends when the member is declared down, which is logged separately. */
export function logSilence(
  member: Member | undefined,
  silence: Silence | null,
  reports: Reports,
): void {
  if (member?.state !== "alive" && member?.state !== "suspect") return;
  const what = silence === null ? "a member is no longer silent" : "a member is silent";
  reports.log("info", what, { member: member.name, addr: member.address, ...silence });
}
