/** `patina run`: runs a user's protocol module on real processes and checks the run. With `--peers`, runs just one node. */
import { randomInt } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { shellWord } from "../../../core/base/shell-word.ts";
import type { RunResult } from "../../../sim/measure/result.ts";
import type { SimModule } from "../../../sim/module/api.ts";
import { runScenario } from "../../../sim/run/run.ts";
import { ScenarioError } from "../../../sim/scenario/json-reader.ts";
import type { Scenario } from "../../../sim/scenario/scenario.ts";
import { runReal } from "../../lab/real/real-run.ts";
import { RecordingFile } from "../../lab/real/recording-file.ts";
import { recordingFormat } from "../../lab/real/recording.ts";
import { checkRealScenario, realActions } from "../../lab/real/simulated-only.ts";
import { clientsOnly } from "../../lab/real/watching-run.ts";
import { allowAwait } from "../../lab/run/allow-await.ts";
import { guardFor } from "../../lab/run/guard.ts";
import { CliError, type ExitCode, exitCodes, usageError } from "../common/exit-codes.ts";
import { assertWritable, OutputFile } from "../common/output-file.ts";
import type { Terminal } from "../common/terminal.ts";
import { readChanges } from "../sim/key-values.ts";
import { moduleOf } from "../sim/module-file.ts";
import { resultJson } from "../sim/result-json.ts";
import { openScenario, resolveScenario } from "../sim/scenario-source.ts";
import { fitModule } from "../sim/sim-options.ts";
import { runText } from "../sim/sim-text.ts";
import { withBlindProperties } from "./blind-properties.ts";
import type { RunFlags } from "./command.ts";
import { comparisonText } from "./comparison.ts";
import { HttpLink } from "./http-link.ts";
import { localLinks } from "./process-link.ts";
import { recordOptionsOf, repeatLine, setupOf } from "./record-options.ts";
import { serve } from "./serve.ts";

export async function runCommand(
  word: string | undefined,
  flags: RunFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  if (
    flags.peers === undefined &&
    (flags.node ?? flags.listen ?? flags.http ?? flags.tls) !== undefined
  )
    throw usageError("--node, --listen, --http and --tls need --peers");
  if (flags.trace !== undefined) assertWritable("--trace", flags.trace);
  const module = await moduleOf({ use: flags.use, workload: flags.workload, doublecheck: false });
  if (module?.protocol === undefined)
    throw new CliError(
      exitCodes.configuration,
      `${flags.use} has no protocol; to run Patina itself, use patina dev or patina agent`,
    );
  const scenario = scenarioOf(word, flags, module);
  const stopped = new Promise<void>((resolve) => {
    for (const name of ["SIGINT", "SIGTERM", "SIGHUP"]) process.once(name, () => resolve());
  });
  if (flags.peers !== undefined) return serve(module, scenario, flags, terminal, stopped);

  const seed = flags.seed ?? scenario.seed ?? String(randomInt(1_000_000_000));
  const use = flags.drive === undefined ? module : clientsOnly(module);
  const unseen = Object.keys(module).filter((key) => !(key in use));
  if (unseen.length > 0) terminal.complain(`--drive leaves out the module's ${unseen.join(", ")}`);
  const options = { seed, use, command: commandOf(word, flags) };
  terminal.talk(
    terminal.paintTalk("dim", `seed ${seed}; the timing is real, so no two runs are alike`),
  );
  const real = await runRecorded(scenario, options, flags, terminal, stopped);
  const guard = guardFor(scenario.nodes.length);
  const simulated =
    flags.compare && (await allowAwait(() => runScenario(scenario, { ...options, guard })));
  const warned = await withBlindProperties(real, scenario, flags);
  if (flags.json === true)
    terminal.print(resultJson({ ...warned, ...(simulated && { simulated }) }));
  else {
    const omitted = ["time", "trace hash", ...(flags.drive ? ["messages"] : [])];
    const lines = runText(
      warned,
      flags.trace === undefined ? [] : [flags.trace],
      terminal.paint,
      omitted,
    );
    if (flags.drive && real.violations.length > 0 && real.recording !== undefined)
      lines.push(`  first copy each host's file n*.recording from its --dir to ${real.recording}`);
    if (flags.drive && !real.ok)
      lines.push("  the checker assumes that the nodes held no data before the run");
    if (simulated?.ok === false) lines.push(...runText(simulated, [], terminal.paint, omitted));
    if (simulated) lines.push("", ...comparisonText(simulated, real));
    for (const line of lines) terminal.print(line);
  }
  return real.ok && simulated?.ok !== false ? exitCodes.ok : exitCodes.failure;
}

/** The result names the folder of the recording, if that is kept. */
async function runRecorded(
  given: Scenario,
  options: { readonly seed: string; readonly use: SimModule; readonly command: string },
  flags: RunFlags,
  terminal: Terminal,
  stopped: Promise<void>,
): Promise<RunResult & { readonly recording?: string }> {
  const scenario = { ...given, name: `${given.name} (real)` };
  const setup = setupOf(flags, options.use, scenario, options.seed);
  const record = recordOptionsOf(flags, setup, () =>
    mkdtempSync(join(tmpdir(), "patina-recording-")),
  );
  const dir = flags.dir ?? mkdtempSync(join(tmpdir(), "patina-run-"));
  const trace = flags.trace === undefined ? undefined : new OutputFile(flags.trace);
  let recording: RecordingFile | null = null;
  let isKept = flags.record !== undefined;
  try {
    const links =
      flags.drive?.map((url, n) => new HttpLink(url, n)) ??
      (await localLinks(flags.use, scenario, options.seed, dir, record));
    recording = record && new RecordingFile(record, "run", (text) => terminal.complain(text));
    recording?.write({
      k: "run",
      format: recordingFormat,
      setup,
      isRemote: flags.drive !== undefined,
    });
    const result = await runReal(
      scenario,
      { ...options, wallClock: () => performance.now(), trace: trace?.write.bind(trace) },
      links,
      recording,
      stopped.then(() => Promise.reject(new CliError(exitCodes.failure, "interrupted"))),
    );
    isKept ||= !result.ok && result.violations.length > 0;
    if (record === null || !isKept) return result;
    const repro = repeatLine(record.dir);
    const violations = result.violations.map((violation) => ({ ...violation, repro }));
    return { ...result, violations, recording: record.dir };
  } finally {
    trace?.close();
    recording?.close();
    if (flags.dir === undefined) rmSync(dir, { recursive: true, force: true });
    if (record !== null && !isKept) rmSync(record.dir, { recursive: true, force: true });
  }
}

function scenarioOf(word: string | undefined, flags: RunFlags, module: SimModule): Scenario {
  const { set } = readChanges(flags);
  const hosts = flags.peers ?? flags.drive;
  const durationMs = Number(set["durationMs"]) > 0 ? Number(set["durationMs"]) : 10_000;
  // The last tenth is calm, so that clients get to see what the faults have done.
  const nemesis = { kind: "swarm", toMs: 0.9 * durationMs, actions: realActions, disks: ["kept"] };
  const usual = {
    name: hosts ? "hosts" : "local",
    nodes: 3,
    durationMs,
    network: { latencyMs: { min: 0.1, max: 0.5 } },
    syncMs: 1,
    faults: hosts ? [] : [nemesis],
  };
  const source = { ...openScenario(word ?? `json:${JSON.stringify(usual)}`), set };
  const scenario = fitModule(
    resolveScenario(source, hosts?.length ?? flags.nodes ?? null, flags.seed ?? ""),
    module,
  );
  if (hosts && (scenario.faults.length > 0 || scenario.nodes.length !== hosts.length))
    throw usageError(
      "with --peers or --drive, the scenario has a node for each address, and no faults",
    );
  try {
    checkRealScenario(scenario, hosts ? {} : module);
  } catch (error) {
    if (!(error instanceof ScenarioError)) throw error;
    throw new CliError(exitCodes.configuration, error.message);
  }
  return scenario;
}

function commandOf(
  word: string | undefined,
  { use, workload, nodes, drive, compare, set = [] }: RunFlags,
): string {
  const given = [
    ...Object.entries({ use, workload, nodes, drive }),
    ...set.map((one) => ["set", one] as const),
  ];
  const words = given.flatMap(([flag, value]) =>
    value === undefined ? [] : [`--${flag}`, String(value)],
  );
  return ["patina", "run", word ?? [], words, compare ? "--compare" : []]
    .flat()
    .map(shellWord)
    .join(" ");
}
