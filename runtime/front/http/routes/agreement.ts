/** `GET` and `POST /v1/agreement`: the group's status, and an operator's orders. */
import * as v from "valibot";
import { limits } from "../../../../core/agreement/config.ts";
import type { AgreementStatus } from "../../../client/wire/node-status.ts";
import type { ApiContext } from "../api-context.ts";
import { jsonBody } from "../body/json-body.ts";
import { callerOf, type Exchange } from "../exchange.ts";

const node = v.pipe(v.string(), v.maxLength(255));
const voters = v.pipe(v.array(node), v.maxLength(64));
const force = v.optional(v.boolean(), false);
const prefix = v.pipe(
  v.string(),
  v.maxBytes(limits.keyBytes),
  v.check(
    (text) => !/^$|^\/|\/\/|[,\p{Cc}\p{Cs}]/u.test(text),
    "one prefix such as locks/, without a comma or a leading or doubled slash",
  ),
);
const prefixes = v.pipe(v.array(prefix), v.minLength(1), v.maxLength(limits.prefixes));

export const orderBody = v.variant("order", [
  v.object({ order: v.literal("init"), voters, prefixes, force }),
  v.object({ order: v.literal("replace"), old: node, new: node }),
  v.object({ order: v.literal("retire"), old: node }),
  v.object({ order: v.literal("voters"), voters }),
  v.object({ order: v.literal("add_prefix"), prefix, force }),
  v.object({ order: v.literal("remove_prefix"), prefix }),
  v.object({
    order: v.literal("recover"),
    voters,
    old_voters_are_gone: v.literal(true),
    keys_from: v.optional(v.picklist(["voter", "mirror"])),
    delay_ms: v.optional(
      v.pipe(v.number(), v.safeInteger(), v.minValue(0), v.maxValue(7 * 86_400_000)),
    ),
  }),
]);

export async function agreement(
  { service }: ApiContext,
  exchange: Exchange,
): Promise<AgreementStatus> {
  const order = exchange.request.method === "POST" ? jsonBody(exchange, orderBody) : null;
  if (order !== null) service.permissions.access(callerOf(exchange), "admin");
  const slot = service.slots.take("voters");
  try {
    return await service.node.orderAgreement(order);
  } finally {
    slot.release();
  }
}
