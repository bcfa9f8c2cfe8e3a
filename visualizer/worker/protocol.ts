/** The messages between the page and its worker. */
import type { Shift } from "../model/ingest/live-window.ts";
import type { Trace } from "../model/trace.ts";
import type { TraceIndex } from "../model/trace-index.ts";

export type Request =
  | { readonly type: "file"; readonly file: Blob }
  | { readonly type: "url"; readonly url: string }
  | {
      readonly type: "live";
      readonly urls: readonly string[];
      readonly token: string | null;
      /** How many of the latest events are kept; null for the default. */
      readonly maxEvents: number | null;
    }
  | {
      readonly type: "run";
      /** A built-in name, or a scenario file as an object. */
      readonly scenario: string | Readonly<Record<string, unknown>>;
      readonly seed: string;
      readonly nodes: number | null;
    };

export type Reply =
  | {
      readonly type: "progress";
      /** Between 0 and 1; null where the end is not known. */
      readonly share: number | null;
      readonly text: string;
    }
  | {
      readonly type: "trace";
      readonly trace: Trace;
      readonly index: TraceIndex;
      /** False: a live stream, more will come. */
      readonly final: boolean;
      /** The simulator's hash of a run that was made in the page. */
      readonly traceHash: string | null;
      /** How far a live trace has shifted since the last reply, by dropping its oldest events. */
      readonly shift: Shift;
    }
  /** Connection problems of a live trace; null if there are none. */
  | { readonly type: "link"; readonly trouble: string | null }
  | {
      readonly type: "failed";
      readonly why: string;
      /** Whether the node refused the request for lack of a suitable API token. */
      readonly unauthorized: boolean;
    };

/** The buffers inside a message, to hand over instead of copying. */
export function buffersOf(message: unknown): ArrayBuffer[] {
  const buffers = new Set<ArrayBuffer>();
  const visit = (value: unknown): void => {
    if (ArrayBuffer.isView(value)) {
      if (value.buffer instanceof ArrayBuffer && value.byteLength > 0) buffers.add(value.buffer);
    } else if (Array.isArray(value)) {
      // Long lists hold text; only lists of objects hold buffers.
      if (typeof value[0] === "object") for (const item of value) visit(item);
    } else if (typeof value === "object" && value !== null)
      for (const item of Object.values(value)) visit(item);
  };
  visit(message);
  return [...buffers];
}
