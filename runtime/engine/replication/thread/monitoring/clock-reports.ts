/** Logs when this machine's or a peer's clock is far off, and when the clocks agree again. */
import { regionalAuthor } from "../../../../../core/node/region.ts";
import type { Replica } from "../../../../../core/node/replica.ts";
import type { ClockPeer, ClockWatch } from "./clock-watch.ts";
import type { Reports } from "../reports.ts";

const pollEveryMs = 5000;

/** @param off seconds ahead of most peers; negative if behind */
function clockOff(off: number): string {
  const side = off > 0 ? "ahead of" : "behind";
  return `this machine's clock is ${Math.abs(off)} s ${side} those of its peers: set it, and synchronize it with NTP or chrony`;
}

export function clockPeersOf({ membership, regional }: Replica): ClockPeer[] {
  const running = membership.aliveAddresses().flatMap((one) => membership.memberOf(one) ?? []);
  return running.map(({ name, actor }) => ({
    name,
    actors: regional === null ? [actor] : [actor, regionalAuthor(actor, regional.mark)],
  }));
}

export class ClockReports {
  readonly #reports: Pick<Reports, "log" | "send">;
  readonly #peers: () => readonly ClockPeer[];
  #checkedMs = -Infinity;
  /** Peers whose clocks were reported as off; "" is this machine. */
  #reported: ReadonlySet<string> = new Set();

  constructor(reports: Pick<Reports, "log" | "send">, peers: () => readonly ClockPeer[]) {
    this.#reports = reports;
    this.#peers = peers;
  }

  poll(nowMs: number, clocks: ClockWatch): void {
    if (nowMs - this.#checkedMs < pollEveryMs) return;
    this.#checkedMs = nowMs;
    const reported = new Set<string>();
    let own: number | null = null;
    for (const finding of clocks.findings(nowMs, this.#peers())) {
      const { type, seconds } = finding;
      const key = type === "own" ? "" : finding.peer;
      reported.add(key);
      if (type === "own") own = seconds;
      if (this.#reported.has(key)) continue;
      if (type === "own") this.#reports.log("warn", clockOff(seconds));
      else this.#warnOfPeer(finding.peer, seconds);
    }
    if (own !== null || this.#reported.has(""))
      this.#reports.send({ type: "clock", offSeconds: own });
    if (reported.size === 0 && this.#reported.size > 0) {
      this.#reports.log("info", "the clocks of this machine and its peers agree again");
    }
    this.#reported = reported;
  }

  #warnOfPeer(peer: string, seconds: number): void {
    const side = seconds > 0 ? "ahead of" : "behind";
    const remedy = "set it, and synchronize it with NTP or chrony";
    this.#reports.log("warn", `a peer's clock is far ${side} this machine's: ${remedy}`, {
      peer,
      seconds: Math.abs(seconds),
    });
  }
}
