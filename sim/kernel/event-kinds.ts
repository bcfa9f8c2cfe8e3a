/** The kinds of the kernel's events. Each says what its event carries in `a`, `b`, `c` and `ref`. */

/** ref: the packet. */
export const evArrive = 1;
/** a: node, b: token, c: the node's boot when it was set. */
export const evTimer = 2;
/** a: node, c: boot. A busy node is free again. */
export const evFree = 3;
/** a: plane, b: the link, c: boot of the sender. A reliable send times out. */
export const evUnreachable = 4;
/** a: node to notify, b: round trip in µs, c: boot, ref: the peer's address. */
export const evRtt = 5;
/** a: node, c: boot. Time to make the store safe against power loss. */
export const evCheckpoint = 6;
/** a: node. Time to write a delayed `state` line to the trace. */
export const evState = 7;
/** a: index of the workload. */
export const evWorkload = 8;
/** a: index of the planned fault. */
export const evFault = 9;
/** a: index of the nemesis. */
export const evNemesis = 10;
/** Time for the checks to sample the replicas. */
export const evSample = 11;
/** a: index of the hostile peer. */
export const evHostile = 12;
/** a: id of the fault. A fault with a planned end time ends. */
export const evLift = 13;
/** a: node, c: boot. A leave that takes too long is cut short. */
export const evLeaveOver = 14;
/** Time to look for tombstones that can be collected. */
export const evCollect = 15;
/** a: node, b: the node whose disk it takes a snapshot of, c: boot. */
export const evSnapshot = 16;
/** ref: a function to call. */
export const evCall = 32;
