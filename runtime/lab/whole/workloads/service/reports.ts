/** What the client programs of the simulated workload `service` report to its checker. */
import type { Problem } from "../../../../client/client.ts";

export const lookupWays = ["SQL", "DNS", "Consul's API", "a live query"] as const;
export type Way = (typeof lookupWays)[number];
export type Writer = "writes" | "migrated-writes" | "serial-writes" | "locks";

/** Something that a program does again and again. */
export type Job = Way | Writer | "status";

export type Report =
  | { readonly type: "began"; readonly job: Job }
  | { readonly type: "ended"; readonly job: Job; readonly error: string | null }
  | { readonly type: "offered"; readonly way: Way; readonly addresses: readonly string[] }
  /** The address has left the live query, however briefly. */
  | { readonly type: "dropped"; readonly address: string }
  /** The instance has answered a probe, or sends a heartbeat that is good for so long. */
  | { readonly type: "passed"; readonly forMs?: number }
  | { readonly type: "failed-probe" }
  | {
      readonly type: "status";
      readonly problems: readonly Problem[];
      readonly isOverloaded: boolean;
    }
  | { readonly type: "inserted"; readonly table: string; readonly id: string }
  | { readonly type: "not-inserted" }
  /** A query has shown this item with a lower price than the first item's. */
  | { readonly type: "cheap-item"; readonly id: string }
  | { readonly type: "locked"; readonly token: number }
  | { readonly type: "migrated"; readonly release: string }
  | { readonly type: "not-migrated"; readonly error: string }
  | { readonly type: "tool-finished" }
  | { readonly type: "compared"; readonly sql: string; readonly differs: boolean };

/** While this file exists, the host's instance answers nobody and sends nothing. */
export const downFile = "/run/web.down";
