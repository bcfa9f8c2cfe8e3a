/** `patina replay`: a trace in the visualizer, served on loopback or written as one HTML file. */
import { BundleError, ensureBundle, readAssets } from "../../front/http/pages/bundle.ts";
import type { LiveSources } from "./live-proxy.ts";
import { startReplayServer } from "./server.ts";
import { singleFile } from "./single-file.ts";
import { whyNoTrace } from "./trace-file.ts";
import { CliError, exitCodes, orUsageError, usageError } from "../common/exit-codes.ts";
import type { ExitCode } from "../common/exit-codes.ts";
import { liveSources } from "./live-sources.ts";
import { assertWritable, OutputFile } from "../common/output-file.ts";
import { isLoopback, serveUntilSignal } from "../common/page-server.ts";
import type { Terminal } from "../common/terminal.ts";

export interface ReplayFlags {
  readonly out?: string;
  readonly live?: string;
  readonly token?: string;
  readonly port: number;
  readonly host: string;
  readonly json?: true;
}

/** @throws CliError (exit 2) if the trace is missing or invalid, or the output path or port is unavailable. */
export async function replayCommand(
  trace: string | undefined,
  flags: ReplayFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  if (trace !== undefined) checkTrace(trace);
  if (flags.out !== undefined) {
    if (trace === undefined) throw usageError("--out requires a trace file");
    assertWritable("--out", flags.out);
  }
  if (flags.live !== undefined && trace !== undefined)
    throw usageError("--live cannot be combined with a trace file");
  const live = flags.live === undefined ? null : liveSources("--live", flags.live, flags.token);
  try {
    terminal.progress("building the visualizer");
    await ensureBundle();
    terminal.clearProgress();
    if (flags.out === undefined) return await serve(trace ?? null, live, flags, terminal);
    writePage(flags.out, trace as string);
    terminal.talk(`wrote ${flags.out}`);
    if (flags.json === true) terminal.print(JSON.stringify({ out: flags.out }));
    return exitCodes.ok;
  } catch (error) {
    if (error instanceof BundleError) throw new CliError(exitCodes.failure, error.message);
    throw error;
  }
}

function checkTrace(trace: string): void {
  const why = orUsageError(`cannot read ${trace}`, () => whyNoTrace(trace));
  if (why !== null) throw usageError(`${trace} is not a trace: ${why}`);
}

/** `ensureBundle` must have been called. */
export function writePage(out: string, trace: string): void {
  const file = new OutputFile(out);
  for (const piece of singleFile(readAssets(), trace)) file.write(piece);
  file.close();
}

async function serve(
  trace: string | null,
  live: LiveSources | null,
  { port, host, json }: ReplayFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const server = await startReplayServer({ assets: readAssets(), trace, live, port, host });
  if (live?.token != null && !isLoopback(host))
    terminal.talk(`Anyone who can reach ${host} can now watch these nodes using your token.`);
  await serveUntilSignal(server, json === true, terminal);
  return exitCodes.ok;
}
