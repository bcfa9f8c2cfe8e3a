/** The worker thread that runs the probes of health checks, so that their connections and TLS handshakes delay no query. */
import { setMaxListeners } from "node:events";
import { parentPort } from "node:worker_threads";
import { assert } from "../../../../core/base/assert.ts";
import { answerCall, type Call } from "../../../base/process/rpc.ts";
import { type ProbeResult, type RepeatedProbe, runProbe } from "./probes.ts";

export interface ProbeCalls {
  probe(probe: RepeatedProbe): Promise<ProbeResult>;
  /** Ends the running probes, and with them their scripts. */
  stop(): void;
}

const port = parentPort;
assert(port !== null, "this file runs in a worker thread");

const stopped = new AbortController();
setMaxListeners(0, stopped.signal);
const calls: ProbeCalls = {
  probe: (probe) => runProbe(probe, stopped.signal),
  stop: () => stopped.abort(),
};

port.on("message", (call: Call<ProbeCalls>) => {
  answerCall(calls, call, (reply) => port.postMessage(reply), String);
  if (stopped.signal.aborted) port.close();
});
