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
/** ref: a function to call. */
export const evCall = 32;
