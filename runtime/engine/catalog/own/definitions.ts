/**
 * Types for the parsed definitions of the service instances and checks that a node registers. They are stored as JSON in
 * `catalog_registrations`.
 */
import type { InstanceDefinition, Status } from "../records.ts";

interface Repeated {
  readonly intervalMs: number;
  readonly timeoutMs: number;
}

export interface ProbeTls {
  readonly skipVerify: boolean;
  /** "" for the target's host. */
  readonly serverName: string;
}

/** How a check finds its status. */
export type Probe =
  | { readonly type: "ttl"; readonly ttlMs: number }
  | { readonly type: "maintenance" }
  | (Repeated & {
      readonly type: "http";
      readonly url: string;
      readonly method: string;
      readonly headers: Readonly<Record<string, readonly string[]>>;
      readonly body: string;
      readonly followsRedirects: boolean;
      readonly tls: ProbeTls;
    })
  | (Repeated & { readonly type: "tcp"; readonly target: string; readonly tls: ProbeTls | null })
  | (Repeated & { readonly type: "grpc"; readonly target: string; readonly tls: ProbeTls | null })
  | (Repeated & { readonly type: "script"; readonly args: readonly string[] });

export interface CheckDefinition {
  readonly id: string;
  /** The instance's id; "" for a check of the node. */
  readonly instance: string;
  readonly name: string;
  readonly notes: string;
  /** The check's status until its first result. */
  readonly status: Status;
  readonly probe: Probe;
  /** Results in a row that are needed for each status; 0 and 1 both mean the first. */
  readonly successBeforePassing: number;
  readonly failuresBeforeWarning: number;
  readonly failuresBeforeCritical: number;
  /** The instance is deregistered when the check has been critical for this long; null: never. */
  readonly removeAfterMs: number | null;
}

/** What one request, or all definition files together, define. */
export interface Definitions {
  readonly instances: readonly InstanceDefinition[];
  readonly checks: readonly CheckDefinition[];
}

export type Kind = "instance" | "check";

/** `removed`: defined in a file, but removed for good. It stays out until its definition changes. */
export type Source = "api" | "file" | "removed";

export interface Registered<Definition> {
  readonly definition: Definition;
  /** A random id, new with each request or change of a file, so that a removal applies only to the registration that it saw. */
  readonly registration: string;
  readonly source: Source;
}

export type OwnInstance = Registered<InstanceDefinition>;

export interface OwnCheck extends Registered<CheckDefinition> {
  status: Status;
  /** The latest output. The catalog has that of the first result or of the last change of status. */
  output: string;
  /** False until the check's first result. */
  hasResult: boolean;
  /** The wall clock at its registration or last heartbeat. A TTL runs from then, also across a restart. */
  renewedAtMs: number;
}

export const ttlExpired = "TTL expired";

export type Own = OwnInstance | OwnCheck;

/** @param key "KIND:ID" */
export function splitKey(key: string): [Kind, string] {
  const at = key.indexOf(":");
  return [key.slice(0, at) as Kind, key.slice(at + 1)];
}

/** Stands for the node's own row among such keys. */
export const nodeKey = "node";

/** Consul's clients recognise maintenance by these ids. @param instance "" for the node */
export function maintenanceId(instance: string): string {
  return instance === "" ? "_node_maintenance" : `_service_maintenance:${instance}`;
}

/** The name of a maintenance check that another node has written. `patina consul sync` leaves it alone. */
export const remoteMaintenanceName = "Maintenance Mode (set at another node)";

export function maintenanceCheck(instance: string, reason: string): CheckDefinition {
  return {
    id: maintenanceId(instance),
    instance,
    name: instance === "" ? "Node Maintenance Mode" : "Service Maintenance Mode",
    notes: reason === "" ? "no reason was given" : reason,
    status: "critical",
    probe: { type: "maintenance" },
    successBeforePassing: 0,
    failuresBeforeWarning: 0,
    failuresBeforeCritical: 0,
    removeAfterMs: null,
  };
}
