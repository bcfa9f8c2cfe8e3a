/** The entry point of the offload process, which translates statements and converts values that are too long for the main thread. */
import { setFlagsFromString } from "node:v8";
import { freeWhenAsked } from "../../base/process/idle-gc.ts";
import { serveParent } from "../../base/process/parent-pipe.ts";
import { childHeapGrowsPercent, tuneOnceStarted } from "../../base/process/v8-options.ts";
import { offloadCalls } from "./offload/jobs.ts";

// Optimizing the parser's WebAssembly would take 20 MB. At run time, --liftoff-only does not prevent it.
setFlagsFromString("--no-wasm-tier-up");
setFlagsFromString("--no-wasm-dynamic-tiering");
// Each statement leaves a large tree as garbage.
setFlagsFromString("--optimize-for-size");

serveParent(offloadCalls);
tuneOnceStarted(childHeapGrowsPercent);
freeWhenAsked();
