/** The questions and answers with which `patina why` finds out how each member sees a row or a service. */
import type { Value } from "../../../../core/crdt/value.ts";
import type { RowCause, ServiceCause } from "../../../client/wire/why.ts";
import type { StoredRowState, VersionName } from "../../store/merge/row-state.ts";

/** Why a member cannot apply writes at all. */
export interface Trouble {
  readonly cause: Extract<RowCause, "store_stalled" | "not_ready">;
  readonly reason: string;
}

export interface RowQuestion {
  readonly table: string;
  readonly key: readonly Value[];
  /** The versions that other members know to have written the row. */
  readonly versions: readonly VersionName[];
}

export interface RowView {
  /** `elsewhere`: the table is regional, and the member is in another region than the one that asks. */
  readonly row: StoredRowState | "elsewhere";
  /** False if the writer did not answer, so that only the row's values are known. */
  readonly isWhole: boolean;
  readonly trouble: Trouble | null;
  /** Whether it holds writes that a revocation has cancelled. */
  readonly hasVoidWrites: boolean;
}

export interface Omission {
  readonly cause: ServiceCause;
  readonly reason: string;
}

export interface OwnOffer {
  readonly id: string;
  readonly omission: Omission;
}

export interface ServiceQuestion {
  readonly service: string;
  readonly node: string | null;
  /** A digest of the instances that the asking node has. A member with the same digest does not send its instances. */
  readonly digest: string | null;
}

export interface ServiceView {
  readonly instances: readonly {
    readonly node: string;
    readonly id: string;
    /** Null if the member offers the instance. */
    readonly omission: Omission | null;
  }[];
  /** The member's own instances that are in no catalog. */
  readonly unpublished: readonly OwnOffer[];
  readonly trouble: Trouble | null;
}

export interface ServiceAnswer extends Omit<ServiceView, "instances"> {
  readonly digest: string;
  /** Null if the digest is that of the question. */
  readonly instances: ServiceView["instances"] | null;
  /** Why it answers no query at all. */
  readonly refusal: Omission | null;
}
