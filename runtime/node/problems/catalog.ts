/** Finds the problems that the status of a node with `[catalog]` lists about its peers, its health checks, and the voters. */
import { plural } from "../../base/plural.ts";
import type { AgreementStatus } from "../../client/wire/node-status.ts";
import type { Catalog } from "../../engine/catalog/catalog.ts";
import type { MemberInfo } from "../../engine/service/node-service.ts";
import { listed, type NodeProblem, problem } from "../../engine/observe/problem.ts";

const maxReasonLength = 80;
/** Far more instances or checks than one host runs. Every node stores them, and that host keeps them in memory. */
const crowdedRows = 10_000;

export function* catalogProblems(
  { state: { nodes, own }, sizes }: Pick<Catalog, "state" | "sizes">,
  self: string,
  members: readonly MemberInfo[],
): Generator<NodeProblem> {
  const alive = members.filter(({ state }) => state === "alive");
  const names = new Set(alive.map(({ name }) => name));
  const without = [...names].filter((name) => name !== self && !nodes.get(name)?.record);
  if (without.length > 0)
    yield problem(
      "catalog_missing",
      `${plural(without.length, "peer")} without the catalog: ${listed(without)}`,
      "add [catalog] there",
    );
  const crowded = [...sizes.tallies]
    .filter(([, { instances, checks }]) => Math.max(instances, checks) > crowdedRows)
    .map(
      ([name, { instances, checks }]) => `${name} has ${instances} instances and ${checks} checks`,
    );
  if (crowded.length > 0)
    yield problem(
      "catalog_crowded",
      listed(crowded, "; "),
      "look there for a program that registers under ever new ids; every node stores them",
    );
  const critical = [...own.checks.values()]
    .filter(({ status }) => status === "critical")
    .map(({ id, type, notes, output }) => {
      const whole = type === "maintenance" ? notes : output;
      const reason = whole.length > maxReasonLength ? `${whole.slice(0, maxReasonLength)}…` : whole;
      return reason === "" ? id : `${id} (${reason})`;
    });
  if (critical.length > 0) {
    const publicMessage = `${plural(critical.length, "critical check")} on this node`;
    const message = `${publicMessage}: ${listed(critical)}`;
    yield { ...problem("checks_critical", message, "see patina services"), publicMessage };
  }
}

export function* voterProblems({ group, notes }: AgreementStatus): Generator<NodeProblem> {
  if (group === null) return;
  const findings = group.voters
    .filter(({ state }) => state !== "leader" && state !== "follower")
    .map(({ name, state }) => `${name} is ${state}`)
    .concat(notes);
  if (group.state === null)
    yield problem(
      "no_leader",
      ["the voters have no leader, so locks and agreed keys are unavailable", ...findings].join(
        "; ",
      ),
      "start a majority of the voters; if it is lost for good, see patina agreement recover",
    );
  else if (findings.length > 0)
    yield problem(
      "voters_degraded",
      [`${plural(group.state.spare_voters, "more voter")} may fail`, ...findings].join("; "),
      "see patina agreement status, and start or replace any missing voter",
    );
}
