/** Replays one step of a protocol's node within this process, with the same reports as the node's real process would give. */
import { KeyValueDisk } from "../../../sim/protocol/disk.ts";
import { describeError } from "../../../sim/protocol/user-code.ts";
import type { Input, NodeMachine, Output, Readings } from "../real/node-machine.ts";
import type { DiskContents } from "../real/recording.ts";
import { endedText, type Report, uncopiedText } from "../real/reports.ts";

export function diskOf(contents: DiskContents): KeyValueDisk {
  const disk = new KeyValueDisk();
  for (const [key, value] of contents) {
    disk.write(key, value);
    disk.issue();
  }
  return disk;
}

/** A handler that calls `process.exit` ends only its node. */
export function hostedStep(
  machine: NodeMachine,
  n: number,
  input: Input,
  readings: Readings,
): Output {
  const exit = Reflect.get(process, "exit");
  const ended: Report[] = [];
  process.exit = (code) => {
    const text = endedText(n, `exit code ${code ?? 0}`);
    ended.push({ type: "failed", text });
    throw new Error(text);
  };
  try {
    const output = machine.step(input, readings);
    return ended.length === 0 ? output : { ...output, reports: ended };
  } finally {
    process.exit = exit;
  }
}

/** The report as it arrives from another process. */
export function copied(report: Report): Report {
  try {
    return report.type === "state" ? structuredClone(report) : report;
  } catch (error) {
    return { type: "failed", text: uncopiedText(describeError(error)) };
  }
}
