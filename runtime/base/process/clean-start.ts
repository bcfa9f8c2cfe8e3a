/**
 * Limits what a node's threads and processes inherit from the program that they belong to. Left alone, Node.js would run the
 * program's preloads in each, open its debugger's port again, and mix the reports of `--watch` into their messages.
 */
import { Worker, type WorkerOptions } from "node:worker_threads";
import { isNodeProgram, quiet } from "./v8-options.ts";

/** These options say how the machine reaches others and finds packages, so they are kept for the node. */
const ofMachine =
  /^--(dns-result-order|(no-)?network-family-|use-env-proxy|tls-m(in|ax)-|preserve-symlinks)/;
/** These options are kept only for processes: a thread inherits them from its process, and refuses to be given them. */
const ofWholeProcess = /^--(use-\w+-ca|openssl-|(enable|force)-fips|tls-cipher-list)/;
/** Under Yarn's Plug'n'Play no package is found without these preloads. */
const ofYarn = /\.pnp\.(cjs|loader\.mjs)"?$/;

export function cleanEnvironment(
  kind: "thread" | "process",
  env: NodeJS.ProcessEnv = process.env,
): NodeJS.ProcessEnv {
  const { WATCH_REPORT_DEPENDENCIES: _, ...clean } = env;
  // Whoever sets NODE_OPTIONS for `patina agent` means the node.
  if (isNodeProgram(env)) return clean;
  const kept = kind === "thread" ? [ofMachine, ofYarn] : [ofMachine, ofYarn, ofWholeProcess];
  const options = optionsIn(env["NODE_OPTIONS"] ?? "").filter((option) =>
    kept.some((pattern) => pattern.test(option)),
  );
  return { ...clean, NODE_OPTIONS: options.join(" ") };
}

export function startThread(
  script: URL,
  options: Pick<WorkerOptions, "workerData" | "resourceLimits"> = {},
): Worker {
  return new Worker(script, { ...options, execArgv: [quiet], env: cleanEnvironment("thread") });
}

/** Each option of NODE_OPTIONS with its value, as it is written. Double quotes keep a value with spaces together. */
function optionsIn(text: string): string[] {
  const options: string[] = [];
  for (const [word] of text.matchAll(/(?:"(?:\\.|[^"\\])*"|[^ "])+/g))
    options.push(/^"?-/.test(word) ? word : `${options.pop() ?? ""} ${word}`);
  return options;
}
