/**
 * The types through which the HTTP API uses the service catalog. They are serializable, since the catalog runs in the main
 * process.
 */

export type CatalogAction = "register" | "deregister" | "maintenance" | "heartbeat" | "confirm";

export const maxMaintenanceWaitSeconds = 240;
export const maxNotesLength = 4096;

export interface CatalogCommand {
  readonly action: CatalogAction;
  /** Valid JSON; the catalog checks its fields. */
  readonly body: string;
}

export type StateCounts = Readonly<Record<"passing" | "warning" | "critical", number>>;

export interface CatalogStatus {
  /** The service instances of the whole cluster, as this node sees them. */
  readonly instances: StateCounts;
  /** The checks that this node runs. */
  readonly checks: StateCounts;
  /** Why the catalog cannot be read or written; null if it can. */
  readonly failure: string | null;
}

export const catalogOff = {
  message: "the service catalog is off on this node",
  hint: "add [catalog] with enabled = true to the configuration of every node, and restart them; see docs/discovery/services.md",
};
