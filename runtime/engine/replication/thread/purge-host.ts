/** Runs the schedule of purges (`core/purge/schedule.ts`) and operators' requests for one, with real clocks and the transport. */
import { setTimeout as sleep } from "node:timers/promises";
import { Backoff } from "../../../../core/base/backoff.ts";
import type { Address } from "../../../../core/base/ids.ts";
import { type MemberErasure, PurgeInquiry } from "../../../../core/purge/inquiry.ts";
import { PurgeSchedule } from "../../../../core/purge/schedule.ts";
import {
  decodePurgeMessage,
  encodePurgeMessage,
  type PurgeMessage,
} from "../../../../core/purge/wire.ts";
import { endsWithin } from "../../../base/process/ends-within.ts";
import type { NetOptions } from "../net-messages.ts";
import type { ReplicaHost } from "./replica-host.ts";

/** The pause between two questions to the members doubles, so that a small cluster answers soon and a large one is spared. */
const askEvery = { leastMs: 125, mostMs: 1000 };

export interface PurgeHostOptions {
  readonly host: ReplicaHost;
  readonly db: NetOptions["db"];
  /** When the database, or the one that it is a copy of, was last empty, by the wall clock. */
  readonly beganMs: number;
  /** Has the store check again which copies of old rows are left, and report. */
  readonly review: () => void;
  readonly eraseHistory: () => void;
  send(to: Address, bytes: Uint8Array): void;
}

export class PurgeHost {
  readonly schedule: PurgeSchedule;
  readonly isOff: boolean;
  readonly #options: PurgeHostOptions;
  readonly #inquiries = new Map<number, PurgeInquiry>();
  /** Begins at the time of the start, so that no answer to an earlier run is taken. */
  #lastId = Date.now();

  constructor(options: PurgeHostOptions) {
    const { host, db, beganMs, review, eraseHistory } = options;
    this.#options = options;
    this.isOff = db.forgetAfterMinutes === 0;
    this.schedule = new PurgeSchedule(
      { monoMs: performance.now(), wallMs: Date.now() },
      {
        replica: host.replica,
        withinMs: db.purgeWithinMinutes * 60_000,
        isOff: this.isOff,
        beganMs,
        review,
        eraseHistory,
        collect: (regional) => host.handle({ type: "collect", regional }),
        send: this.#send,
      },
    );
  }

  get counters(): Record<string, number> {
    return {
      db_purge_timestamp_seconds: (this.schedule.purgedMs ?? 0) / 1000,
      db_unerased_seconds: Math.floor(this.schedule.unerasedForMs(performance.now()) / 1000),
    };
  }

  /** @returns whether this message of the `host` channel was about purges @throws WireError */
  heard(from: Address, bytes: Uint8Array): boolean {
    const message = decodePurgeMessage(bytes);
    if (message?.kind === "progress") this.#inquiries.get(message.id)?.heard(from, message);
    else if (message !== null) this.schedule.heard(performance.now(), from, message);
    return message !== null;
  }

  /**
   * Asks for a purge that covers all writes that the members hold now. Resolves when they are done, cannot purge, or time out.
   * @param isCurrent resolves when the replica knows of all that this node has acknowledged
   */
  async purge(timeoutMs: number, isCurrent: Promise<void>): Promise<MemberErasure[]> {
    const { host } = this.#options;
    const untilMs = performance.now() + timeoutMs;
    const mayAsk = await endsWithin(isCurrent, Math.max(timeoutMs, askEvery.mostMs));
    const id = ++this.#lastId;
    const options = { id, replica: host.replica, schedule: this.schedule, send: this.#send };
    const inquiry = new PurgeInquiry(performance.now(), options);
    // The report then says that no member has answered.
    if (!mayAsk) return inquiry.report(performance.now());
    this.#inquiries.set(id, inquiry);
    host.handle({ type: "hurry" });
    const pause = new Backoff(askEvery.leastMs, askEvery.mostMs);
    do {
      inquiry.ask(performance.now());
      await sleep(pause.next(), undefined, { ref: false });
    } while (!inquiry.isSettled && performance.now() < untilMs);
    this.#inquiries.delete(id);
    return inquiry.report(performance.now());
  }

  readonly #send = (to: Address, message: PurgeMessage): void =>
    this.#options.send(to, encodePurgeMessage(message));
}
