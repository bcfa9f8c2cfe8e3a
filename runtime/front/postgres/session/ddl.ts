/** Runs a DDL statement: edits the transaction's draft of the schema, and has the writer process check or rewrite existing rows. */
import type { Node } from "libpg-query";
import { OpError } from "../../../../core/crdt/op-values.ts";
import { SchemaError } from "../../../../core/sql/sql-tokens.ts";
import { unlimited } from "../../common/allowance.ts";
import { partsOf } from "../constraints.ts";
import { Draft, type DraftHost } from "../ddl/draft.ts";
import { listUnusedEnums } from "../ddl/enum-types.ts";
import { define } from "../ddl/statements.ts";
import { notSupported, PgError } from "../errors.ts";
import { as, unsupported } from "../sql/tree.ts";
import type { SessionState } from "./state.ts";
import { draftSchema } from "./transaction.ts";
import { checkCurrent, takeMigrationLockAlone } from "./migrating.ts";

/** @returns the command tag @throws PgError, ServiceError */
export async function runDdl(session: SessionState, tree: Node): Promise<string> {
  const { transaction, pipeline, shared } = session;
  session.checkWritable("DDL");
  if (!shared.service.permissions.principalOf(session.caller).admin)
    throw new PgError("42501", "permission denied for schema public", {
      hint: "Changing the schema needs an admin token.",
    });
  if ((as(tree, "IndexStmt") ?? as(tree, "DropStmt"))?.concurrent && transaction.isBlock)
    throw new PgError("25001", "CONCURRENTLY cannot run inside a transaction block");
  const { migrationLock, holdsExclusive } = transaction.advisory;
  if (transaction.draft === null) await takeMigrationLockAlone(session);
  migrationLock.ran("definition");
  const before = transaction.draft ?? {
    objects: partsOf(session.schema.statements).objects,
    unsent: null,
  };
  const draft = new Draft(before, hostFor(session));
  let tag: string;
  try {
    tag = define(draft, tree);
  } catch (error) {
    if (!(error instanceof OpError || error instanceof SchemaError)) throw error;
    throw notSupported(error.message, "docs/develop/tables.md has the rules for tables.");
  }
  listUnusedEnums(draft);
  for (const note of draft.notes) session.warn("01000", note);
  const { objects, unsent, steps } = draft;
  if (objects === before.objects && steps.length === 0) return tag;
  const isAlone = !holdsExclusive && !transaction.hasQueried;
  await checkCurrent(session, null, isAlone && tag.startsWith("CREATE"));
  const schema = draftSchema(draft.statements);
  transaction.setDraft({ ...schema, objects, unsent: null });
  if (steps.length > 0) pipeline.add({ statements: () => steps, reply() {} });
  await pipeline.settle(false);
  transaction.setDraft({ ...schema, objects, unsent });
  return tag;
}

/** Runs the DDL of a DO block that ignores `duplicate_object`. That error precedes any change, so nothing needs undoing. */
export async function runGuardedDdl(session: SessionState, tree: Node): Promise<string> {
  await runDdl(session, tree).catch((error: unknown) => {
    if (!(error instanceof PgError && error.code === "42710")) throw error;
  });
  return "DO";
}

function hostFor(session: SessionState): DraftHost {
  const { shared, settings, caller } = session;
  return {
    zone: settings.timeStyle.zone,
    translate(tree, statements) {
      const parsed = { tree, text: JSON.stringify(tree), whole: "", start: 0 };
      const principal = shared.service.permissions.principalOf(caller);
      const plan = shared.translator
        .forDraft(draftSchema(statements))
        .translate(parsed, [], principal, unlimited, settings.timeStyle);
      if (plan.kind !== "query" || plan.parameters.length > 0)
        throw unsupported("a parameter or a system catalog in a definition");
      return { ...plan.bind([], session), columns: plan.columns };
    },
    notice: (code, message) => session.notice(code, message),
  };
}
