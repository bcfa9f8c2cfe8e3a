/** `POST /v1/revert`: plans or applies the revert of transactions. */
import * as v from "valibot";
import { shellWord } from "../../../../core/base/shell-word.ts";
import { exactJson } from "../../../client/wire/exact-json.ts";
import { ServiceError } from "../../../engine/service/node-service.ts";
import type { RevertRequest } from "../../../engine/service/revert/questions.ts";
import { jsonBody } from "../body/json-body.ts";
import { answer, callerOf } from "../exchange.ts";
import type { Answering } from "./answers.ts";

const described = <Schema extends v.GenericSchema>(schema: Schema, text: string) =>
  v.pipe(v.nullish(schema), v.description(text));
const name = v.pipe(v.string(), v.minLength(1), v.maxLength(512));
const time = v.pipe(v.string(), v.isoTimestamp("must be a time such as 2026-12-24T03:00:00Z"));

/** Strict, since a misspelt field would widen what is reverted. */
export const revertBody = v.strictObject({
  transactions: described(
    v.pipe(v.array(name), v.minLength(1), v.maxLength(1000)),
    "Each is NODE:VERSION or NODE:FIRST-LAST",
  ),
  token: described(name, "Revert what the token of this name wrote in the period"),
  node: described(name, "Revert what clients wrote at this member in the period"),
  since: described(time, "The start of the period"),
  until: described(time, "The end of the period; by default now"),
  apply: described(v.boolean(), "Without it, the answer is a plan, and nothing is changed"),
  allow_incomplete: described(
    v.boolean(),
    "Revert what is known, even if a member is absent or lacks history",
  ),
  limit: described(
    v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(10_000)),
    "How many rows each list of the answer may have; by default 100",
  ),
});

type Body = v.InferOutput<typeof revertBody>;

export const revert: Answering<"Revert"> = async ({ service }, request) => {
  const body = jsonBody(request, revertBody);
  const target = targetOf(body);
  const done = await service.revert(callerOf(request), {
    target,
    applies: body.apply === true,
    allowsIncomplete: body.allow_incomplete === true,
    limit: body.limit ?? 100,
    command: commandOf(target),
  });
  answer(request, 200, exactJson(done), { "content-type": "application/json" });
};

function targetOf({
  transactions,
  token = null,
  node = null,
  since,
  until,
}: Body): RevertRequest["target"] {
  if (transactions && (token ?? node ?? since ?? until ?? null) === null)
    return { type: "named", ids: transactions };
  if (transactions || (token ?? node) === null || !since)
    throw new ServiceError(
      "bad_parameter",
      "give either transactions, or since with a token or a node",
    );
  const [sinceMs, untilMs] = [Date.parse(since), until ? Date.parse(until) : Date.now()];
  if (sinceMs <= untilMs) return { type: "period", token, node, sinceMs, untilMs };
  throw new ServiceError("bad_parameter", "the period ends before it begins");
}

/** What the history shows as the revert's statement. */
function commandOf(target: RevertRequest["target"]): string {
  if (target.type === "named") return `patina revert ${target.ids.map(shellWord).join(" ")}`;
  const { token, node, sinceMs, untilMs } = target;
  return [
    "patina revert",
    ...(token === null ? [] : [`--by ${shellWord(token)}`]),
    ...(node === null ? [] : [`--node ${shellWord(node)}`]),
    `--since ${new Date(sinceMs).toISOString()} --until ${new Date(untilMs).toISOString()}`,
  ].join(" ");
}
