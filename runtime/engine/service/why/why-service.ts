/** For `patina why`: asks all members which instances of a service they offer, and explains why any are left out. */
import { getOrAdd } from "../../../../core/base/get-or-add.ts";
import type { ServiceCause, ServiceDiagnosis } from "../../../client/wire/why.ts";
import type { NodeService } from "../node-service.ts";
import { errorOf } from "../result.ts";
import { unansweredIn } from "./unanswered.ts";
import type { Omission, ServiceAnswer } from "./views.ts";

const remedies: Readonly<Record<ServiceCause, string>> = {
  check_critical: "repair the service, or correct its check",
  maintenance: "end it with patina services maintenance off",
  member_down: "start the node; if it runs, check the network between it and these members",
  member_stopped: "start the node",
  member_silent: "check the host, and the network between it and these members",
  not_in_dns: "register it again with an IP address, and a name that DNS can carry",
  row_invalid: "correct its row in catalog_instances",
  node_missing: "start the node, or insert its row if it runs no Patina node",
  not_written: "see patina status on its node",
  removed: "change its definition, and run patina reload on its node",
  row_missing: "see patina why catalog_instances NODE ID",
  not_ready: "see patina status on these members",
  catalog_missing: "add [catalog] to the configuration of these members, and restart them",
};

/** @param only the name of the node whose instances are wanted; null for all @throws ServiceError */
export async function whyService(
  node: NodeService,
  service: string,
  only: string | null,
): Promise<ServiceDiagnosis> {
  const question = { service, node: only, digest: null };
  const self = node
    .members()
    .flatMap(({ actorId, addr }) => (actorId === node.actorId ? addr : []));
  const [own] = await node.askMembers("service", question, { only: self });
  if (own?.failure?.error?.code === "refused") throw errorOf(own.failure.error);
  const digest = own?.answer?.digest ?? null;
  const replies = await node.askMembers("service", { ...question, digest });
  const answers = replies.flatMap(({ member, answer }) => (answer ? { member, answer } : []));

  // Most members have the same list, so each list is looked at once.
  const groups = Map.groupBy(answers, ({ answer }) =>
    JSON.stringify([answer.digest, answer.refusal, answer.trouble]),
  );
  const known = new Map<string, { node: string; id: string; unpublished?: Omission }>();
  const views = Array.from(groups.values(), (group) => {
    const answer = group[0]?.answer as ServiceAnswer;
    const omissions = new Map<string, Omission | null>();
    for (const { node: name, id, omission } of answer.instances ?? own?.answer?.instances ?? []) {
      omissions.set(keyOf(name, id), omission);
      known.set(keyOf(name, id), { node: name, id });
    }
    return { names: group.map(({ member }) => member.name), answer, omissions };
  });
  for (const { member, answer } of answers)
    for (const { id, omission } of answer.unpublished)
      known.set(keyOf(member.name, id), { node: member.name, id, unpublished: omission });

  const instances = [...known]
    .sort(([a], [b]) => a.localeCompare(b, "en"))
    .map(([key, { unpublished, ...instance }]) => {
      const findings = new Map<string, Omission & { remedy: string; members: string[] }>();
      let offeredBy = 0;
      for (const { names, answer, omissions } of views) {
        const listed = omissions.has(key) ? omissions.get(key) : (unpublished ?? missingAt(answer));
        const omission = answer.refusal ?? listed;
        if (!omission) offeredBy += names.length;
        else {
          const finding = () => ({ ...omission, remedy: remedies[omission.cause], members: [] });
          getOrAdd(findings, omission.reason, finding).members.push(...names);
        }
      }
      for (const { members } of findings.values()) members.sort();
      return { ...instance, offered_by: offeredBy, findings: [...findings.values()] };
    });
  return {
    offered: instances.length > 0 && instances.every(({ findings }) => findings.length === 0),
    answered: answers.length,
    instances,
    unanswered: unansweredIn(replies),
  };
}

function keyOf(node: string, id: string): string {
  return JSON.stringify([node, id]);
}

function missingAt({ trouble }: ServiceAnswer): Omission {
  const why = trouble === null ? "" : `, and ${trouble.reason}`;
  return { cause: "row_missing", reason: `the member has no row for it${why}` };
}
