/** Summarizes what one step of a user's protocol has done on a real node, so that a replay can be compared with the recording. */
import { crc32 } from "node:zlib";
import type { Output } from "./node-machine.ts";
import type { OutputLine } from "./recording.ts";

const maxTextLength = 200;

/**
 * `text` is for people, and `checksum` also covers the values. Neither depends on notes or on the line of an error, so
 * that a user may add `node.log` to a recorded protocol.
 */
export function summaryOf(output: Output): Pick<OutputLine, "text" | "checksum" | "sent"> {
  const actions: string[] = [];
  const sent: number[] = [];
  let values = "";
  for (const [key, value] of output.writes) {
    actions.push(`${value === undefined ? "deletes" : "writes"} ${key}`);
    values += `${value}\n`;
  }
  for (const report of output.reports) {
    if (report.type === "sent") {
      const { kind, json, reliable } = report.message;
      sent.push(report.to);
      actions.push(`sends ${kind} to n${report.to}`);
      values += `${reliable} ${json}\n`;
    } else if (report.type === "reply") {
      const { id, reply } = report;
      const isValue = typeof reply === "string";
      actions.push(`replies ${isValue ? reply : `${reply.code} (${reply.error})`}`);
      values += `${id} ${isValue ? "" : reply.redirect}\n`;
    } else if (report.type === "failed") actions.push("throws");
    else if (report.type === "step" && report.step.on === "sync") actions.push("syncs");
  }
  for (const { delayMs } of output.timers) actions.push(`sets a timer of ${delayMs} ms`);
  if (output.state !== undefined) actions.push(`reaches ${output.state}`);
  const whole = actions.join(", ") || "does nothing";
  const text = whole.length > maxTextLength ? `${whole.slice(0, maxTextLength)}…` : whole;
  return { sent, text, checksum: crc32(whole + values) };
}
