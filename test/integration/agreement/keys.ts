/** What the tests of agreement do with real nodes. */
import { expect, onTestFinished } from "vitest";
import { keysOn } from "../../support/agreed-keys.ts";
import type { AgreementCluster } from "../../support/agreement-cluster.ts";
import { childrenOf, commandOf } from "../../support/child-processes.ts";
import { patina } from "../../support/patina-process.ts";

export function clientsOf({ cluster, consul }: AgreementCluster) {
  return {
    ...keysOn({ cluster, consul, fetch, poll: expect.poll }),
    run: (i: number, ...args: string[]) => patina([...args, "-c", cluster.plan(i).configFile]),
  };
}

/** Stops the writer process of this node. @returns what ends the pause, with a signal */
export function pauseWriter(node: number): (signal: NodeJS.Signals) => void {
  const paused = childrenOf(node).filter((pid) => commandOf(pid).includes("/writer/"));
  expect(paused).toHaveLength(1);
  process.kill(paused[0]!, "SIGSTOP");
  const end = (signal: NodeJS.Signals) =>
    paused.splice(0).forEach((pid) => process.kill(pid, signal));
  onTestFinished(() => end("SIGKILL"));
  return end;
}
