/** Runs commands after files are written. Templates that name the same command share one run. */
import { spawn } from "node:child_process";

/** Files written within this time share one run of the command. */
const gatherMs = 50;
/** A command that runs longer is killed. */
const longestMs = 300_000;

/** Null on success; otherwise how the command failed. */
export type Outcome = string | null;

export class FollowUps {
  readonly #waiting = new Map<string, Promise<Outcome>>();
  /** Commands run one at a time, so that two reloads of one program cannot overlap. */
  #last: Promise<unknown> = Promise.resolve();

  /** Schedules a run of the command that starts after all writes so far. */
  run(command: string): Promise<Outcome> {
    const known = this.#waiting.get(command);
    if (known !== undefined) return known;
    const begins = Promise.all([this.#last, new Promise((done) => setTimeout(done, gatherMs))]);
    const outcome = begins.then(() => {
      this.#waiting.delete(command);
      return runShell(command);
    });
    this.#waiting.set(command, outcome);
    this.#last = outcome;
    return outcome;
  }
}

/** The command's output goes to standard error, because standard output is for our own results. */
function runShell(command: string): Promise<Outcome> {
  return new Promise((resolve) => {
    const child = spawn(command, { shell: true, stdio: ["ignore", 2, 2], timeout: longestMs });
    child.on("error", (error) => resolve(`could not be run: ${error.message}`));
    child.on("close", (code, signal) => {
      if (code === 0) resolve(null);
      else resolve(code === null ? `was ended by ${signal}` : `ended with ${code}`);
    });
  });
}
