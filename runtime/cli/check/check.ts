/** `patina check`: reads a history of calls from a file, and checks whether it is linearizable. */
import { writeFileSync } from "node:fs";
import { checkLinearizable, readModel } from "../../../sim/history/linearizable.ts";
import { CallError, type Model } from "../../../sim/history/model.ts";
import { type ModelName, models } from "../../../sim/history/models.ts";
import type { Verdict } from "../../../sim/history/operation.ts";
import { historySvg } from "../../../sim/picture/history.ts";
import {
  CliError,
  type ExitCode,
  exitCodes,
  systemReason,
  usageError,
} from "../common/exit-codes.ts";
import { formatBytes, formatCount, plural } from "../common/format.ts";
import { assertWritable } from "../common/output-file.ts";
import type { CommonFlags } from "../common/patina-command.ts";
import type { Terminal } from "../common/terminal.ts";
import { Input } from "../import/input.ts";
import { LineError } from "./edn.ts";
import { parseJson } from "./entries.ts";
import { type History, readHistory } from "./read-history.ts";
import { jsonMistakeIn } from "../../../core/base/json-mistake.ts";

interface Flags extends CommonFlags {
  readonly model: string;
  readonly initial?: string;
  readonly independent?: true;
  readonly encoding?: string;
  readonly budget?: number;
  readonly picture?: string | false;
}

/** The history is held in memory, at up to thirty times its size. */
const maxTextBytes = 64e6;

const jepsenNames = new Map([
  ["cas-register", "register"],
  ["mutex", "lock"],
  ["fifo-queue", "queue"],
]);

export async function checkCommand(
  path: string,
  flags: Flags,
  terminal: Terminal,
): Promise<ExitCode> {
  const model = await modelOf(flags.model);
  const initial = initialOf(flags.initial, model);
  if (typeof flags.picture === "string") {
    if (!/\.svg$/i.test(flags.picture)) throw usageError("--picture must name an .svg file");
    assertWritable("--picture", flags.picture);
  }
  const name = path === "-" ? "standard input" : path;
  const invalid = (place: string, why: string) =>
    new CliError(exitCodes.configuration, `${name}, ${place}: ${why}`);
  let history: History | undefined;
  let found: Verdict;
  try {
    history = readHistory(await readText(path, flags.encoding), flags.independent);
    const split =
      typeof model === "string" || !history.isIndependent
        ? model
        : { ...model, step: model.step.bind(model), byKey: true };
    const budget = flags.budget === undefined ? {} : { budget: flags.budget };
    found = checkLinearizable(split, history.calls, { initial, ...budget });
  } catch (error) {
    if (error instanceof LineError) throw invalid(`line ${error.line}`, error.message);
    throw error instanceof CallError
      ? invalid(`${history?.unit} ${error.id}`, error.reason)
      : error;
  }
  const counts = { ok: 0, fail: 0, unknown: 0 };
  for (const { outcome } of history.calls) counts[outcome]++;
  // Accept a history in which no call succeeded, to agree with the published results of the checkers Knossos and Porcupine.
  const isVacuous = counts.ok === 0 && history.calls.length > 0;
  if (isVacuous) {
    found = { verdict: "ok" };
    terminal.complain("warning: no call succeeded, so this history says nothing about the system");
  }
  for (const warning of history.warnings ?? []) terminal.complain(`warning: ${name}, ${warning}`);
  const isFile = path !== "-" && !path.startsWith("/dev/");
  const beside = isFile && path.replace(/(\.\w+)??(\.gz)?$/, ".violation.svg");
  const picture = draw(flags.picture ?? beside, history, found, terminal);
  if (flags.json === true)
    terminal.print(JSON.stringify({ ...found, counts, picture, warnings: history.warnings }));
  else {
    const { calls, unit, isTimed, isIndependent } = history;
    const keys = isIndependent ? "; values read as [key value]" : "";
    terminal.print(
      `${name}: ${plural(calls.length, "call")} (${formatCount(counts.ok)} ok, ${formatCount(counts.fail)} failed, ${formatCount(counts.unknown)} of unknown outcome)${keys}`,
    );
    if (found.verdict === "ok") terminal.print(`${terminal.paint("green", "✓")} linearizable`);
    else if (found.verdict === "unknown")
      terminal.print(`${terminal.paint("yellow", "?")} unknown, ${found.text}`);
    else {
      terminal.print(`${terminal.paint("red", "✗")} ${found.text}`);
      terminal.print(`Calls ${isTimed ? "" : "and times "}are numbered by ${unit} in the file.`);
    }
    if (picture !== null) terminal.print(`Picture: ${picture}`);
  }
  if (history.calls.length === 0) return exitCodes.notFound;
  return { ok: exitCodes.ok, violation: exitCodes.failure, unknown: exitCodes.timeout }[
    found.verdict
  ];
}

/** Draws a violation. A failed write is only reported, so that the result is still printed. @returns the file, if written */
function draw(
  file: string | false,
  { calls }: History,
  found: Verdict,
  terminal: Terminal,
): string | null {
  if (file === false || found.verdict !== "violation") return null;
  const svg = historySvg(calls, { calls: found.calls, title: found.text });
  try {
    writeFileSync(file, svg);
    return file;
  } catch (error) {
    terminal.complain(`cannot write ${file}: ${systemReason(error)}; name another with --picture`);
    return null;
  }
}

async function modelOf(given: string): Promise<ModelName | Model> {
  const name = jepsenNames.get(given) ?? given;
  if (Object.hasOwn(models, name)) return name as ModelName;
  if (!given.includes("."))
    throw usageError(
      `no such model: ${given}; use ${Object.keys(models).join(", ")} or a .ts or .js file`,
    );
  const { defaultExportOf } = await import("../sim/module-file.ts");
  const exported = await defaultExportOf(given, "--model", "{ initial, step }");
  try {
    return readModel(exported);
  } catch (error) {
    throw new CliError(exitCodes.configuration, `${given}: ${(error as Error).message}`);
  }
}

function initialOf(json: string | undefined, model: ModelName | Model): unknown {
  try {
    return json === undefined ? undefined : readModel(model, parseJson(json)).initial;
  } catch (error) {
    if (error instanceof SyntaxError)
      throw usageError(`--initial: not JSON: ${jsonMistakeIn(json ?? "").why}`);
    throw usageError(`--initial: ${(error as Error).message}`);
  }
}

async function readText(path: string, encoding?: string): Promise<string> {
  if (path === "-" && process.stdin.isTTY)
    throw usageError("name a file to check, or pipe one to standard input");
  let input: Input | undefined;
  try {
    input = await Input.open(path, encoding);
    let text = "";
    for await (const piece of input.text()) {
      text += piece;
      if (text.length > maxTextBytes)
        throw usageError(
          `${input.name} is larger than ${formatBytes(maxTextBytes)}; split it by key`,
        );
    }
    return text;
  } catch (error) {
    // A damaged file must not give the same exit code as a violation.
    const isDamaged = error instanceof CliError && error.exitCode === exitCodes.failure;
    throw isDamaged ? new CliError(exitCodes.configuration, error.message) : error;
  } finally {
    await input?.close();
  }
}
