/** All regressions that have a stored schedule. */
import { joining } from "./joining.ts";
import { purging } from "./purging.ts";
import { simulator } from "./simulator.ts";
import { spreading } from "./spreading.ts";

export const regressions = [...joining, ...purging, ...simulator, ...spreading];
