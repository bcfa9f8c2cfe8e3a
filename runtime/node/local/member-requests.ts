/** Passes an operator's requests, such as forget, purge and revoke, to the network thread. A refusal becomes a `ServiceError`. */
import { ServiceError } from "../../engine/service/node-service.ts";
import type { PurgeReport } from "../../client/wire/node-status.ts";
import { purgeReport } from "../purge-report.ts";
import type { RevokeAnswer, RevokeRequest } from "../../client/wire/revocation.ts";
import type { DecreesAnswer, SignedDecree } from "../../client/wire/decrees.ts";
import { decreeFromJson } from "../../engine/security/rulings.ts";
import type { NodeParts } from "./node-parts.ts";

export async function forgetMember(
  { net, options, state }: NodeParts,
  name: string,
  force: boolean,
): Promise<readonly string[]> {
  const answer = await net.call("forgetMember", name, force);
  if (answer.type === "forgotten") return answer.addresses;
  if (answer.type === "minority") {
    throw new ServiceError(
      "refused",
      `cannot forget ${name}: this node does not reach a majority of the members, so it may be the one that is cut off`,
      {
        hint: "ask a node that does; if the absent members are all gone for good, use --force, since otherwise both sides would issue the same sequence numbers and run the same migrations",
      },
    );
  }
  const isSelf = name === options.net.name || name === state.started?.address;
  const remedy = isSelf
    ? "it is the node that you have asked; to remove it, run patina leave on its host"
    : "stop it, or wait until patina members shows it as down";
  const hint =
    answer.predecessors.length > 0
      ? `to forget an earlier host that had this name or address, give ${answer.predecessors.join(" or ")}`
      : remedy;
  throw new ServiceError("refused", `member ${name} is not down`, { hint });
}

export async function purge({ net }: NodeParts, timeoutMs: number): Promise<PurgeReport> {
  const erasures = await net.call("purge", timeoutMs);
  if (erasures !== null) return purgeReport(erasures);
  throw new ServiceError("refused", "purges are turned off, so nothing is erased", {
    hint: "set db.forget_after_minutes to more than 0 on every member",
  });
}

export async function revokeMember(
  { net }: NodeParts,
  request: RevokeRequest,
): Promise<RevokeAnswer> {
  const answer = await net.call("revokeMember", request);
  if (typeof answer === "string") throw new ServiceError("refused", answer);
  return answer;
}

export async function publishDecrees(
  parts: NodeParts,
  signed: readonly SignedDecree[],
  awaitsMembers: boolean,
): Promise<DecreesAnswer> {
  const answer = await parts.net.call("publishDecrees", signed.map(decreeFromJson), awaitsMembers);
  if (typeof answer === "string") throw new ServiceError("refused", answer);
  await parts.workers.settled();
  return answer;
}
