/** A folder on which every process started with `environment` is watched, so that its power can be cut. */
import { execFileSync, spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import {
  mkdirSync,
  readdirSync,
  readlinkSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { DiskImage, type Fate } from "./disk-image.ts";

/** As `disk-log.c` has it. */
const logDescriptor = 700;

const source = fileURLToPath(new URL("disk-log.c", import.meta.url));

/** Why no disk can be watched here; null: one can. */
export function whyNoRecordedDisk(): string | null {
  if (process.platform !== "linux")
    return "system calls are watched with LD_PRELOAD, as Linux has it";
  const { status } = spawnSync("cc", ["--version"], { stdio: "ignore" });
  return status === 0 ? null : "there is no C compiler cc";
}

export class RecordedDisk {
  /** Where the files are. */
  readonly path: string;
  /** Of processes that are watched. */
  readonly environment: NodeJS.ProcessEnv;
  readonly #dir: string;
  readonly #log: string;
  /** Names this run of the machine. */
  readonly #boot: string;
  #image: DiskImage;

  /**
   * @param dir is made; what is to be on the disk goes to `path`, and is there for good after `settle`.
   * @param syncUs how long a sync takes
   */
  constructor(dir: string, syncUs = 200) {
    mkdirSync(dir, { recursive: true });
    this.#dir = realpathSync(dir);
    this.path = join(this.#dir, "disk");
    this.#log = join(this.#dir, "log");
    this.#boot = join(this.#dir, "boot");
    mkdirSync(this.path);
    const library = join(this.#dir, "disk-log.so");
    execFileSync("cc", ["-shared", "-fPIC", "-O2", "-o", library, source, "-ldl"]);
    this.environment = {
      LD_PRELOAD: library,
      PATINA_DISK_ROOT: this.path,
      PATINA_DISK_LOG: this.#log,
      PATINA_DISK_SYNC_US: String(syncUs),
      PATINA_DISK_BOOT: this.#boot,
    };
    this.#startMachine();
    this.#image = new DiskImage(this.path, this.#log);
  }

  /** All that is there now is on the disk. Nobody writes meanwhile. */
  settle(): void {
    rmSync(this.#log, { force: true });
    this.#image = new DiskImage(this.path, this.#log);
  }

  /** Names this moment: what is synced by now is there after any cut from here on. */
  get moment(): number {
    return statSync(this.#log, { throwIfNoEntry: false })?.size ?? 0;
  }

  /** Writes to the new folder `to` what is left of the files when the power fails at `moment`, which is none before the last. */
  cut(moment: number, to: string, fate: Fate, random: () => number): void {
    this.#image.advance(moment);
    this.#image.cut(to, fate, random);
  }

  /** Resolves when every process that was watched is gone. */
  async left(): Promise<void> {
    while (watched(this.#log)) await sleep(10);
  }

  /** Processes were killed, and others go on with what they find. */
  goOn(): void {
    this.#image.advance(this.moment);
    this.#image.adopt();
  }

  /** The power fails, after all processes were killed: `path` has what is left, and the machine starts anew. */
  fail(fate: Fate, random: () => number): void {
    const left = join(this.#dir, "left");
    this.cut(this.moment, left, fate, random);
    rmSync(this.path, { recursive: true });
    renameSync(left, this.path);
    this.settle();
    this.#startMachine();
  }

  #startMachine(): void {
    writeFileSync(this.#boot, `${randomUUID()}\n`);
  }
}

/** Each process that is watched holds the log open, under a number of its own choice. */
function watched(log: string): boolean {
  return readdirSync("/proc").some((pid) => {
    try {
      return /^\d/.test(pid) && readlinkSync(`/proc/${pid}/fd/${logDescriptor}`) === log;
    } catch {
      return false;
    }
  });
}
