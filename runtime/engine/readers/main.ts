/** A reader process: answers queries on read-only connections, one step at a time. */
import { freeWhenAsked } from "../../base/process/idle-gc.ts";
import { childHeapGrowsPercent, tuneOnceStarted } from "../../base/process/v8-options.ts";
import { ParentPipe } from "../../base/process/parent-pipe.ts";
import type { ReaderCommand } from "./messages.ts";
import { ReaderServer } from "./reader-server.ts";

const server = new ReaderServer((answer) => pipe.send(answer));
const pipe: ParentPipe<ReaderCommand> = new ParentPipe((command) => server.take(command));

tuneOnceStarted(childHeapGrowsPercent);
freeWhenAsked();
