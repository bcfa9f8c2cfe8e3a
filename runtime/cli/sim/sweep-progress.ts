/** What a sweep (a scenario run with many seeds) prints while it runs: each failure at once, and how far it has come. */
import { shellWord } from "../../../core/base/shell-word.ts";
import type { Search } from "../../../sim/search/search.ts";
import { formatCount, formatDuration, plural } from "../common/format.ts";
import type { Terminal } from "../common/terminal.ts";
import type { TaskResult } from "./run-task.ts";
import { kindOf } from "./search/failure-kinds.ts";
import type { SweepTally } from "./sweep-report.ts";

/** How often progress is shown: as an updating line on a terminal, otherwise as an occasional log line. */
const lineEveryMs = 100;
const logEveryMs = 30_000;

/** When the sweep ends at the latest; each may be Infinity. */
interface Limits {
  readonly runs: number;
  readonly forMs: number;
}

export class SweepProgress {
  readonly #name: string;
  readonly #limits: Limits;
  readonly #terminal: Terminal;
  readonly #startedMs = performance.now();
  /** The first run of each kind of failure. */
  readonly #firsts = new Map<string, number | undefined>();
  #shownMs = this.#startedMs;
  #made = 0;

  constructor(name: string, limits: Limits, terminal: Terminal) {
    this.#name = name;
    this.#limits = limits;
    this.#terminal = terminal;
  }

  get elapsedMs(): number {
    return performance.now() - this.#startedMs;
  }

  failed(result: TaskResult): void {
    const { run, seed, violations, repro = violations[0]?.repro } = result;
    const kind = kindOf(result);
    const first = this.#firsts.get(kind);
    if (first === undefined) this.#firsts.set(kind, run);
    const text =
      first === undefined
        ? `with ${kind}: ${repro}`
        : `like run ${first}: --seed ${shellWord(seed)}`;
    this.#terminal.clearProgress();
    this.#terminal.talk(`run ${run} failed ${text}`);
  }

  /** Call after each run. */
  show(tally: SweepTally, search: Search | null): void {
    const nowMs = performance.now();
    this.#made++;
    if (nowMs - this.#shownMs < (this.#terminal.live ? lineEveryMs : logEveryMs)) return;
    this.#shownMs = nowMs;
    const { runs, forMs } = this.#limits;
    const perSecond = (this.#made / this.elapsedMs) * 1000;
    const leftMs = Math.min(forMs - this.elapsedMs, ((runs - tally.runs) / perSecond) * 1000);
    const { situations = 0, lately = 0 } = search?.report() ?? {};
    const line = [
      `${this.#name}: ${formatCount(tally.runs)}${runs === Infinity ? "" : ` of ${formatCount(runs)}`} runs`,
      `${perSecond >= 10 ? perSecond.toFixed(0) : perSecond.toFixed(1)}/s`,
      ...(leftMs === Infinity ? [] : [`about ${formatDuration(Math.max(0, leftMs))} left`]),
      tally.failed === 0 ? "none failed" : `${formatCount(tally.failed)} failed`,
      ...(situations === 0
        ? []
        : [`${plural(situations, "situation")} (${formatCount(lately)} new)`]),
    ].join(", ");
    if (this.#terminal.live) this.#terminal.progress(line);
    else this.#terminal.talk(line);
  }
}
