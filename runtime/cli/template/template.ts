/** `patina template`: renders files from templates and rows, and re-renders them when either changes. */
import { setMaxListeners } from "node:events";
import { unwatchFile, watchFile } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Backoff } from "../../../core/base/backoff.ts";
import { type PatinaClient, PatinaError } from "../../client/client.ts";
import { pause } from "../../client/repeat.ts";
import { CliError, type ExitCode, exitCodes, systemReason } from "../common/exit-codes.ts";
import {
  clientPerNode,
  exitCodeOf,
  hasToken,
  isTokenFixed,
  type NodeFlags,
} from "../common/find-node.ts";
import type { Terminal } from "../common/terminal.ts";
import { confirmChanges } from "./confirmations.ts";
import { FollowUps } from "./follow-up.ts";
import { type FileOptions, type Job, jobsOf, realPath } from "./jobs.ts";
import { LiveAnswers } from "./live-answers.ts";
import { isNodeAway, NoSourceError, RowSource } from "./row-source.ts";
import { type Outcome, runShell, type ShellLimits } from "./shell.ts";
import { replaceFile, setMode, textOfFile } from "./target-file.ts";
import { shownPath, TemplateError, TemplateFile } from "./template-file.ts";

export interface TemplateFlags extends NodeFlags, FileOptions {
  readonly once?: true;
  /** How long to wait for further changes before rendering, in seconds. */
  readonly gather: number;
  /** The least time between two runs of a command, in seconds. */
  readonly commandInterval: number;
  /** The timeout for commands, in seconds. */
  readonly commandTimeout: number;
  readonly allowEmpty?: true;
}

interface Shared {
  readonly clients: readonly PatinaClient[];
  readonly terminal: Terminal;
  readonly followUps: FollowUps;
  readonly limits: ShellLimits;
  readonly flags: TemplateFlags;
  /** Whether the rows are read with an API token, so that not every user of the host may see them. */
  readonly isPrivate: boolean;
}

/** Rejected queries are retried, because they may succeed later, for example after a schema change. */
const firstRetryMs = 1000;
const longestRetryMs = 30_000;
const pollEveryMs = 500;
const catchUpPollMs = 100;
/** An error that lasts is reported again after this time. */
const repeatAfterMs = 30_000;
/** How long to retry a refused token that cannot be reloaded. At first, the node may simply not have learned of the token yet. */
const refusedForMs = 10_000;
/** With `--once`: a node that has just started is ready within this time, even if no peer answers. */
const readyWithinMs = 10_000;

/** @throws CliError */
export async function templateCommand(
  specs: readonly string[],
  flags: TemplateFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const jobs = jobsOf(specs, flags);
  const clients = clientPerNode(flags);
  const stopped = new AbortController();
  setMaxListeners(0, stopped.signal);
  for (const signal of ["SIGINT", "SIGTERM"] as const) {
    process.once(signal, () => stopped.abort(signal));
  }
  const close = (): void => clients.forEach((client) => client.close());
  stopped.signal.addEventListener("abort", close);
  const limits = { seconds: flags.commandTimeout, stopped: stopped.signal };
  const followUps = new FollowUps(limits, flags.commandInterval * 1000);
  const isPrivate = hasToken(flags);
  const shared = { clients, terminal, followUps, limits, flags, isPrivate };
  try {
    if (flags.once !== true) {
      await Promise.all(jobs.map((job) => new LiveTemplate(job, shared, stopped.signal).run()));
      await shared.followUps.finished();
      return exitCodes.ok;
    }
    const codes = await Promise.all(jobs.map((job) => renderOnce(job, shared)));
    if (stopped.signal.aborted)
      return stopped.signal.reason === "SIGINT" ? exitCodes.interrupted : exitCodes.terminated;
    return codes.find((code) => code !== exitCodes.ok) ?? exitCodes.ok;
  } finally {
    // If one template has failed for good, this ends the others.
    stopped.abort();
  }
}

async function renderOnce(job: Job, shared: Shared): Promise<ExitCode> {
  const source = new RowSource(shared.clients);
  const template = new TemplateFile(job.source, async (sql, parameters) => {
    const client = await source.client();
    return await client.query(sql, parameters, { exact: true }).objects().all();
  });
  const untilMs = performance.now() + readyWithinMs;
  for (;;) {
    try {
      const outcome = await followUp(job, await update(template, source, job, shared), shared);
      return outcome === null ? exitCodes.ok : exitCodes.failure;
    } catch (error) {
      if (shared.limits.stopped.aborted) return exitCodes.failure;
      const { cause = error } = error as Error;
      if (!(cause instanceof NoSourceError) || performance.now() > untilMs) {
        complain(job, error, shared);
        return cause instanceof PatinaError ? exitCodeOf(cause) : exitCodes.failure;
      }
      source.discard();
      await sleep(pollEveryMs);
    }
  }
}

/** Renders the template, and replaces the file if all checks pass. @returns whether the file has changed */
async function update(
  template: TemplateFile,
  source: RowSource,
  { target, checks, mode }: Job,
  { flags, limits, isPrivate }: Shared,
): Promise<boolean> {
  const text = await template.render();
  // Partials are known only after rendering.
  if ([...template.files].map(realPath).includes(realPath(target)))
    throw new Error("it is part of the template and would be overwritten");
  const before = await textOfFile(target);
  await source.confirm(flags.allowEmpty !== true && ![null, "", text].includes(before));
  limits.stopped.throwIfAborted();
  if (before === text) {
    if (mode !== null) await setMode(target, mode);
    return false;
  }
  await replaceFile(target, text, { mode, isPrivate }, async (fresh) => {
    for (const check of checks) {
      const outcome = await runShell(check, limits, { NEW_FILE: fresh });
      if (outcome !== null) throw new Error(`the check of the new file ${outcome}: ${check}`);
    }
  });
  return true;
}

class LiveTemplate {
  readonly #job: Job;
  readonly #shared: Shared;
  readonly #signal: AbortSignal;
  readonly #source: RowSource;
  readonly #answers: LiveAnswers;
  readonly #template: TemplateFile;
  readonly #onFileChange = (): void => this.#markDue();
  #watched: ReadonlySet<string> = new Set();
  #isDue = true;
  #wake = (): void => {};
  #lastError: { readonly what: string; readonly reportedMs: number } | null = null;
  #refusedSinceMs: number | null = null;
  #retry: NodeJS.Timeout | undefined;
  readonly #backoff = new Backoff(firstRetryMs, longestRetryMs);
  #isFirst = true;
  /** Counts the file changes that triggered the user's command, so that only the latest one retries a failed command. */
  #changes = 0;
  /** How many renderings have begun, and the number of the last that has succeeded. */
  readonly #renderings = { begun: 0, succeeded: 0 };

  constructor(job: Job, shared: Shared, signal: AbortSignal) {
    this.#job = job;
    this.#shared = shared;
    this.#signal = signal;
    this.#answers = new LiveAnswers(() => this.#markDue());
    this.#source = new RowSource(shared.clients);
    this.#template = new TemplateFile(job.source, async (sql, given) =>
      this.#answers.rows(await this.#source.client(), sql, given),
    );
  }

  /** @throws CliError */
  async run(): Promise<void> {
    this.#signal.addEventListener("abort", () => {
      this.#answers.close();
      this.#wake();
    });
    const client = () => (this.#answers.showsMaintenance ? this.#source.chosen : null);
    const ended = new AbortController();
    void confirmChanges(
      this.#job.target,
      { client, catchUp: () => this.#catchUp(ended.signal) },
      ended.signal,
    );
    try {
      while (!this.#signal.aborted) {
        if (this.#isDue) await this.#render();
        else await new Promise<void>((resolve) => (this.#wake = resolve));
      }
    } finally {
      ended.abort();
      this.#watch(new Set());
    }
  }

  /** Resolves when the file shows the node's present catalog, and its command has taken effect. */
  async #catchUp(signal: AbortSignal): Promise<void> {
    while (!signal.aborted && !(await this.#answers.areCurrent()))
      await pause(catchUpPollMs, signal);
    const { begun } = this.#renderings;
    this.#markDue();
    while (!signal.aborted && this.#renderings.succeeded <= begun)
      await pause(catchUpPollMs, signal);
    if (this.#job.command !== null) await this.#shared.followUps.tookEffect(this.#job.command);
  }

  #markDue(): void {
    this.#isDue = true;
    this.#wake();
  }

  async #render(): Promise<void> {
    // Wait for further changes, except before the first rendering.
    if (!this.#isFirst) await pause(this.#shared.flags.gather * 1000, this.#signal);
    this.#isDue = false;
    this.#answers.begin();
    const rendering = ++this.#renderings.begun;
    try {
      const changed = await update(this.#template, this.#source, this.#job, this.#shared);
      this.#answers.end();
      // The file keeps being updated while the command runs.
      if (changed || this.#isFirst) void this.#followUp(changed);
      else report(this.#job, false, null, this.#shared);
      this.#isFirst = false;
      this.#renderings.succeeded = rendering;
      this.#lastError = this.#refusedSinceMs = null;
      this.#backoff.reset();
    } catch (error) {
      if (!this.#signal.aborted) this.#failed(error);
    } finally {
      this.#watch(this.#signal.aborted ? new Set() : this.#template.files);
    }
  }

  /** Runs the command until it succeeds. Otherwise a proxy would keep its old file until a row changes again. */
  async #followUp(changed: boolean): Promise<void> {
    const { command } = this.#job;
    const change = ++this.#changes;
    if ((await followUp(this.#job, changed, this.#shared)) === null || command === null) return;
    const backoff = new Backoff(firstRetryMs, longestRetryMs);
    for (;;) {
      await pause(backoff.next(), this.#signal);
      const isDone = await this.#shared.followUps.hasSucceeded(command);
      if (isDone || this.#signal.aborted || change !== this.#changes) return;
      if ((await followUp(this.#job, false, this.#shared)) === null) break;
    }
    if (this.#shared.flags.json !== true) this.#shared.terminal.talk(`${command}: it succeeded`);
  }

  #failed(error: unknown): void {
    const { cause = error, message } = error as Error;
    const isAway = isNodeAway(cause);
    const nowMs = performance.now();
    const isRefused = cause instanceof PatinaError && cause.code === "unauthorized";
    this.#refusedSinceMs = isRefused ? (this.#refusedSinceMs ?? nowMs) : null;
    // A service manager restarts the command, and so gives it the new token.
    if (
      nowMs - (this.#refusedSinceMs ?? nowMs) >= refusedForMs &&
      isTokenFixed(this.#shared.flags)
    ) {
      const why =
        "the node keeps refusing the token; with --token-file, a new one needs no restart";
      throw new CliError(exitCodes.unauthorized, why);
    }
    // Not every retry is reported. Numbers in a node's message are ignored, since they change.
    const what = isAway ? (cause as Error).message.replace(/\b\d+\b/g, "") : message;
    if (what !== this.#lastError?.what || nowMs - this.#lastError.reportedMs >= repeatAfterMs) {
      complain(this.#job, error, this.#shared);
      this.#lastError = { what, reportedMs: nowMs };
    }
    if (isAway || cause instanceof PatinaError) {
      this.#answers.close();
      this.#source.discard();
    } else if (error instanceof TemplateError) return;
    else this.#answers.end();
    if (isAway) this.#backoff.ms = pollEveryMs;
    // The token's file may be replaced at any moment, and a refusal costs the node little.
    if (isRefused) this.#backoff.reset();
    clearTimeout(this.#retry);
    this.#retry = setTimeout(() => this.#markDue(), this.#backoff.next()).unref();
  }

  /** Polls, so that it also works for files that are replaced, symlinked or mounted from elsewhere. */
  #watch(files: ReadonlySet<string>): void {
    for (const file of this.#watched) if (!files.has(file)) unwatchFile(file, this.#onFileChange);
    for (const file of files) {
      if (!this.#watched.has(file)) watchFile(file, { interval: pollEveryMs }, this.#onFileChange);
    }
    this.#watched = new Set(files);
  }
}

async function followUp(job: Job, changed: boolean, shared: Shared): Promise<Outcome> {
  const outcome = job.command === null ? null : await shared.followUps.run(job.command);
  report(job, changed, outcome, shared);
  return outcome;
}

function report(
  { target, command }: Job,
  changed: boolean,
  outcome: Outcome,
  { terminal, flags }: Shared,
): void {
  if (flags.json === true) {
    terminal.print(
      JSON.stringify({ file: target, changed, error: outcome && `${command} ${outcome}` }),
    );
  } else if (changed) terminal.talk(`${target}: written`);
  if (outcome !== null && flags.json !== true)
    terminal.complain(`patina: ${command}: it ${outcome}`);
}

function complain({ target }: Job, error: unknown, { terminal, flags }: Shared): void {
  const isExpected =
    error instanceof TemplateError ||
    error instanceof NoSourceError ||
    error instanceof PatinaError;
  const why = isExpected ? error.message : `${shownPath(target)}: ${systemReason(error)}`;
  if (flags.json === true)
    terminal.print(JSON.stringify({ file: target, changed: false, error: why }));
  else terminal.complain(`patina: ${why}; ${target} was not changed`);
}
