/**
 * Queues the commands that the network thread sends to the writer process. Requests of the replication protocol go before upkeep
 * (maintenance of the file), but upkeep waits only for a bounded time.
 */
import type { StoreAnswer, StoreCommand } from "../messages.ts";
import { handlingOf } from "../../service/operator-command.ts";

export type Lane = "remote" | "upkeep";

export interface Job {
  readonly command: StoreCommand;
  readonly queuedMs: number;
  done(answer: StoreAnswer): void;
}

/** Whether the command may change the database. */
export function changes(command: StoreCommand): boolean {
  if (command.type === "revert") return command.job.applies;
  if (command.type !== "protocol") return ["migrate", "operate", "backfill"].includes(command.type);
  const { type } = command.request;
  // A purge round leaves upkeep to do.
  return type === "receive" || type === "mergeRows" || type === "keepCollection";
}

/**
 * What to do when a command fails because of a bug. A change may have been committed first, and restarting
 * the writer process brings the node up to date. The node exits only if its identity is in doubt.
 */
export function afterBug(command: StoreCommand): "continue" | "restart" | "end" {
  if (
    ["info", "check", "planSchema", "origins", "rowState", "actorOf", "upkeep"].includes(
      command.type,
    )
  )
    return "continue";
  if (command.type === "revert") return "restart";
  return changes(command) || command.type === "ranges" ? "restart" : "end";
}

/** Whether the command is safe to resend after a crash of the writer process, which may already have run it. */
export function mayRepeat(sent: StoreCommand): boolean {
  // A revert was planned in advance, and its plan would not account for the versions that the first run wrote.
  if (sent.type === "revert") return false;
  return sent.type !== "operate" || handlingOf[sent.command.type].isRepeatable;
}

/** The longest that upkeep waits behind protocol requests. */
const maxUpkeepWaitMs = 2000;

export class JobQueue {
  readonly #remote: Job[] = [];
  readonly #upkeep: Job[] = [];

  get remote(): number {
    return this.#remote.length;
  }

  add(lane: Lane, job: Job): void {
    (lane === "remote" ? this.#remote : this.#upkeep).push(job);
  }

  /** Requeues the unfinished jobs of a dead process, at the front and in order. */
  putBack(jobs: readonly Job[]): void {
    this.#remote.unshift(...jobs);
  }

  /** Removes all jobs, for a store that is gone. */
  takeAll(): Job[] {
    return [...this.#remote.splice(0), ...this.#upkeep.splice(0)];
  }

  /** @param idle whether the store has no job in flight */
  next(nowMs: number, idle: boolean): Job | null {
    const upkeep = this.#upkeep[0];
    if (upkeep !== undefined && nowMs - upkeep.queuedMs > maxUpkeepWaitMs) {
      return this.#upkeep.shift() ?? null;
    }
    const job = this.#remote.shift();
    if (job !== undefined) return job;
    return idle ? (this.#upkeep.shift() ?? null) : null;
  }
}
