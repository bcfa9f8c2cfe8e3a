import type { Bounds } from "../../application/deadlines.ts";

/** Each symptom of the workload `service`, with its check and the seconds it may last. See `docs/reference/whole-nodes.md`. */
export const bounds = {
  reads: ["progress", 10],
  writes: ["progress", 20],
  "migrated-writes": ["progress", 20],
  "serial-writes": ["progress", 20],
  locks: ["progress", 30],
  migration: ["progress", 30],
  join: ["progress", 30],
  "idle-session": ["progress", 35],
  "hung-writer": ["progress", 15],
  "busy-unready": ["progress", 5],
  "failed-check": ["discovery", 3],
  flap: ["discovery", 3],
  "failed-check-stalled": ["discovery", 5],
  "dead-service": ["discovery", 10],
  "dead-host": ["discovery", 15],
  "dead-host-alone": ["discovery", 40],
  "healthy-service": ["discovery", 15],
  "live-query": ["discovery", 10],
  unreported: ["problems", 15],
  unnamed: ["problems", 15],
  groundless: ["problems", 30],
} as const satisfies Bounds<string>;

export type Symptom = keyof typeof bounds;
