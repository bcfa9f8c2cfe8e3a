/** The workloads of the simulator's built-in test application. `../application/workload.ts` says what one consists of. */
import type { WorkloadName } from "../../../../sim/scenario/workloads.ts";
import type { Workload } from "../application/workload.ts";
import { agreedKeys } from "./agreed-keys/workload.ts";
import { clocks } from "./clocks/workload.ts";
import { commands } from "./commands/workload.ts";
import { erasure, expiry } from "./erasure/workload.ts";
import { expressions } from "./expressions/workload.ts";
import { forgery } from "./forgery/workload.ts";
import { live } from "./live/workload.ts";
import { locks } from "./locks/workload.ts";
import { reads } from "./reads/workload.ts";
import { recovery } from "./recovery/workload.ts";
import { reverts } from "./reverts/workload.ts";
import { seats } from "./seats/workload.ts";
import { service } from "./service/workload.ts";
import { sessionLocks } from "./session-locks/workload.ts";
import { tallies } from "./tallies/workload.ts";
import { transfers } from "./transfers/workload.ts";
import { waiters } from "./waiters/workload.ts";

export const workloads: Readonly<Record<WorkloadName, Workload>> = {
  service,
  tallies,
  waiters,
  seats,
  "agreed-keys": agreedKeys,
  locks,
  "session-locks": sessionLocks,
  expressions,
  reads,
  live,
  erasure,
  expiry,
  reverts,
  forgery,
  commands,
  transfers,
  recovery,
  clocks,
};
