/** Signed versions on the network thread: sets up the checks in front of the replica, and rotates the signing key. */
import type { Address } from "../../../../../core/base/ids.ts";
import { regionalActor } from "../../../../../core/node/region.ts";
import { readCertificate } from "../../../security/certificate-info.ts";
import { Signing } from "./signing.ts";
import type { SigningKey } from "../../../writer/signing-key.ts";
import type { Opened } from "../../../writer/client/store-client.ts";
import type { NodeParts } from "../net-requests.ts";
import { isRunning } from "../../../../../core/members/member-view.ts";

/**
 * @param parts the node's components; its replica and transport may be set later
 * @param hears whether the peer's messages are still accepted. The node may join another cluster while a message waits for its
 *   check.
 */
export function makeSigning(
  parts: NodeParts,
  signing: SigningKey,
  ca: string,
  opened: Opened,
  hears: (peer: Address) => boolean,
): Signing {
  return new Signing({
    clusterId: signing.clusterId,
    cluster: readCertificate(signing.cert).cluster,
    ca,
    stored: opened.credentials,
    nowMs: () => performance.now(),
    deliver: ({ address }, channel, bytes) => {
      if (hears(address)) parts.host?.message(address, channel, bytes);
    },
    rejected: ({ address, name }, why, count) => {
      parts.reports.rareLog("warn", "rejected data without a valid signature", {
        from: address,
        name,
        why,
        count,
      });
    },
    unproven: ({ address, name }) => {
      const message =
        "a peer has not sent an actor's credential; its versions will be fetched again";
      parts.reports.rareLog("warn", message, { from: address, name });
    },
    tooManyMarkers: () => {
      const message =
        "too many overwritten versions wait for a second peer to confirm them; if this node does not catch up, start the node that wrote them or another that has them";
      parts.reports.rareLog("warn", message, {});
    },
    others: (ofRegion = false) => {
      if (ofRegion) return parts.host?.replica.regional?.peers ?? 0;
      const swim = parts.host?.replica.membership.stats();
      return swim === undefined ? 0 : swim.alive + swim.suspect - 1;
    },
    isEmpty: opened.holdings.length === 0,
    head: (actor) => parts.host?.replica.booksOf(actor)?.head ?? 0,
    regionalOf: (actor) => {
      const region = parts.host?.replica.regional ?? null;
      return region === null ? null : regionalActor(actor, region.mark);
    },
    isUp: (actor) => {
      const members = parts.host?.replica.membership.members() ?? [];
      return members.some((member) => member.actor === actor && isRunning(member));
    },
    vouched: ({ address, name }, { name: writer, certificate }) => {
      const fields = { writer, issuer: certificate.issuer, from: address, name };
      const message = "versions signed under a former authority were accepted from a member";
      parts.reports.rareLog("info", message, fields);
    },
    send: (to, bytes) => parts.transport?.send(to, "host", true, bytes),
    save: (key, credential) => {
      void parts.store?.call({ type: "saveCredential", key, credential });
    },
  });
}

/** Switches to a new signing key. @returns why that failed; null on success */
export async function rotateSigning(
  parts: NodeParts,
  signing: SigningKey,
  ca: string,
): Promise<string | null> {
  const answer = await parts.store?.call({ type: "rekey", signing });
  if (answer?.type === "rekeyed") {
    parts.sealing?.adopt(ca, answer.credential);
    return null;
  }
  const why = answer?.type === "failed" ? answer.why : "the store is closed";
  return `could not sign with the new certificate, so the old one stays in use: ${why}`;
}
