/** Passes each report and call of the network thread to the part of the node that it concerns. */
import { answerCall, type Call } from "../../base/process/rpc.ts";
import { refusals } from "../../engine/writer/recovery.ts";
import type { CallsOfNet, NetReport } from "../../engine/replication/net-messages.ts";
import { migrationLockCalls } from "../../engine/service/migration-lock/node-migration-lock.ts";
import type { LocalNode } from "../local-node.ts";
import type { NodeParts } from "./node-parts.ts";
import { needsRebuild } from "./reported-state.ts";

export function takeReport(node: LocalNode, parts: NodeParts, report: NetReport): void {
  const { net, options, schemas, state } = parts;
  switch (report.type) {
    case "started":
      state.started = report;
      schemas.take(report.schema, report.schemaGrew);
      parts.damage.start();
      void parts.carryAllWrites().catch(() => {});
      state.start.resolve(report);
      break;
    case "call":
      answer(node, parts, report);
      break;
    case "agreement":
      parts.agreement.take(report.output);
      break;
    case "schema":
      schemas.take(report.schema, true);
      break;
    case "author": {
      const { actorId, why: freshAuthor, region = state.region } = report;
      if (state.started !== null)
        state.started = { ...state.started, actorId, freshAuthor, region };
      break;
    }
    case "joining":
      state.isComplete = report.isComplete;
      parts.agreement.missedReseed = report.missedReseed;
      if (report.why === null && report.isClockDeciding) parts.clock.begin();
      parts.gate.follow(report.state);
      if (report.why === null) {
        state.join.resolve();
        schemas.differences.compareNeighbours(performance.now());
      }
      break;
    case "makeSnapshot":
      void parts.readers.backup(report.path).then(
        () => net.send({ type: "snapshotMade", path: report.path, why: null }),
        (error: Error) => net.send({ type: "snapshotMade", path: report.path, why: error.message }),
      );
      break;
    case "leftBehind":
      if (!state.needsRebuild) options.log.warn({ why: report.why }, needsRebuild);
      state.needsRebuild = true;
      if (report.snapshot !== null) options.leftBehind(report.snapshot);
      break;
    case "otherSchema":
      schemas.differences.heard(performance.now(), report.peer, report.hash);
      break;
    case "majority":
      state.withoutMajoritySinceMs =
        report.lostForMs === null ? null : performance.now() - report.lostForMs;
      break;
    case "schemaHint":
      schemas.differences.compare(report.peer);
      break;
    case "incrementsDue":
      if (state.isComplete && !parts.isStopping) void schemas.addIncrements(report.ids);
      break;
    case "liveAsked":
      void schemas.answerLive(report);
      break;
    case "storing":
      parts.health.received(report.failing);
      break;
    case "slowStore":
      parts.health.slow();
      break;
    case "notes":
      parts.notes.take(report.about, report.values);
      break;
    case "shedding":
      state.sheds = report.sheds;
      break;
    case "clock":
      state.clockOffSeconds = report.offSeconds;
      state.isClockWrong = report.isOutvoted;
      break;
    case "failed":
      parts.transactions.close(refusals.crashed);
      options.failed(report);
      break;
    case "members":
      parts.members.update(report.list);
      break;
    case "forgotten":
      parts.members.discard(report.addr);
      schemas.differences.discard(performance.now(), report.addr);
      break;
    case "rtts":
      parts.members.rtts(report.list);
      break;
    case "log":
      options.log[report.level](report.fields, report.message);
      break;
    case "trace":
      for (const event of report.events) parts.trace.record(event);
      break;
    case "stopped":
      state.stopped();
      break;
  }
}

function answer(node: LocalNode, parts: NodeParts, call: Call<CallsOfNet>): void {
  const { net, options } = parts;
  const { name } = call;
  let target: Partial<CallsOfNet> | undefined = options.joining;
  if (migrationLockCalls.some((one) => one === name)) target = parts.migrationLock;
  else if (name === "tellHolder") target = parts.locks;
  else if (name === "erase") target = parts.live;
  else if (name === "answerMember") target = { answerMember: answererOf(node) };
  if (target === undefined) return;
  answerCall(target as CallsOfNet, call, (reply) => net.send(reply), String);
}

function answererOf(node: LocalNode): CallsOfNet["answerMember"] {
  return async (question, region) => {
    const { answerMember } = await import("../ask-members.ts");
    return await answerMember({ node, region }, question);
  };
}
