/** `patina template`: renders files from templates and rows, and re-renders them when either changes. */
import { realpathSync, statSync, unwatchFile, watchFile } from "node:fs";
import { dirname, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { PatinaClient } from "../../client/client.ts";
import { PatinaError } from "../../client/connection.ts";
import { type ExitCode, exitCodes, systemReason, usageError } from "../exit-codes.ts";
import { exitCodeOf, type NodeFlags, withNode } from "../node/find-node.ts";
import type { Terminal } from "../terminal.ts";
import { FollowUps, type Outcome } from "./follow-up.ts";
import { LiveAnswers, shownRow } from "./live-answers.ts";
import { replaceFile } from "./target-file.ts";
import { shownPath, TemplateError, TemplateFile } from "./template-file.ts";

export interface TemplateFlags extends NodeFlags {
  readonly once?: true;
  /** Seconds. */
  readonly gather: number;
  readonly json?: true;
}

/** `SRC:DST[:COMMAND]`. */
interface Job {
  readonly source: string;
  readonly target: string;
  readonly command: string | null;
}

interface Shared {
  readonly client: PatinaClient;
  readonly terminal: Terminal;
  readonly followUps: FollowUps;
  readonly flags: TemplateFlags;
}

/** A query that the node rejects may succeed later, for example after a schema change. */
const firstRetryMs = 1000;
const longestRetryMs = 30_000;
const lookEveryMs = 500;

/** @throws CliError */
export async function templateCommand(
  specs: readonly string[],
  flags: TemplateFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const jobs = specs.map(jobOf);
  const targets = jobs.map(({ target }) => realPath(target));
  const twice = jobs.find(({ target }, i) => targets.indexOf(realPath(target)) !== i);
  if (twice !== undefined) throw usageError(`two templates write ${twice.target}`);
  const overwritten = jobs.find(({ source }) => targets.includes(realPath(source)));
  if (overwritten !== undefined) {
    throw usageError(
      `the template ${overwritten.source} would be overwritten; name another output file`,
    );
  }
  return await withNode(flags, async (client) => {
    const shared = { client, terminal, followUps: new FollowUps(), flags };
    if (flags.once === true) return await renderOnce(jobs, shared);
    await follow(jobs, shared);
    return exitCodes.ok;
  });
}

/** @throws CliError */
function jobOf(spec: string): Job {
  const [, source = "", target = "", command = ""] =
    /^([^:]+):([^:]+)(?::(.+))?$/s.exec(spec) ?? [];
  if (source === "") throw usageError(`${JSON.stringify(spec)} is not SRC:DST or SRC:DST:COMMAND`);
  try {
    statSync(source);
    statSync(dirname(target));
  } catch (error) {
    throw usageError(`${(error as NodeJS.ErrnoException).path}: ${systemReason(error)}`);
  }
  if (statSync(target, { throwIfNoEntry: false })?.isDirectory() === true) {
    throw usageError(`${target} is a folder; name a file in it`);
  }
  return { source, target, command: command === "" ? null : command };
}

/** With links resolved, if the file exists. */
function realPath(path: string): string {
  try {
    return realpathSync(path);
  } catch {
    return resolve(path);
  }
}

/** Partials are known only after rendering. @throws Error if the output file is one of them */
async function rendered(template: TemplateFile, { target }: Job): Promise<string> {
  const text = await template.render();
  if (![...template.files].map(realPath).includes(realPath(target))) return text;
  throw new Error("it is part of the template and would be overwritten");
}

async function renderOnce(jobs: readonly Job[], shared: Shared): Promise<ExitCode> {
  const { client } = shared;
  const codes = await Promise.all(
    jobs.map(async (job): Promise<ExitCode> => {
      const template = new TemplateFile(job.source, async (sql, parameters) => {
        const rows = await client.query(sql, parameters).objects().all();
        return rows.map(shownRow);
      });
      try {
        const outcome = await write(job, await rendered(template, job), true, shared);
        return outcome === null ? exitCodes.ok : exitCodes.failure;
      } catch (error) {
        complain(job, error, shared);
        const { cause } = error as Error;
        return cause instanceof PatinaError ? exitCodeOf(cause) : exitCodes.failure;
      }
    }),
  );
  return codes.find((code) => code !== exitCodes.ok) ?? exitCodes.ok;
}

/** Keeps the files up to date until SIGINT or SIGTERM. */
async function follow(jobs: readonly Job[], shared: Shared): Promise<void> {
  const stopped = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM"] as const) {
    process.once(signal, () => stopped.abort());
  }
  await Promise.all(jobs.map((job) => new LiveTemplate(job, shared, stopped.signal).run()));
}

class LiveTemplate {
  readonly #job: Job;
  readonly #shared: Shared;
  readonly #signal: AbortSignal;
  readonly #answers: LiveAnswers;
  readonly #template: TemplateFile;
  readonly #onFileChange = (): void => this.#markDue();
  #watched: ReadonlySet<string> = new Set();
  #isDue = true;
  #wake = (): void => {};
  #lastError: string | null = null;
  #retryMs = firstRetryMs;
  #isFirst = true;

  constructor(job: Job, shared: Shared, signal: AbortSignal) {
    this.#job = job;
    this.#shared = shared;
    this.#signal = signal;
    this.#answers = new LiveAnswers(shared.client, () => this.#markDue());
    this.#template = new TemplateFile(job.source, (sql, given) => this.#answers.rows(sql, given));
  }

  async run(): Promise<void> {
    this.#signal.addEventListener("abort", () => {
      this.#answers.close();
      this.#wake();
    });
    while (!this.#signal.aborted) {
      if (this.#isDue) await this.#render();
      else await new Promise<void>((resolve) => (this.#wake = resolve));
    }
    this.#watch(new Set());
  }

  #markDue(): void {
    this.#isDue = true;
    this.#wake();
  }

  async #render(): Promise<void> {
    // Wait for further changes, except before the first rendering.
    if (!this.#isFirst)
      await sleep(this.#shared.flags.gather * 1000, null, { signal: this.#signal }).catch(() => {});
    this.#isDue = false;
    this.#answers.begin();
    try {
      const text = await rendered(this.#template, this.#job);
      this.#answers.end();
      if (this.#signal.aborted) return;
      await write(this.#job, text, this.#isFirst, this.#shared);
      this.#isFirst = false;
      this.#lastError = null;
      this.#retryMs = firstRetryMs;
    } catch (error) {
      if (!this.#signal.aborted) this.#failed(error);
    } finally {
      this.#watch(this.#signal.aborted ? new Set() : this.#template.files);
    }
  }

  #failed(error: unknown): void {
    const { cause, message } = error as Error;
    // Report an error once, however often the rendering is retried.
    if (message !== this.#lastError) complain(this.#job, error, this.#shared);
    this.#lastError = message;
    if (error instanceof TemplateError && !(cause instanceof PatinaError)) return;
    setTimeout(() => this.#markDue(), this.#retryMs).unref();
    this.#retryMs = Math.min(2 * this.#retryMs, longestRetryMs);
  }

  /** Polls, so that it also works for files that are replaced, symlinked or mounted from elsewhere. */
  #watch(files: ReadonlySet<string>): void {
    for (const file of this.#watched) if (!files.has(file)) unwatchFile(file, this.#onFileChange);
    for (const file of files) {
      if (!this.#watched.has(file)) watchFile(file, { interval: lookEveryMs }, this.#onFileChange);
    }
    this.#watched = new Set(files);
  }
}

/** @param always runs the command even if the file is unchanged. */
async function write(
  { target, command }: Job,
  text: string,
  always: boolean,
  { terminal, followUps, flags }: Shared,
): Promise<Outcome> {
  const changed = await replaceFile(target, text);
  const outcome = command === null || !(changed || always) ? null : await followUps.run(command);
  if (flags.json === true) {
    terminal.print(
      JSON.stringify({ file: target, changed, error: outcome && `${command} ${outcome}` }),
    );
  } else if (changed) terminal.talk(`${target}: written`);
  if (outcome !== null && flags.json !== true)
    terminal.complain(`patina: ${command}: it ${outcome}`);
  return outcome;
}

function complain({ target }: Job, error: unknown, { terminal, flags }: Shared): void {
  const why =
    error instanceof TemplateError ? error.message : `${shownPath(target)}: ${systemReason(error)}`;
  if (flags.json === true)
    terminal.print(JSON.stringify({ file: target, changed: false, error: why }));
  else terminal.complain(`patina: ${why}; ${target} stays as it is`);
}
