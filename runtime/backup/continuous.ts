/**
 * Backups at an interval, each in a process of its own that gives way to the node. The first one is due when the last
 * is old enough, whoever made it: a node that is started anew does not begin with one. What fails is
 * tried again, soon at first.
 */
import type { BackupConfig, NodeConfig } from "../config/node-config.ts";
import type { Logger } from "../observe/logger.ts";
import { Child } from "../process/child.ts";
import type { BackupOrigin } from "../store/engine/backup-origin.ts";
import type { BackupAnswer, BackupCommand } from "./messages.ts";

export interface ContinuousOptions {
  readonly config: BackupConfig & { readonly target: string };
  readonly db: NodeConfig["db"];
  readonly log: Pick<Logger, "info" | "warn">;
  /** What a backup says of itself. */
  readonly origin: () => BackupOrigin;
  /** Why there is nothing worth a backup yet; null: there is. */
  readonly unready: () => string | null;
}

/** After the first failure; doubled with each further one, up to the interval. */
const againMs = 60_000;
/** A node that is not ready is looked at again after this. */
const lookMs = 5000;
/** A minute may be as long as a backup takes: it is the next one's turn a moment after this one was due. */
const slackMs = 2000;

export class ContinuousBackup {
  readonly #options: ContinuousOptions;
  #child: Child<BackupCommand, BackupAnswer> | null = null;
  #timer: NodeJS.Timeout | null = null;
  #closed = false;
  #beganMs = 0;
  /** In a row. */
  #failed = 0;
  /** For metrics. */
  readonly #counts = {
    backup_timestamp_seconds: 0,
    backup_duration_seconds: 0,
    backup_failing: 0,
    backup_failures_total: 0,
    backups_total: 0,
    backup_damaged_packs_total: 0,
    backup_stored_bytes_total: 0,
  };

  constructor(options: ContinuousOptions) {
    this.#options = options;
    this.#later(lookMs);
  }

  get counts(): Readonly<Record<string, number>> {
    return this.#counts;
  }

  close(): void {
    this.#closed = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#child?.kill();
  }

  get #intervalMs(): number {
    return this.#options.config.intervalMinutes * 60_000;
  }

  #later(delayMs: number): void {
    if (this.#closed) return;
    // Timers take no longer delays than 24 days: then it is looked whether one is due.
    const ms = Math.min(Math.max(delayMs, 0), 2 ** 31 - 1);
    this.#timer = setTimeout(() => this.#begin(), ms).unref();
  }

  #begin(): void {
    const { config, db, origin, unready } = this.#options;
    if (unready() !== null) {
      this.#later(lookMs);
      return;
    }
    const { version, node, cluster } = origin();
    const { target, credentialsFile, keepDays } = config;
    let answer: BackupAnswer = { type: "failed", why: "the process that made it ended" };
    this.#beganMs = performance.now();
    const child = new Child<BackupCommand, BackupAnswer>({
      script: new URL("./main.ts", import.meta.url),
      frame: (told) => {
        answer = told;
        child.kill();
      },
      ended: () => {
        this.#child = null;
        if (!this.#closed) this.#take(answer);
      },
    });
    this.#child = child;
    child.send({
      path: db.path,
      target,
      credentialsFile,
      about: { version, node, cluster, keepDays },
      minAgeMs: this.#intervalMs - slackMs,
    });
  }

  #take(answer: BackupAnswer): void {
    const { log } = this.#options;
    const counts = this.#counts;
    if (answer.type === "failed") {
      this.#failed++;
      counts.backup_failures_total++;
      counts.backup_failing = 1;
      const ms = Math.min(this.#intervalMs, againMs * 2 ** Math.min(this.#failed - 1, 20));
      const { why } = answer;
      log.warn({ why, againSeconds: Math.round(ms / 1000) }, "no backup could be made");
      this.#later(ms);
      return;
    }
    this.#failed = 0;
    counts.backup_failing = 0;
    counts.backup_timestamp_seconds = Math.floor(answer.madeMs / 1000);
    if (answer.type === "made") {
      const { name, bytes, readBytes, storedBytes, notCollected, damagedPacks: packs } = answer;
      const seconds = Math.round(performance.now() - this.#beganMs) / 1000;
      counts.backup_duration_seconds = seconds;
      counts.backup_stored_bytes_total += storedBytes;
      counts.backups_total++;
      log.info({ name, bytes, readBytes, storedBytes, seconds }, "a backup was made");
      counts.backup_damaged_packs_total += packs.length;
      if (packs.length > 0) {
        log.warn({ packs }, "earlier backups have damaged packs; the new backup does not use them");
      }
      if (notCollected !== null) {
        log.warn({ why: notCollected }, "old backups could not be removed");
      }
    }
    this.#later(answer.madeMs + this.#intervalMs - Date.now());
  }
}
