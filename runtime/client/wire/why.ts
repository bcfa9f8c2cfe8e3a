/** The answers of `POST /v1/why`: why members lack a row or differ in it, and why they do not offer an instance. */
import type { Integer } from "./json-types.ts";

/** Each but the last is also the code of a problem. Later releases may add more. */
export type RowCause =
  | "versions_missing"
  | "store_stalled"
  | "not_ready"
  | "versions_waiting"
  | "schema_lacking"
  | "policy_lacking"
  | "versions_held"
  | "merge_failed"
  | "conflicts"
  | "writes_left_out"
  | "revoked_writes"
  | "diverged";

/** Later releases may add more. */
export type ServiceCause =
  | "check_critical"
  | "maintenance"
  | "member_down"
  | "member_stopped"
  | "member_silent"
  | "not_in_dns"
  | "row_invalid"
  | "node_missing"
  | "not_written"
  | "removed"
  | "row_missing"
  | "not_ready"
  | "catalog_missing";

export interface Finding<Cause> {
  readonly cause: Cause;
  /** Text for people to read, as is `remedy`. The wording of both may change. */
  readonly reason: string;
  readonly remedy: string;
}

export interface Unanswered {
  readonly name: string;
  /** Why the member did not answer, worded to follow its name, as in "is down". */
  readonly reason: string;
}

/** What each member has of one row. */
export interface RowDiagnosis {
  /** Whether all members have answered and have the same, and no write of the row waits. */
  readonly settled: boolean;
  /** The members, grouped by their state of the row and the reasons for it. The groups that lack the least come first. */
  readonly groups: readonly {
    readonly members: readonly string[];
    /** `aside`: the row is kept outside its table. A row that was deleted and purged is `missing`. */
    readonly row: "present" | "missing" | "deleted" | "aside";
    /** By column, as SQL literals, of which long ones are cut short. Empty unless the row is present. */
    readonly values: Readonly<Record<string, string>>;
    /** The columns that differ from those of the first group that has the row. */
    readonly differs: readonly string[];
    /** The latest of the transactions that made the row so, as `NODE:VERSION`, and its time; null if unknown. */
    readonly written: { readonly by: string; readonly at: string } | null;
    readonly findings: readonly Finding<RowCause>[];
  }[];
  readonly unanswered: readonly Unanswered[];
  /** What the answer does not cover. */
  readonly notes: readonly string[];
}

/** Which members offer each instance of a service. */
export interface ServiceDiagnosis {
  /** Whether there are instances, and each member that has answered offers them all. */
  readonly offered: boolean;
  /** How many members have answered. */
  readonly answered: Integer;
  readonly instances: readonly {
    readonly node: string;
    readonly id: string;
    /** How many members offer it. */
    readonly offered_by: Integer;
    readonly findings: readonly (Finding<ServiceCause> & { readonly members: readonly string[] })[];
  }[];
  readonly unanswered: readonly Unanswered[];
}
