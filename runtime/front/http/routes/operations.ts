/** The routes with which an operator changes the schema, the membership or the node. */
import { isAbsolute } from "node:path";
import * as v from "valibot";
import { signedDecrees } from "../../../engine/config/decree-file.ts";
import { ServiceError } from "../../../engine/service/node-service.ts";
import { failureIn } from "../../../engine/service/operator-command.ts";
import type { ApiContext } from "../api-context.ts";
import { statusOf } from "../api-error.ts";
import { jsonBody } from "../body/json-body.ts";
import { answer, type ApiRequest, callerOf } from "../exchange.ts";
import type { Answering, Answers } from "./answers.ts";
import * as queryStrings from "./query-strings.ts";

export const schemaBody = v.object({
  files: v.pipe(
    v.array(v.object({ name: v.string(), text: v.string() })),
    v.minLength(1),
    v.description("The complete set of schema files"),
  ),
  plan: v.pipe(
    v.nullish(v.string()),
    v.description("Apply only if the schema and the files still match this plan"),
  ),
  allow_destructive: v.pipe(
    v.nullish(v.boolean()),
    v.description("Allow the steps that the plan lists in loses and rewrites"),
  ),
  allow_absent: v.pipe(
    v.nullish(v.boolean()),
    v.description("Allow converting or copying rows while members are absent"),
  ),
});

export const draftBody = v.object({ sql: v.pipe(v.string(), v.maxLength(2 ** 20)) });

export const undoBody = v.object({
  allow_destructive: v.nullish(v.boolean()),
  allow_incomplete: v.nullish(v.boolean()),
  allow_absent: v.nullish(v.boolean()),
  change: v.nullish(v.string()),
});

export const leftOutBody = v.object({
  // The writer takes no other writes meanwhile.
  ids: v.pipe(v.array(v.pipe(v.number(), v.safeInteger())), v.maxLength(1000)),
  allow_recreated: v.optional(v.boolean(), false),
  allow_overwrite: v.optional(v.boolean(), false),
  allow_absent: v.optional(v.boolean(), false),
});

export const canaryBody = v.object({
  order: v.picklist(["start", "release", "stop"]),
  tables: v.pipe(v.array(v.string()), v.minLength(1)),
  first: v.nullish(
    v.pipe(
      v.array(v.string()),
      v.minLength(1),
      v.description("Names of the canary nodes; by default one per region"),
    ),
  ),
  after: v.nullish(
    v.pipe(
      v.number(),
      v.minValue(1),
      v.maxValue(30 * 86_400),
      v.description("Seconds after which the other nodes apply each write"),
    ),
  ),
});

export const forgetBody = v.object({
  name: v.pipe(v.string(), v.minLength(1), v.maxLength(255)),
  force: v.optional(v.boolean()),
});

export const purgeBody = v.object({
  timeout: v.optional(v.pipe(v.number(), v.gtValue(0), v.maxValue(86_400)), 60),
});

export const terminateBody = v.object({
  session: v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(2 ** 31)),
});

export const revokeBody = v.object({
  name: v.pipe(v.string(), v.minLength(1), v.maxLength(64)),
  force: v.optional(v.boolean()),
  keep_writes: v.optional(v.boolean()),
  signed: v.optional(v.object({ statement: v.string(), proof: v.string() })),
});

export const decreesBody = v.object({ decrees: v.optional(signedDecrees, []) });

export const leaveBody = v.object({ force: v.optional(v.boolean(), false) });

export const backupBody = v.object({ path: v.pipe(v.string(), v.minLength(1)) });

export const backup: Answering<"Backup"> = async (ctx, request) => {
  const { path } = jsonBody(request, backupBody);
  if (!isAbsolute(path)) {
    throw new ServiceError(
      "bad_parameter",
      `path must be an absolute path on the node's machine: ${path}`,
    );
  }
  await ctx.service.backup(callerOf(request), path);
  return { path };
};

export const reload: Answering<"Changes"> = async (ctx, request) => ({
  changes: await ctx.service.reload(callerOf(request)),
});

export const schemaOf: Answering<"Schema"> = async (ctx, request) => {
  if (!queryStrings.inspection.read(request).allow_incomplete) await ctx.service.whenReadable();
  return { statements: ctx.service.node.schema().statements };
};

export const plan: Answering<"SchemaPlan"> = async (ctx, request) => {
  const { files } = jsonBody(request, schemaBody);
  const { state, ...report } = await ctx.service.planSchema(callerOf(request), files);
  return { plan: state, ...report };
};

export const draft: Answering<"SchemaDraft"> = async (ctx, request) => {
  const found = await ctx.service.planScript(callerOf(request), jsonBody(request, draftBody).sql);
  if ("error" in found)
    return answer(
      request,
      statusOf(new ServiceError(found.code, found.error)),
      JSON.stringify(found),
    );
  const { state, ...report } = found;
  return { plan: state, ...report };
};

export const apply: Answering<"Changes"> = async (ctx, request) => {
  const body = jsonBody(request, schemaBody);
  const options = {
    state: body.plan ?? null,
    destructive: body.allow_destructive ?? false,
    absent: body.allow_absent ?? false,
  };
  return await operate(ctx, request, { type: "changeSchema", schema: body.files, options });
};

export const undo: Answering<"Changes"> = async (ctx, request) => {
  const body = jsonBody(request, undoBody);
  const options = {
    destructive: body.allow_destructive ?? false,
    incomplete: body.allow_incomplete ?? false,
    absent: body.allow_absent ?? false,
    change: body.change ?? null,
  };
  return await operate(ctx, request, { type: "undoSchema", options });
};

export const adopt: Answering<"Changes"> = (ctx, request) =>
  operate(ctx, request, { type: "adoptRows" });

export const terminate: Answering<"Changes"> = async (ctx, request) => {
  const { session } = jsonBody(request, terminateBody);
  return { changes: [await ctx.service.terminateSession(callerOf(request), session)] };
};

export const canary: Answering<"Changes"> = async (ctx, request) => {
  const { order, tables, first = null, after = null } = jsonBody(request, canaryBody);
  return await operate(ctx, request, {
    type: "orderCanary",
    order: { order, tables, first, after },
  });
};

/** The settings allow waits that end after any date. */
const lastMs = Date.UTC(9999, 11, 31);

export const absent: Answering<"AbsentMembers"> = async (ctx) => {
  const members = await ctx.service.node.awaitedMembers();
  const nowMs = Date.now();
  const time = (afterMs: number): string =>
    new Date(Math.min(nowMs + afterMs, lastMs)).toISOString();
  const until = (waitMs: number): string | null => (waitMs > 0 ? time(waitMs) : null);
  return members.map(({ name = null, address, state, awayMs, waitsMs }) => ({
    name,
    addr: address,
    state,
    since: time(-awayMs),
    waits: {
      decisions: until(waitsMs.decisions),
      purges: until(waitsMs.purges),
      migrations: until(waitsMs.migrations),
    },
  }));
};

export const forget: Answering<"Forgotten"> = async (ctx, request) => {
  const { name, force } = jsonBody(request, forgetBody);
  return { forgotten: await ctx.service.forgetMember(callerOf(request), name, force) };
};

export const purge: Answering<"Purge"> = (ctx, request) =>
  ctx.service.purge(callerOf(request), jsonBody(request, purgeBody).timeout * 1000);

export const revoke: Answering<"Revocation"> = (ctx, request) =>
  ctx.service.revokeMember(callerOf(request), jsonBody(request, revokeBody));

export const decrees: Answering<"Decrees"> = (ctx, request) =>
  ctx.service.decrees(callerOf(request), jsonBody(request, decreesBody).decrees);

export const leave: Answering<"Changes"> = async (ctx, request) => ({
  changes: await ctx.service.leave(callerOf(request), jsonBody(request, leaveBody).force),
});

export const applyLeftOut: Answering<"LeftOut"> = async (ctx, request) => {
  const body = jsonBody(request, leftOutBody);
  const options = {
    recreated: body.allow_recreated,
    overwrite: body.allow_overwrite,
    absent: body.allow_absent,
  };
  const command = { type: "applyLeftOut", ids: body.ids, options } as const;
  return { failed: (await ctx.service.operate(callerOf(request), command)).map(failureIn) };
};

export const retry: Answering<"Changes"> = (ctx, request) =>
  operate(ctx, request, { type: "retryVersions" });

async function operate(
  { service }: ApiContext,
  request: ApiRequest,
  command: Parameters<typeof service.operate>[1],
): Promise<Answers["Changes"]> {
  return { changes: await service.operate(callerOf(request), command) };
}
