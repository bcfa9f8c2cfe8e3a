/** The process that translates long statements and converts long values. */
import { freeWhenAsked } from "../process/idle-gc.ts";
import { serveParent } from "../process/parent-pipe.ts";
import { childHeapGrowsPercent, tuneOnceStarted } from "../process/v8-options.ts";
import { offloadCalls } from "./offload/jobs.ts";

serveParent(offloadCalls);
tuneOnceStarted(childHeapGrowsPercent);
freeWhenAsked();
