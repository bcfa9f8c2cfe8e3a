/** What the parts of the live query engine share. `live-engine.ts` puts it together. */
import type { Background } from "./scheduling/background.ts";
import type { Listeners } from "./delivery/engine-subscribers.ts";
import type { LiveLog } from "../live-log.ts";
import type { LiveAnswer } from "../messages.ts";
import type { Publisher } from "./delivery/publisher.ts";
import type { QueryRunner } from "./scheduling/query-runner.ts";
import type { Subscriptions } from "./subscriptions.ts";
import type { Turns } from "./scheduling/rerun-scheduler.ts";

export interface EngineParts {
  readonly send: (answer: LiveAnswer) => void;
  readonly runner: QueryRunner;
  readonly log: LiveLog;
  readonly subscriptions: Subscriptions;
  readonly listeners: Listeners;
  readonly turns: Turns;
  readonly publisher: Publisher;
  readonly background: Background;
}
