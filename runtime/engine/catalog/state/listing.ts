/** Decides a service instance's health from its checks and its node's liveness. The SQL view `catalog_health` does the same. */
import { presenceOf } from "../../../../core/catalog/view.ts";
import type { MemberInfo } from "../../service/node-service.ts";
import {
  type CheckRecord,
  type Indexed,
  type InstanceRecord,
  type NodeRecord,
  type Status,
  worse,
} from "../records.ts";

export type Check = Indexed<CheckRecord>;
export type Instance = Indexed<InstanceRecord>;
export type Members = ReadonlyMap<string, MemberInfo>;

/** A node's row and its own checks. Other rows may arrive before the node's, and are not listed until it does. */
export interface Host {
  readonly record: Indexed<NodeRecord> | null;
  readonly checks: readonly Check[];
}

/** An instance with its checks and its node, all from one state of the database. */
export interface Placed {
  readonly host: Host;
  readonly instance: Instance;
  readonly checks: readonly Check[];
}

/** An instance as answers list it. */
export interface Listed {
  readonly node: Indexed<NodeRecord>;
  /** Whether the node counts as reachable for this instance. */
  readonly isUp: boolean;
  readonly instance: Instance;
  /** The node's checks, then the instance's. */
  readonly checks: readonly Check[];
  /** The worst of the checks; critical if the node is not up. */
  readonly status: Status;
}

/** A silent node has stopped answering (`core/watch`), but is not yet declared down. */
export type Liveness = "up" | "silent" | "down";

export const noHost: Host = { record: null, checks: [] };

/** A machine that runs no Patina node is always up. */
export function livenessOf({ record }: Host, members: Members): Liveness {
  if (record === null) return "down";
  if (record.member === null) return "up";
  const member = members.get(record.member);
  if (presenceOf(record.name, member) !== "up") return "down";
  return member?.silence ? "silent" : "up";
}

export function worstOf(checks: readonly Pick<Check, "status">[], least: Status): Status {
  return checks.reduce((worst, { status }) => worse(worst, status), least);
}

/** Whether this instance can take the requests of its service's instances on silent nodes (CA10). */
export function isSubstitute({ host, checks }: Placed, members: Members): boolean {
  return (
    livenessOf(host, members) === "up" &&
    worstOf(checks, worstOf(host.checks, "passing")) !== "critical"
  );
}

/** Null while the instance's node has no row. */
export function listingOf({ host, instance, checks: own }: Placed, isUp: boolean): Listed | null {
  if (host.record === null) return null;
  const checks = host.checks.length === 0 ? own : [...host.checks, ...own];
  const status = worstOf(checks, isUp ? "passing" : "critical");
  return { node: host.record, isUp, instance, checks, status };
}
