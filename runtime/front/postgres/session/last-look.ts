/**
 * Tools such as dbmate read their table of applied migrations through one connection, close it, and migrate through the next. So
 * when a session with `patina.migration = on` closes having only read, this class passes the record of its reads to the sessions
 * that connect right after it. They can then detect that another node's migration has outdated those reads (TU12).
 */
import { machineMs } from "../../../base/process/clock.ts";
import type { Read } from "./session-reads.ts";

/** A session that connects later belongs to another run of the tool. */
const followsMs = 2000;

export class LastLook {
  #reads: ReadonlyMap<string, Read> = new Map();
  #closedMs = -Infinity;

  /** @param reads see `SessionReads.latest` */
  leave(reads: ReadonlyMap<string, Read>): void {
    this.#reads = reads;
    this.#closedMs = machineMs();
  }

  /** For a session that connects now; null if it follows none. */
  get reads(): ReadonlyMap<string, Read> | null {
    return machineMs() - this.#closedMs < followsMs ? this.#reads : null;
  }
}
