/** Parses a scenario's `call` fault, which waits for a client's call and strikes while that call is in flight. */
import {
  choice,
  defaulted,
  flag,
  integer,
  key,
  nonEmptyList,
  number,
  object,
  optional,
  text,
} from "./format.ts";
import { node, span } from "./parse-workload.ts";
import { callActions, callMoments, diskFates, maxDurationMs } from "./scenario.ts";

export const callFault = object({
  atMs: span.fromMs,
  on: key("the moment of a call that it waits for", choice(callMoments)),
  action: key("what happens then", choice(callActions)),
  forMs: defaulted("how long the fault lasts", number(0, maxDurationMs), 1000),
  op: optional("the kind of call; default: any", choice(["execute", "query", "request"] as const)),
  match: optional("a part of the call's SQL or route; default: any", text),
  client: optional("the name of the client or program; default: any", text),
  nodes: optional("the nodes that are asked; default: any", nonEmptyList(node)),
  holdsLock: optional("only the calls of a program that holds a lock count", flag, false),
  distinct: optional("of calls with the same statement, only the first counts", flag, false),
  skip: optional("how many such calls pass first", integer(0, 1e9), 0),
  times: optional("how often it strikes", integer(1, 1e9), 1),
  disk: optional("what a crash does to the disk", choice(diskFates), "kept"),
});
