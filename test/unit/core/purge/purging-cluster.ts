/** Replicas that each run a schedule of purges, with stores that erase an era some time after it has become free. */
import type { Address } from "../../../../core/base/ids.ts";
import { type MemberErasure, PurgeInquiry } from "../../../../core/purge/inquiry.ts";
import { PurgeSchedule } from "../../../../core/purge/schedule.ts";
import {
  decodePurgeMessage,
  encodePurgeMessage,
  type PurgeMessage,
} from "../../../../core/purge/wire.ts";
import { Cluster, type ClusterOptions, startMs } from "../node/cluster.ts";

export const withinMs = 120_000;
const stepMs = 1000;

export class PurgingCluster extends Cluster {
  /** Why a node's store does not erase. */
  readonly stuck = new Map<number, string>();
  readonly kept = new Map<number, readonly string[]>();
  readonly erasedEras = new Map<number, number>();
  /** When each node last deleted its history, and why one cannot. */
  readonly historyErasedMs = new Map<number, number>();
  readonly keepsHistory = new Map<number, string>();
  losesQuestion: () => boolean = () => false;
  /** Called after each second. */
  each: () => void = () => {};
  readonly #schedules = new Map<number, PurgeSchedule>();
  #mail: { from: Address; to: Address; bytes: Uint8Array }[] = [];
  #inquiry: PurgeInquiry | null = null;

  constructor(options: ClusterOptions) {
    super(options);
    for (const { n } of this.nodes) this.#begin(n);
    this.watch = ({ n }, effect) => {
      const notice = effect.type === "notify" ? effect.notice : null;
      if (notice?.type === "member") this.schedule(n).retrySoon();
      if (notice?.type === "collected" && notice.why !== null)
        this.schedule(n).failed(this.nowMs, notice.why);
    };
  }

  get rounds(): number {
    const ended = this.nodes.flatMap(({ n }) => this.notices(n, "collected"));
    return ended.filter(({ why }) => why === null).length;
  }

  schedule(n: number): PurgeSchedule {
    return this.#schedules.get(n) as PurgeSchedule;
  }

  override restart(n: number): void {
    super.restart(n);
    this.#begin(n);
  }

  pass(forMs: number): void {
    for (let ms = 0; ms < forMs; ms += stepMs) {
      this.run(stepMs);
      this.#deliver();
      for (const { n, down, store } of this.nodes) {
        if (down) continue;
        const { era, free, erases } = store.collection;
        const whyNotErased = this.stuck.get(n) ?? null;
        if (free && erases === true && whyNotErased === null) this.erasedEras.set(n, era);
        const erasure = {
          erasedEra: this.erasedEras.get(n) ?? 0,
          whyNotErased,
          kept: this.kept.get(n) ?? [],
        };
        this.schedule(n).tick(this.nowMs);
        const news = { purgeable: null, hasGrown: false, reviewedMs: this.nowMs, erasure };
        this.schedule(n).storeReported(this.nowMs, {
          ...news,
          historyErasedMs: this.historyErasedMs.get(n) ?? -Infinity,
          whyHistoryStays: this.keepsHistory.get(n) ?? null,
        });
      }
      this.each();
    }
  }

  purge(n: number, timeoutMs = 30_000): Record<string, Pick<MemberErasure, "state" | "why">> {
    const { replica } = this.node(n);
    const options = { id: this.nowMs, replica, schedule: this.schedule(n), send: this.#sender(n) };
    const inquiry = (this.#inquiry = new PurgeInquiry(this.nowMs, options));
    for (let ms = 0; ms < timeoutMs && !inquiry.isSettled; ms += stepMs) {
      inquiry.ask(this.nowMs);
      this.pass(stepMs);
    }
    this.#mail = [];
    const report = inquiry.report(this.nowMs);
    return Object.fromEntries(report.map(({ address, state, why }) => [address, { state, why }]));
  }

  #begin(n: number): void {
    this.erasedEras.delete(n);
    const schedule = new PurgeSchedule(
      { monoMs: this.nowMs, wallMs: startMs + this.nowMs },
      {
        replica: this.node(n).replica,
        withinMs,
        isOff: false,
        beganMs: startMs,
        review() {},
        eraseHistory: () => {
          if (!this.keepsHistory.has(n)) this.historyErasedMs.set(n, this.nowMs);
        },
        collect: (regional) => this.handle(n, { type: "collect", regional }),
        send: this.#sender(n),
      },
    );
    this.#schedules.set(n, schedule);
  }

  #sender(n: number): (to: Address, message: PurgeMessage) => void {
    const from = this.node(n).identity.address;
    return (to, message) => this.#mail.push({ from, to, bytes: encodePurgeMessage(message) });
  }

  #deliver(): void {
    for (const { from, to, bytes } of this.#mail.splice(0)) {
      const node = this.nodes.find(({ identity }) => identity.address === to);
      const message = decodePurgeMessage(bytes);
      // The last release ignores these messages.
      const hears = node?.down === false && node.identity.protocol === undefined;
      if (!hears || message === null || this.losesQuestion()) continue;
      if (message.kind === "progress") this.#inquiry?.heard(from, message);
      else this.schedule(node.n).heard(this.nowMs, from, message);
    }
  }
}
