/** `patina doctor`: prints one line per check as it completes, and exits with 1 if any finds a problem. */
import { type LoadedConfig, serviceFolder } from "../../engine/config/load-config.ts";
import { whyTooLittleMemory } from "../../engine/config/memory.ts";
import type { ConfigFlags } from "../common/options.ts";
import { isUnconfigured, runningConfigOf } from "../common/config-source.ts";
import { isServiceFolderClosed } from "../common/service-files.ts";
import {
  checkCertificates,
  checkClock,
  checkDatabase,
  checkDisk,
  checkPorts,
  checkRuntime,
  checkSchemaFiles,
  checkSources,
} from "./checks.ts";
import { checkBackups } from "./backup.ts";
import { checkCatalog } from "./catalog.ts";
import { checkNode, type NodeReport } from "./node.ts";
import { checkMerges } from "./merges.ts";
import { checkPeers } from "./peers.ts";
import { checkSecrets } from "./secrets.ts";
import { checkService } from "./service.ts";
import { type ExitCode, exitCodes } from "../common/exit-codes.ts";
import { shownLine } from "../../engine/observe/terminal-escape.ts";
import type { Style, Terminal } from "../common/terminal.ts";
import { defaultToken } from "../common/find-node.ts";
import { whyLeft } from "../../node/left-mark.ts";
import { whyStateIsUnreadable } from "../../node/saved-state.ts";
import { runningPid } from "../../node/pid-file.ts";
import { nodeAccess } from "../config/node-access.ts";

export interface DoctorFlags extends ConfigFlags {
  readonly deep?: true;
  readonly json?: true;
}

export type Verdict = "ok" | "warning" | "problem";

export interface Finding {
  readonly check: string;
  readonly verdict: Verdict;
  readonly what: string;
  /** The code in the node's list of problems, if it has one. */
  readonly code?: string;
}

const styles: Readonly<Record<Verdict, Style>> = { ok: "green", warning: "yellow", problem: "red" };

/** @throws CliError (exit 3) for a configuration that cannot be read */
export async function doctorCommand(flags: DoctorFlags, terminal: Terminal): Promise<ExitCode> {
  const loaded = runningConfigOf(flags);
  const findings: Finding[] = [];
  for await (const finding of findingsOf(loaded, flags.deep === true)) {
    findings.push(finding);
    if (flags.json === true) continue;
    const code = finding.code === undefined ? "" : ` [${finding.code}]`;
    const mark = terminal.paint(styles[finding.verdict], finding.verdict.padEnd(7));
    terminal.print(`${mark}  ${finding.check.padEnd(12)}  ${shownLine(finding.what + code)}`);
  }
  const ok = findings.every(({ verdict }) => verdict !== "problem");
  if (flags.json === true) terminal.print(JSON.stringify({ ok, findings }));
  return ok ? exitCodes.ok : exitCodes.failure;
}

/** The checks of the machine and its files, and then the problems that the node itself lists, if it is running. */
async function* findingsOf(loaded: LoadedConfig, deep: boolean): AsyncGenerator<Finding> {
  const { config, files } = loaded;
  // Every further finding would be about a node that does not exist.
  if (isUnconfigured(loaded) && isServiceFolderClosed()) {
    const what = `you cannot read ${serviceFolder}, which has the service's files; use sudo`;
    return yield { check: "permissions", verdict: "problem", what };
  }
  const isRunning = runningPid(config.db.path) !== null;
  const { findings: listed, counters } = isRunning
    ? await checkNode(config, defaultToken(files[0]))
    : { findings: [], counters: {} };
  const { denied, doubt, isCallersFault } = nodeAccess(loaded);
  for await (const own of checkMachine(loaded, deep, counters)) {
    // Nothing is said twice, and a check under which the node lists an error is not "ok".
    const isCovered = listed.some(({ check, verdict, code }) =>
      own.verdict === "ok"
        ? check === own.check && verdict === "problem"
        : code !== undefined && code === own.code,
    );
    if (!isCovered && !isCallersFault(own.what)) yield own;
  }
  for (const { what } of denied) yield { check: "permissions", verdict: "problem", what };
  if (doubt !== null) yield { check: "permissions", verdict: "warning", what: doubt };
  yield* listed;
}

async function* checkMachine(
  loaded: LoadedConfig,
  deep: boolean,
  counters: NodeReport["counters"],
): AsyncGenerator<Finding> {
  const { config } = loaded;
  yield* checkRuntime();
  yield checkSources(loaded);
  const tooLittle = whyTooLittleMemory(config.memoryBytes);
  if (tooLittle !== null) yield { check: "memory", verdict: "warning", what: tooLittle };
  const left = whyLeft(config.db.path);
  if (left !== null) yield { check: "members", verdict: "problem", what: left };
  const unreadable = whyStateIsUnreadable(config.db.path);
  if (unreadable !== null) yield { check: "permissions", verdict: "problem", what: unreadable };
  yield* checkDisk(config);
  yield* checkDatabase(config, deep);
  yield* await checkPorts(config);
  yield* await checkPeers(config);
  yield* checkCertificates(config);
  yield* checkSecrets(loaded);
  yield* await checkBackups(config, counters);
  yield checkClock();
  yield* await checkSchemaFiles(config);
  yield* checkMerges(config);
  yield* checkCatalog(config);
  yield* checkService(config);
}
