/** For `patina why`: explains why one member has not applied some writes of a row, and what the operator can do about it. */
import type { Finding, RowCause } from "../../../client/wire/why.ts";
import type { StoredRowState, UnappliedWrite, VersionName } from "../../store/merge/row-state.ts";
import type { RowView } from "./views.ts";

export interface Naming {
  /** As `NODE:VERSION`. */
  version(name: VersionName): string;
  /** Whether the reader may learn of other tables. */
  readonly readsAll: boolean;
}

const remedies: Readonly<Record<RowCause, string>> = {
  versions_missing:
    "ask again in a moment; if it stays so, run patina sync-state there, and check its network",
  store_stalled: "free its disk, or end what holds up its writer; see patina status there",
  not_ready: "wait until it has caught up; see patina status there",
  versions_waiting:
    "reconnect the node that made the earlier write; if that is gone for good, run patina members forget NAME",
  schema_lacking: "give it the current schema files, and run patina reload there",
  policy_lacking: "correct its db.merge_modules or their files, and restart it",
  versions_held: "check the canaries, then run patina canary release",
  merge_failed: "see patina quarantine there",
  conflicts: "update or delete this row, or the one that it conflicts with; see patina_conflicts",
  writes_left_out: "apply or discard the entry with patina left-out there",
  revoked_writes: "reconnect it to a member that has none, so that it is rebuilt",
  diverged: "nodes repair this by themselves; if it stays so, see docs/operate/recover.md",
};

const maxNamed = 3;

export function finding(cause: RowCause, reason: string): Finding<RowCause> {
  return { cause, reason, remedy: remedies[cause] };
}

export function rowFindings(
  { row, isWhole, trouble, hasVoidWrites }: RowView & { readonly row: StoredRowState },
  naming: Naming,
): Finding<RowCause>[] {
  const findings: Finding<RowCause>[] = [];
  const lacksAny = row.unapplied.some(({ place }) => place === "absent" || place === "partial");
  if (trouble !== null && (lacksAny || !isWhole))
    findings.push(finding(trouble.cause, trouble.reason));
  for (const writes of Map.groupBy(row.unapplied, ({ place, detail }) => place + detail).values()) {
    const [cause, state] = waitOf(writes[0] as UnappliedWrite, naming.readsAll);
    // The member's trouble says why they are missing.
    if (cause === "versions_missing" && trouble !== null) continue;
    findings.push(finding(cause, `${few(writes.map((one) => naming.version(one)))}: ${state}`));
  }
  if (row.state === "no table" && !findings.some(({ cause }) => cause === "schema_lacking"))
    findings.push(finding("schema_lacking", "its schema lacks the table"));
  if (row.aside === "unique")
    findings.push(finding("conflicts", "another row has the same value in a UNIQUE index"));
  if (row.aside === "refused")
    findings.push(finding("conflicts", "SQLite rejects the row's merged values"));
  if (row.leftOut.length > 0) {
    const entries = few(row.leftOut.map(({ id, reason }) => `entry ${id} (${reason})`));
    findings.push(finding("writes_left_out", `a write of the row was left out: ${entries}`));
  }
  if (hasVoidWrites)
    findings.push(finding("revoked_writes", "it holds writes that a revocation has cancelled"));
  return findings;
}

function waitOf({ place, detail }: UnappliedWrite, readsAll: boolean): [RowCause, string] {
  const more = readsAll ? ` (${detail})` : "";
  switch (place) {
    case "absent":
      return ["versions_missing", "not received"];
    case "partial":
      return ["versions_missing", "only partly received"];
    case "staged":
      return ["versions_waiting", `waiting for ${readsAll ? detail : "an earlier write"}`];
    case "schema":
      return ["schema_lacking", `waiting for a table or column${more}`];
    case "policy":
      return ["policy_lacking", `waiting for a merge policy${more}`];
    case "canary":
      return [
        "versions_held",
        `held back by ${readsAll ? `the canary table ${detail}` : "a canary table"}`,
      ];
    case "failed":
      return ["merge_failed", `not merged${more}`];
  }
}

function few(items: readonly string[]): string {
  const rest = items.length > maxNamed ? ` and ${items.length - maxNamed} more` : "";
  return items.slice(0, maxNamed).join(", ") + rest;
}
