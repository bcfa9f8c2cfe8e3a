/**
 * Signs decrees (the CA's records for all members, such as API tokens) and hands them to a node. The CA's key never leaves this
 * process.
 */
import type { Ruling } from "../../../core/wire/decree-messages.ts";
import type { PatinaClient } from "../../client/client.ts";
import type { Authority } from "../../engine/security/authority.ts";
import { decreeToJson, signRuling } from "../../engine/security/rulings.ts";

/** @returns the members that have not confirmed them @throws PatinaError */
export async function publish(
  client: PatinaClient,
  authority: Authority,
  rulings: readonly Ruling[],
): Promise<readonly string[]> {
  const { cluster } = await client.decrees();
  const signed = rulings.map((ruling) => decreeToJson(signRuling(ruling, cluster, authority)));
  return (await client.decrees(signed)).unreached;
}
