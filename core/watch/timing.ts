/** The times that the parts of the watch share. No profile changes them: what depends on the network is measured. */

/** As rare as a failure report within two seconds allows: this, a tolerated pause of a second, and the way around the world. */
export const heartbeatMs = 650;

/** A member counts as answering for this long after any packet from it. */
export const answeringMs = heartbeatMs + 50;

/** The time between two rounds of pings while a failure report may be near, and afterwards. */
export const quickRoundMs = 100;
export const slowRoundMs = 500;

/** The least time between two pings of one member. Pings in a burst would be lost together. */
export const pingGapMs = 40;

/** How long a finding holds, and a witness remembers an inquiry. Two of them in a row may be lost. */
export const findingMs = 3.5 * slowRoundMs;

/** No failure report is made on a shorter silence, so a packet this recent is newer than what the watcher knew. */
export const freshMs = 1000;

/** For this long after a cut has healed, some watchers may not have noticed yet. */
export const healingMs = 3000;
