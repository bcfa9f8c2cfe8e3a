/** The components that the parts of the live query engine share. `live-engine.ts` creates them. */
import type { Background } from "./scheduling/background.ts";
import type { EngineSubscribers } from "./delivery/engine-subscribers.ts";
import type { LiveLog } from "../live-log.ts";
import type { LiveAnswer } from "../messages.ts";
import type { Publisher } from "./delivery/publisher.ts";
import type { QueryRunner } from "./scheduling/query-runner.ts";
import type { Subscriptions } from "./subscriptions.ts";
import type { RerunScheduler } from "./scheduling/rerun-scheduler.ts";

export interface EngineParts {
  readonly send: (answer: LiveAnswer) => void;
  readonly runner: QueryRunner;
  readonly log: LiveLog;
  readonly subscriptions: Subscriptions;
  readonly listeners: EngineSubscribers;
  readonly scheduler: RerunScheduler;
  readonly publisher: Publisher;
  readonly background: Background;
}
