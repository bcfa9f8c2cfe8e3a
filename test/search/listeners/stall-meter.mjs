/** Loaded into a node before its program. Appends to a file the CPU time, in ms, of each long turn of its event loop. */
import { appendFileSync } from "node:fs";
import { isMainThread } from "node:worker_threads";

// The node's children are not measured.
delete process.env.NODE_OPTIONS;
let lastMs = 0;

function tick() {
  const { user, system } = process.threadCpuUsage();
  const nowMs = (user + system) / 1000;
  if (nowMs - lastMs > 30) appendFileSync(process.env.STALLS_FILE, `${nowMs - lastMs}\n`);
  lastMs = nowMs;
}

if (isMainThread) setInterval(tick, 20).unref();
