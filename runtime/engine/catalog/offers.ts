/** Which instances of a service this node offers, and why it omits the others, for `patina why`. */
import { isIP } from "node:net";
import type { Omission, OwnOffer, ServiceView } from "../service/why/views.ts";
import { ServiceError } from "../service/node-service.ts";
import type { Catalog } from "./catalog.ts";
import { hostIn, whyNotInDns } from "./dns-names.ts";
import { type Listed, livenessOf, type Members, type Placed } from "./state/listing.ts";
import { spellingsOf } from "./state/spellings.ts";

/** Limits the size of an answer, because every member whose list differs sends all of it. */
const maxInstances = 5000;
const maxOutputLength = 200;

/** @param node only the instances of this node @throws ServiceError */
export async function serviceView(
  catalog: Catalog,
  service: string,
  node: string | null,
): Promise<Omit<ServiceView, "trouble">> {
  const { state } = catalog;
  const name = service.toLowerCase();
  for (let reading = state.reading(name); reading !== null; reading = state.reading(name))
    await reading;
  const all = [...state.instancesOf(name)].filter((placed) => placed !== null);
  const hasAddresses = state
    .listed(name)
    .some((one) => one.status !== "critical" && isIP(hostOf(one)) !== 0);
  const readable = all.map((placed) => ({
    node: placed.instance.node,
    id: placed.instance.id,
    omission: omissionOf(catalog, placed, hasAddresses),
  }));
  const instances = [...readable, ...invalidRows(catalog, name)]
    .filter((one) => node === null || one.node === node)
    .sort((a, b) => (`${a.node}\0${a.id}` < `${b.node}\0${b.id}` ? -1 : 1));
  if (instances.length > maxInstances) {
    throw new ServiceError("refused", `${service} has more than ${maxInstances} instances`, {
      hint: "ask about those of one node",
    });
  }
  const isOwnWanted = node === null || node === catalog.registry.self.name;
  return { instances, unpublished: isOwnWanted ? unpublished(catalog, name) : [] };
}

function hostOf({ node, instance }: Listed): string {
  return hostIn(instance.address || node.address);
}

/** @param hasAddresses whether the service has a healthy instance with an IP address */
function omissionOf({ state }: Catalog, placed: Placed, hasAddresses: boolean): Omission | null {
  const listed = state.listing(placed);
  if (listed === null)
    return { cause: "node_missing", reason: "its node has no row in catalog_nodes" };
  const critical = listed.checks.filter(({ status }) => status === "critical");
  // Maintenance is reported first, because it would remain after an absent node returns.
  const maintenance = critical.find(({ type }) => type === "maintenance");
  if (maintenance !== undefined) {
    const what = maintenance.instance === "" ? "its node is" : "it is";
    return { cause: "maintenance", reason: `${what} in maintenance: ${cut(maintenance.notes)}` };
  }
  if (!listed.isUp) return absenceOf(placed, state.members);
  const [failed] = critical;
  if (failed !== undefined) {
    const output = failed.output === "" ? "" : `: ${cut(failed.output)}`;
    return { cause: "check_critical", reason: `check ${failed.id} is critical${output}` };
  }
  const address = hostOf(listed);
  const why = whyNotInDns({ service: listed.instance.service, address });
  if (why !== null) return notInDns(why);
  if (address === "") return notInDns("neither it nor its node has an address");
  if (hasAddresses && isIP(address) === 0) {
    const reason =
      "only SRV records have it: its address is a host name, and other instances have IP addresses";
    return { cause: "not_in_dns", reason };
  }
  return null;
}

function notInDns(why: string): Omission {
  return { cause: "not_in_dns", reason: `DNS omits it: ${why}` };
}

function absenceOf({ host }: Placed, members: Members): Omission {
  if (livenessOf(host, members) === "silent")
    return { cause: "member_silent", reason: "its node is silent" };
  return members.get(host.record?.member ?? "")?.state === "left"
    ? { cause: "member_stopped", reason: "its node is stopped" }
    : { cause: "member_down", reason: "its node is down" };
}

/** The service's instances whose port or weight is out of range. Only direct SQL can have written such rows. */
function invalidRows({ reader }: Catalog, name: string): ServiceView["instances"] {
  const sql = `SELECT node, id FROM catalog_instances WHERE service = ?
    AND (min(port, weight_passing, weight_warning) < 0 OR max(port, weight_passing, weight_warning) > 65535)`;
  const omission = {
    cause: "row_invalid",
    reason: "its port or a weight is not from 0 to 65535",
  } as const;
  return reader.snapshot(() =>
    spellingsOf(name, (text) => reader.firstServiceFrom(text))
      .flatMap((spelling) => reader.all<{ node: string; id: string }>(sql, spelling))
      .map((row) => ({ ...row, omission })),
  );
}

/** What is registered or defined at this node, but is not in its catalog. */
function unpublished(catalog: Catalog, name: string): OwnOffer[] {
  const { registry, state } = catalog;
  const unwritten: Omission = {
    cause: "not_written",
    reason: `it is registered, but its node has not written it: ${catalog.failure ?? catalog.unready ?? "the write is in progress"}`,
  };
  const removed: Omission = {
    cause: "removed",
    reason: "a file defines it, but it was removed at another node",
  };
  return [...registry.instances.values(), ...registry.removedInstances]
    .filter(({ definition }) => definition.service.toLowerCase() === name)
    .filter(
      ({ definition }) => registry.conflict !== null || !state.own.instances.has(definition.id),
    )
    .map(({ definition: { id }, source }) => {
      return { id, omission: source === "removed" ? removed : unwritten };
    });
}

function cut(text: string): string {
  return text.length > maxOutputLength ? `${text.slice(0, maxOutputLength - 1)}…` : text;
}
