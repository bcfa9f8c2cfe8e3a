/** `patina/trace`: the vocabulary of traces, simulated and live. */
export {
  type DropReason,
  type OutdatedReason,
  parseTraceLine,
  type TraceCensus,
  type TraceChange,
  type TraceEvent,
  traceFormat,
  type TraceHeader,
  traceLine,
  type TraceNode,
  type TraceResult,
  type TraceValues,
} from "../../core/trace/trace-event.ts";
export { type TaggedValue, tagValue, untagValue } from "../../core/trace/tagged-value.ts";
