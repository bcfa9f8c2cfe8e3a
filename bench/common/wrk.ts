/**
 * Load by wrk (github.com/wg/wrk), where it is installed: it uses far less CPU than a client in
 * JavaScript.
 */
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Load, Taken } from "./load.ts";

const run = promisify(execFile);

/** Arguments after `--`: path, body with a placeholder for the id, first id, number of ids. */
const script = `
local path, body, first, ids, n
local headers = { ["content-type"] = "application/json" }
function init(args)
  path, body, first, ids, n = args[1], args[2], tonumber(args[3]), tonumber(args[4]), 0
end
function request()
  local id = string.format("%.0f", first + n % ids)
  n = n + 1
  return wrk.format("POST", path, headers, (body:gsub("ID", id, 1)))
end
function done(summary, latency)
  local e = summary.errors
  local failed = e.connect + e.read + e.write + e.status + e.timeout
  io.write(string.format('\\n{"requests":%d,"us":%d,"p99":%d,"failed":%d}\\n',
    summary.requests, summary.duration, latency:percentile(99), failed))
end
`;

interface Told {
  readonly requests: number;
  readonly us: number;
  readonly p99: number;
  readonly failed: number;
}

/** As many requests as `connections` can make one after the other. @throws Error when one fails */
export async function loadByWrk(
  url: string,
  { path, body, firstId, ids }: Load,
  connections: number,
  seconds: number,
): Promise<Taken> {
  const dir = mkdtempSync(join(tmpdir(), "patina-wrk-"));
  try {
    const file = join(dir, "load.lua");
    writeFileSync(file, script);
    const words = ["-t1", `-c${connections}`, `-d${seconds}s`, "-s", file, url, "--"];
    const { stdout } = await run("wrk", [...words, path, body, String(firstId), String(ids)]);
    const told = JSON.parse(stdout.trim().split("\n").at(-1) as string) as Told;
    if (told.failed > 0) throw new Error(`${url}: ${told.failed} of ${told.requests} failed`);
    return {
      requests: told.requests,
      perSecond: (told.requests * 1e6) / told.us,
      p99Ms: told.p99 / 1000,
    };
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}
