/**
 * Makes backups at an interval, each in its own low-priority process. The first is due when the last one is old enough, whichever
 * process made it, so a restart does not trigger a backup. Failures are retried with backoff.
 */
import { backoffMs } from "../../../core/base/backoff.ts";
import { assert } from "../../../core/base/assert.ts";
import type { BackupConfig, NodeConfig } from "../config/node-config.ts";
import type { Logger } from "../observe/logger.ts";
import { type CalledChild, callChild } from "../../base/process/child.ts";
import type { BackupOrigin } from "../store/copies/backup-origin.ts";
import type { BackupAnswer, BackupCalls } from "./messages.ts";

export interface ContinuousOptions {
  readonly config: BackupConfig & { readonly target: string };
  readonly db: NodeConfig["db"];
  readonly log: Pick<Logger, "info" | "warn">;
  /** The metadata that a backup records about its source. */
  readonly origin: () => BackupOrigin;
  /** Why there is nothing worth backing up yet; null if there is. */
  readonly unready: () => string | null;
}

/** Retry delay after the first failure; doubles with each further one, up to the interval. */
const againMs = 60_000;
/** How often a node that is not ready is checked again. */
const pollMs = 5000;
/** Tolerance on the interval, so that a backup that starts slightly early is not skipped. */
const slackMs = 2000;

/**
 * A process that makes no progress for this long is stuck on a hung disk or mount. It would block all later backups, and its open
 * read transaction would keep the write-ahead log growing.
 */
const stalledMs = 600_000;
const minWorkMs = 5;

export class ContinuousBackup {
  readonly #options: ContinuousOptions;
  #child: CalledChild<BackupCalls>["child"] | null = null;
  #timer: NodeJS.Timeout | null = null;
  #closed = false;
  #beganMs = 0;
  /** The number of consecutive failed backups. */
  #failed = 0;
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
    this.#schedule(pollMs);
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

  #schedule(delayMs: number): void {
    if (this.#closed) return;
    // Timer delays are limited to 24 days. When a capped one fires, the child checks whether a backup is due.
    const ms = Math.min(Math.max(delayMs, 0), 2 ** 31 - 1);
    this.#timer = setTimeout(() => this.#begin(), ms).unref();
  }

  #begin(): void {
    assert(this.#child === null, "a node runs one backup process at a time");
    const { config, db, origin, unready } = this.#options;
    if (unready() !== null) {
      this.#schedule(pollMs);
      return;
    }
    const { version, node, cluster } = origin();
    const { target, credentialsFile, keepDays } = config;
    let answer: BackupAnswer = { type: "failed", why: "the backup process exited" };
    this.#beganMs = performance.now();
    const { child, calls } = callChild<BackupCalls>(new URL("./main.ts", import.meta.url), () => {
      clearInterval(watching);
      this.#child = null;
      if (!this.#closed) this.#handleAnswer(answer);
    });
    let workedMs = 0;
    const watching = setInterval(() => {
      const before = workedMs;
      workedMs = child.workedMs() ?? Infinity;
      if (workedMs === Infinity || workedMs - before >= minWorkMs) return;
      const why = `no progress for ${stalledMs / 60_000} minutes; check that ${target} is reachable`;
      answer = { type: "failed", why };
      child.kill();
    }, stalledMs).unref();
    this.#child = child;
    const about = { version, node, cluster, keepDays };
    const minAgeMs = this.#intervalMs - slackMs;
    const command = { path: db.path, target, credentialsFile, about, minAgeMs };
    void calls.call("backUp", command).then((result) => {
      answer = result;
      child.kill();
    });
  }

  #handleAnswer(answer: BackupAnswer): void {
    const { log } = this.#options;
    const counts = this.#counts;
    if (answer.type === "failed") {
      this.#failed++;
      counts.backup_failures_total++;
      counts.backup_failing = 1;
      const ms = backoffMs(againMs, this.#intervalMs, this.#failed - 1);
      const { why } = answer;
      log.warn({ why, againSeconds: Math.round(ms / 1000) }, "no backup could be made");
      this.#schedule(ms);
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
      if (answer.unrelated !== null) {
        const hint = "if this node has lost its database, restore that backup before it expires";
        const fields = { earlier: answer.unrelated, hint };
        log.warn(fields, "the new backup has none of the writes of an earlier one");
      }
      if (notCollected !== null) {
        log.warn({ why: notCollected }, "old backups could not be removed");
      }
    }
    // The clock may have been set back since the backup got its date.
    this.#schedule(this.#intervalMs - Math.max(0, Date.now() - answer.madeMs));
  }
}
