/** The program of each process that `patina run` starts. It runs one node of the user's protocol module. */
import { flushCompileCache } from "node:module";
import type { ProtocolRun } from "../../../sim/protocol/process.ts";
import { describeError } from "../../../sim/protocol/user-code.ts";
import { machineMs } from "../../base/process/clock.ts";
import { loadQuic } from "../../engine/transport/create-transport.ts";
import { RealNode, type RealNodeOptions } from "../../lab/real/real-node.ts";
import { type Listener, type Order, uncopiedText } from "../../lab/real/reports.ts";
import {
  interceptOutsideCalls,
  outsideCalls,
  unwatchOutsideCalls,
  watchOutsideCalls,
} from "../../lab/run/outside-calls.ts";
import { defaultExportOf, moduleOf } from "../sim/module-file.ts";

interceptOutsideCalls();
const loaded = load(process.argv[2] as string);
// Load early, so that a spare process can replace a killed node at once. `open` reports any failure.
void Promise.allSettled([loaded, loadQuic()]).then(() => flushCompileCache());
const opened = Promise.withResolvers<RealNode>();

const tell: Listener = (...message) => {
  try {
    process.send?.(message, () => {});
  } catch (error) {
    fail(uncopiedText(describeError(error)));
  }
};

function fail(text: string): void {
  process.send?.([machineMs(), [{ type: "failed", text }]], () => {});
}

/**
 * Files that read a clock or draw a random number as they load are evaluated again within the node's first step, as in
 * the simulator, so that the values are recorded. Others run as Node.js has loaded them, which starts faster.
 */
async function load(use: string): Promise<unknown> {
  watchOutsideCalls();
  const exported = await defaultExportOf(use, "--use", "defineModule({ … })");
  const hasRead = outsideCalls().length > 0;
  unwatchOutsideCalls();
  return hasRead ? moduleOf({ use, doublecheck: false }) : exported;
}

async function open(options: RealNodeOptions): Promise<RealNode> {
  const { protocol } = (await loaded) as { readonly protocol: ProtocolRun["make"] };
  const node = new RealNode(protocol, options, tell);
  await node.listen();
  return node;
}

process.on("message", (message: Order | RealNodeOptions) => {
  if ("type" in message) void opened.promise.then((node) => node.order(message));
  else open(message).then(opened.resolve, (error: unknown) => fail(describeError(error)));
});
process.on("uncaughtException", (error) => fail(describeError(error)));
process.on("disconnect", () => process.exit());
// Ctrl-C reaches the whole group, and the parent ends its children.
process.on("SIGINT", () => {});
