/** What is wrong with the cluster as this node sees it: a sentence each, the worst first. */
import { nodePrefixOf } from "../../../core/node/region.ts";
import type { Member } from "../../../runtime/client/client.ts";
import { ago, count, duration, list } from "../format.ts";
import type { NodeState } from "../session.ts";
import { type MemberStanding, standingOf } from "./silence.ts";

export interface Problem {
  readonly tone: "bad" | "warn";
  readonly text: string;
  /** What follows from it, or what to do. */
  readonly advice: string;
}

/** A busy cluster always has a few versions on their way. */
const usualBacklog = 100;
const usualLagSeconds = 5;

/** Whether a member writes as this actor, to all tables or to those of its region. */
export function isActorOf({ actor_id }: Member, actor: string): boolean {
  return nodePrefixOf(actor) === nodePrefixOf(actor_id);
}

export function problemsOf({ status, members, tables, subscriptions }: NodeState): Problem[] {
  const problems: Problem[] = [];
  const bad = (text: string, advice: string): void =>
    void problems.push({ tone: "bad", text, advice });
  const warn = (text: string, advice: string): void =>
    void problems.push({ tone: "warn", text, advice });
  const { name, db, counters } = status;
  const inState = (wanted: MemberStanding): string | null => {
    const names = members
      .filter((member) => standingOf(member) === wanted)
      .map((member) => member.name);
    return names.length === 0 ? null : `${list(names)} ${names.length === 1 ? "is" : "are"}`;
  };

  if (status.store_failing !== null)
    bad(`${name} cannot store writes: ${status.store_failing}.`, "Check its disk and its log.");
  else if (!status.ready)
    bad(`${name} is not ready: ${status.unready}.`, "Its rows may be out of date.");
  if (counters["db_scrub_damage"])
    bad(`The database file of ${name} is damaged.`, "Run patina doctor --deep.");
  const [down, suspect, left] = [inState("down"), inState("suspect"), inState("left")];
  const catchesUp = "A member misses new writes while it is away, and catches up when it returns.";
  if (down !== null) bad(`${down} down.`, `${catchesUp} Check the machine and the network.`);
  if (counters["backup_failing"]) {
    const last = counters["backup_timestamp_seconds"];
    bad(
      `The last backup failed; ${last ? `the newest was made ${ago(last * 1000)}` : "none has been made"}.`,
      "The log says why, and patina doctor checks the target.",
    );
  }
  if (status.catalog?.failure)
    bad(`The catalogue is failing: ${status.catalog.failure}.`, "Run patina doctor.");

  const silent = inState("silent");
  if (silent !== null)
    warn(
      `${silent} silent.`,
      "A silent member is kept out of answers. The list of members says who judged it, and why.",
    );
  if (suspect !== null)
    warn(`${suspect} not answering.`, "A member that stays silent is declared down.");
  if (left !== null) warn(`${left} stopped.`, catchesUp);
  const behind = Math.max(
    status.gaps,
    status.lag.reduce((sum, one) => sum + one.versions_behind, 0),
  );
  if (behind > usualBacklog)
    warn(
      `${name} is ${count(behind, "version")} behind.`,
      "It is catching up, cannot keep up, or cannot reach a member that has them.",
    );
  if (status.p99_lag > usualLagSeconds)
    warn(
      `Writes have taken up to ${duration(status.p99_lag)} to arrive in the last five minutes.`,
      "The list of members shows whose. That is normal after an outage.",
    );
  for (const line of status.schema_differences ?? [])
    warn(
      `Schemas differ (${line}).`,
      "That is normal during a change. If it lasts, give all nodes the same schema files.",
    );
  // Differences from the files come one for each object, and share a banner.
  const troubles = Map.groupBy(
    status.schema_trouble ?? [],
    (line) => /the files|in the cluster/.test(line) || line,
  );
  for (const [line, ...more] of troubles.values())
    warn(
      `On ${name}, ${line}${more.length === 0 ? "" : ` (and ${count(more.length, "more difference")})`}.`,
      "Its schema files and the cluster's schema differ. patina schema plan compares them.",
    );
  const { failed = 0 } = db;
  if (failed > 0)
    warn(
      `${name} could not merge ${count(failed, "version", "versions")}.`,
      "patina quarantine shows why.",
    );
  if (db.quarantined > failed)
    warn(
      `${count(db.quarantined - failed, "version waits", "versions wait")} for a schema that ${name} lacks.`,
      `Missing: ${list(db.quarantined_for ?? [])}.`,
    );
  for (const { actor_id, versions, waits_for, since_ms } of db.waiting ?? [])
    if (Date.now() - since_ms > usualLagSeconds * 1000)
      warn(
        `${count(versions, "version")} of ${actor_id.slice(0, 8)} cannot be applied without ${waits_for}.`,
        "If their node is lost for good, run patina members forget.",
      );
  const withAside = tables.filter(({ aside }) => aside > 0);
  const aside = withAside.reduce((sum, table) => sum + table.aside, 0);
  if (aside > 0)
    warn(
      `${count(aside, "row stands", "rows stand")} aside in ${list(withAside.map((table) => table.name))}.`,
      "Open the table to resolve the conflict.",
    );
  if (db.conflicts > aside)
    warn(
      `${count(db.conflicts - aside, "row breaks", "rows break")} a constraint after a merge.`,
      "SELECT * FROM patina_conflicts lists them.",
    );
  if (db.left_out)
    warn(
      `${count(db.left_out, "write was", "writes were")} left out.`,
      "Apply or discard them with patina left-out.",
    );
  for (const { table, held } of status.canaries ?? [])
    if (held > 0)
      warn(
        `${name} holds back ${count(held, "version")} of the canary table ${table}.`,
        "patina canary release applies them.",
      );
  const late = subscriptions?.filter(({ lag }) => lag > usualLagSeconds).length ?? 0;
  if (late > 0)
    warn(
      `${count(late, "live query is", "live queries are")} more than ${usualLagSeconds} s late.`,
      "An index may make them cheaper.",
    );
  return problems;
}
