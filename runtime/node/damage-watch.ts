/**
 * Keeps a node from being ready once its database is found corrupt. Any process reports that in a *note* file, polled here
 * (`engine/store/file/damage-note.ts`). An empty note is only a suspicion and is verified first, so that no client's statement can
 * take an intact node out of service.
 */
import { existsSync } from "node:fs";
import { readFile, rm } from "node:fs/promises";
import { type CalledChild, callChild } from "../base/process/child.ts";
import { afterDamage } from "../base/sqlite/store-error.ts";
import type { Logger } from "../engine/observe/logger.ts";
import type { DamageCalls } from "../engine/readers/damage-main.ts";
import type { DamageVerdict } from "../engine/readers/find-damage.ts";
import { damageNoteOf } from "../engine/store/file/damage-note.ts";
import { damagedText } from "./problems/host.ts";

const lookMs = 1000;
/** The pause between two checks, each of which reads the whole file. */
const restMs = 60_000;

export class DamageWatch {
  /** Why the node is not ready; null if nothing is known against its file. */
  unready: string | null = null;
  readonly #path: string;
  readonly #note: string;
  readonly #log: Logger;
  #timer: NodeJS.Timeout | undefined;
  #child: CalledChild<DamageCalls>["child"] | null = null;
  #isClosed = false;

  constructor(path: string, log: Logger) {
    this.#path = path;
    this.#note = damageNoteOf(path);
    this.#log = log;
  }

  /** Call once the database is open. A damage note from an earlier run only causes a check: the file may have been replaced. */
  start(): void {
    if (!existsSync(this.#note)) return this.#lookAfter(lookMs);
    this.unready = "the node is checking its database, because it met damage before this start";
    void this.#check().then((verdict) => this.#conclude(verdict));
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
    this.#child?.kill();
  }

  #lookAfter(delayMs: number): void {
    if (!this.#isClosed) this.#timer = setTimeout(() => void this.#look(), delayMs).unref();
  }

  async #look(): Promise<void> {
    if (!existsSync(this.#note)) return this.#lookAfter(lookMs);
    const why = await readFile(this.#note, "utf8").catch(() => "");
    if (this.#isClosed) return;
    const isProven = why !== "" && this.unready === null;
    await this.#conclude(isProven ? { type: "damaged", why } : await this.#check());
  }

  #check(): Promise<DamageVerdict> {
    this.#log.warn({}, "damage was reported; checking the whole database");
    return new Promise((resolve) => {
      const script = new URL("../engine/readers/damage-main.ts", import.meta.url);
      const { child, calls } = callChild<DamageCalls>(script, () =>
        resolve({ type: "unknown", why: "the checking process exited" }),
      );
      this.#child = child;
      void calls.call("findDamage", this.#path).then((verdict) => {
        resolve(verdict);
        child.kill();
      });
    });
  }

  async #conclude(verdict: DamageVerdict): Promise<void> {
    this.#child = null;
    if (this.#isClosed) return;
    switch (verdict.type) {
      case "damaged":
        this.unready = damagedText;
        this.#log.error({ what: verdict.why }, `${damagedText}: ${afterDamage}`);
        return;
      case "unknown":
        this.#log.warn({ why: verdict.why }, "could not check the database for damage");
        break;
      case "intact":
        this.unready = null;
        this.#log.info({}, "the check found no damage");
        // A note that cannot be removed only causes another check.
        await rm(this.#note, { force: true }).catch(() => {});
        break;
    }
    this.#lookAfter(restMs);
  }
}
