/** Numbers the changes of a subscription, writes them to the log, and then sends them. */
import { assert } from "../../../../../core/base/assert.ts";
import type { LiveChange } from "../../../../client/wire/live-row.ts";
import { minKept, type LiveLog } from "../../live-log.ts";
import type { LiveAnswer, ActorVersions } from "../../messages.ts";
import type { ResultChange } from "../../../../client/wire/result-list.ts";
import { partsOf, type Steps } from "../../../../client/wire/steps.ts";
import type { Subscription } from "../subscription.ts";

export class Publisher {
  readonly #log: LiveLog;
  readonly #send: (answer: LiveAnswer) => void;
  readonly #changesOfMessage: number;
  /** Messages that are sent once the log has been written. */
  #unsent: LiveAnswer[] = [];

  constructor(log: LiveLog, send: (answer: LiveAnswer) => void, changesOfMessage: number) {
    this.#log = log;
    this.#send = send;
    this.#changesOfMessage = changesOfMessage;
  }

  /** @param versions those that the rows reflect after these changes. They are sent with the last change. */
  *publish(live: Subscription, found: readonly ResultChange[], versions: ActorVersions): Steps {
    const { n: subscription } = live;
    let left = found.length;
    for (const part of left === 0 ? [[]] : partsOf(found, this.#changesOfMessage)) {
      if (left < found.length) yield;
      left -= part.length;
      // Versions mark the end of a run for clients, so they follow any changes, even if none is new (a local table).
      const news =
        left === 0 && live.wantVersions
          ? (changedVersions(live.versions, versions) ?? (part.length > 0 ? {} : null))
          : null;
      const changes = part.map((one): LiveChange => ({ ...one, change: ++live.lastChange }));
      this.#log.add(subscription, changes, Date.now());
      // Later subscribers read these changes from the log.
      if (live.listeners.size > 0 && (changes.length > 0 || news !== null))
        this.#unsent.push({ type: "changes", subscription, changes, versions: news });
    }
    live.versions = versions;
    // Keeps the replay at startup proportional to the number of rows.
    const since = live.lastChange - live.keptChange;
    if (since > minKept && since > minKept + 2 * live.query.result.size) yield* this.keepRows(live);
  }

  /** Stores the rows, so that the changes so far are not needed to restore them. */
  *keepRows(live: Subscription): Steps {
    const { n, query, lastChange } = live;
    yield* this.#log.keepRows(n, query.result, lastChange);
    assert(live.lastChange === lastChange, "no changes are published while the rows are stored");
    live.keptChange = lastChange;
  }

  /** Sends a message after the changes published so far. */
  later(answer: LiveAnswer): void {
    this.#unsent.push(answer);
  }

  flush(): void {
    this.#log.flush();
    const unsent = this.#unsent;
    this.#unsent = [];
    for (const answer of unsent) this.#send(answer);
  }
}

/** The versions that differ from `before`; null if none do. */
function changedVersions(before: ActorVersions, now: ActorVersions): ActorVersions | null {
  if (before === now) return null;
  const news = Object.entries(now).filter(([actor, version]) => before[actor] !== version);
  return news.length === 0 ? null : Object.fromEntries(news);
}
