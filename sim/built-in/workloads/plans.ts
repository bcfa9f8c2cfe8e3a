/** How often `sick-hosts` draws each workload, and with which faults. */
import type { WorkloadName } from "../../scenario/workloads.ts";
import { clocksPlan } from "./clocks.ts";
import { commandsPlan } from "./commands.ts";
import { erasurePlan, expiryPlan } from "./erasure.ts";
import { forgeryPlan } from "./forgery.ts";
import { livePlan } from "./live.ts";
import { agreedKeysPlan, expressionsPlan, locksPlan, sessionLocksPlan } from "./locks.ts";
import type { WorkloadPlan } from "./plan.ts";
import { readsPlan } from "./reads.ts";
import { recoveryPlan } from "./recovery.ts";
import { revertsPlan } from "./reverts.ts";
import { seatsPlan } from "./seats.ts";
import { servicePlan } from "./service.ts";
import { talliesPlan } from "./tallies.ts";
import { transfersPlan } from "./transfers.ts";
import { waitersPlan } from "./waiters.ts";

export const workloadPlans: Readonly<Record<WorkloadName, WorkloadPlan>> = {
  service: servicePlan,
  tallies: talliesPlan,
  waiters: waitersPlan,
  seats: seatsPlan,
  "agreed-keys": agreedKeysPlan,
  locks: locksPlan,
  "session-locks": sessionLocksPlan,
  expressions: expressionsPlan,
  reads: readsPlan,
  live: livePlan,
  erasure: erasurePlan,
  expiry: expiryPlan,
  reverts: revertsPlan,
  forgery: forgeryPlan,
  commands: commandsPlan,
  transfers: transfersPlan,
  recovery: recoveryPlan,
  clocks: clocksPlan,
};
