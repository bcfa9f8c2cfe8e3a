import type { Gated } from "../../runtime/engine/service/readable.ts";

/** For stand-ins of a node that has a complete copy of the data. */
export const alwaysReadable: Gated = { unreadable: null, awaitReadable: () => Promise.resolve() };
