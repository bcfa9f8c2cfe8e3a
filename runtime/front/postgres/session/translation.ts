/** Parses, translates and binds a session's statements. Work beyond a cost limit (the allowance) moves to the offload process. */
import type { Value } from "../../../../core/crdt/value.ts";
import { allowedBytes, OverAllowance, withinAllowance } from "../../common/allowance.ts";
import type { Principal } from "../../../engine/rights/authenticator.ts";
import type { Statement } from "../../../engine/service/node-service.ts";
import { PgError } from "../errors.ts";
import { checkLength, positionOf } from "../sql/parse.ts";
import type { Origin, Parsed, Query, Translated } from "../sql/statement.ts";
import { columnFrom, typeFrom } from "../types/types.ts";
import type { Source } from "./portal.ts";
import type { SessionState } from "./state.ts";

/** The statements of a text in PostgreSQL's SQL. @throws PgError */
export function sourcesOf(session: SessionState, whole: string): Source[] | Promise<Source[]> {
  if (whole.length <= allowedBytes) {
    return session.shared.translator
      .parse(whole)
      .map((parsed) => sourceOf(session, whole, parsed.text, parsed.start, new WeakRef(parsed)));
  }
  checkLength(whole);
  return session
    .offload("split", whole)
    .then(({ texts, starts }) =>
      texts.map((text, i) => sourceOf(session, whole, text, starts[i] as number, null)),
    );
}

/**
 * @param start where `text` starts in `whole`, in bytes
 * @param tree the parse tree. It is held weakly, because it takes 50 times the memory that a prepared statement is charged
 */
function sourceOf(
  session: SessionState,
  whole: string,
  text: string,
  start: number,
  tree: WeakRef<Parsed> | null,
): Source {
  const { translator, service } = session.shared;
  let known: { key: string; principal: Principal; plan: Translated } | undefined;
  let literalZone: string | undefined;
  return (declared) => {
    const principal = service.permissions.principalOf(session.caller);
    const { statements, version } = session.schema;
    const { zone, intervals, bytea } = session.settings.timeStyle;
    const readable = principal.admin || principal.read.has("*") ? undefined : principal.read;
    const style = { zone, intervals, bytea, readable, literalZone: (literalZone ??= zone) };
    const key = `${version} ${zone} ${intervals} ${bytea}`;
    if (known?.key === key && known.principal === principal) return known.plan;
    return withinAllowance(
      (allowance) => {
        if (text.length > allowedBytes) throw new OverAllowance();
        let parsed = tree?.deref();
        if (parsed === undefined)
          tree = new WeakRef((parsed = translator.parse(text)[0] as Parsed));
        try {
          const { draft } = session.transaction;
          return (draft ? translator.forDraft(draft) : translator).translate(
            parsed,
            declared,
            principal,
            allowance,
            style,
          );
        } catch (error) {
          throw parsed.whole === whole ? error : moved(error, whole, start);
        }
      },
      async () => {
        const origin = { text, declared, schema: { statements, version }, style };
        const plan = await offloaded(session, origin, principal).catch((error: unknown) => {
          throw moved(error, whole, start);
        });
        known = { key, principal, plan };
        return plan;
      },
    );
  };
}

/** Turns an error's position in one statement into its position in the whole text. */
function moved(error: unknown, whole: string, start: number): unknown {
  if (!(error instanceof PgError) || error.fields.position === undefined) return error;
  const position = positionOf(whole, start) - 1 + error.fields.position;
  return new PgError(error.code, error.message, { ...error.fields, position });
}

async function offloaded(
  session: SessionState,
  origin: Origin,
  principal: Principal,
): Promise<Translated> {
  const plan = await session.offload("translate", origin, principal);
  if (plan.kind === "copyIn") return { ...plan, columns: plan.columns.map(columnFrom) };
  if (plan.kind !== "query") return plan;
  const query: Query = {
    ...plan,
    origin,
    parameters: plan.parameters.map(typeFrom),
    columns: plan.columns?.map(columnFrom) ?? null,
    bind() {
      throw new OverAllowance();
    },
  };
  return plan.options === null ? query : { kind: "copyOut", query, options: plan.options };
}

/** SQLite's statement for one execution. See `Query.bind`. @throws PgError */
export function bindQuery(
  session: SessionState,
  query: Query,
  values: readonly Value[],
): Statement | Promise<Statement> {
  const { atStart, changes } = session.settings;
  return withinAllowance(
    (allowance) => query.bind(values, session, allowance),
    async () => {
      // The first attempt may have made some of the calls. Repeating them changes nothing.
      const { transactionMs, statementMs, user, database, processId, currentValues } = session;
      const facts = {
        transactionMs,
        statementMs,
        user,
        database,
        processId,
        currentValues,
        atStart,
        changes,
        mayMigrate: session.mayMigrate,
      };
      const bound = await session.offload("bind", query.origin as Origin, values, facts);
      for (const call of bound.sets) session.set(...call);
      for (const call of bound.notifications) session.notify(...call);
      return bound.statement;
    },
  );
}
