/** The time constants of the watch (the fast failure detector). No profile changes them: network delays are measured instead. */

/** The heartbeat interval. With a tolerated pause of 1 s and the network's delay, a failure must be reported within 2 s. */
export const heartbeatMs = 650;

/** A member counts as answering for this long after any packet from it. */
export const answeringMs = heartbeatMs + 50;

/** The time between two rounds of pings while a failure report may be near, and afterwards. */
export const quickRoundMs = 100;
export const slowRoundMs = 500;

/** The least time between two pings of one member. Pings in a burst would be lost together. */
export const pingGapMs = 40;

/** How long a witness's finding holds, and how long it remembers a watcher's inquiry. Two messages in a row may be lost. */
export const findingMs = 3.5 * slowRoundMs;

/** No failure report is made on a shorter silence, so a packet this recent is newer than what the watcher knew. */
export const freshMs = 1000;

/** For this long after a partition has healed, some watchers may not have noticed yet. */
export const healingMs = 3000;
