/** Adds the key's values to a unique violation. SQLite does not report them, so they are taken from the statement. */
import type { Value } from "../../../../core/crdt/value.ts";
import { foldCase } from "../../../../core/schema/parse-schema.ts";
import { holds } from "../../../engine/rights/authenticator.ts";
import { withinAllowance } from "../../common/allowance.ts";
import { partsOf } from "../constraints.ts";
import { PgError, toPgError } from "../errors.ts";
import type { Query } from "../sql/statement.ts";
import { encodeRow } from "../types/rows.ts";
import type { SessionState } from "./state.ts";

/** @returns the error as it is, unless it is a unique violation whose key the statement gives */
export function withDuplicateKey(
  error: unknown,
  session: SessionState,
  query: Query,
  values: readonly Value[],
): unknown {
  const { node, permissions } = session.shared.service;
  const { statements } = node.schema();
  const { code, message, fields } = toPgError(error, statements);
  if (code !== "23505" || fields.table !== query.table) return error;
  const { constraints, triggers } = partsOf(statements);
  const { admin, read } = permissions.principalOf(session.caller);
  // A trigger may have written another key.
  if (!(admin || holds(read, fields.table)) || triggers.has(foldCase(fields.table))) return error;
  const key = constraints.find(
    ({ table, name }) => table === fields.table && name === fields.constraint,
  );
  const columns = key?.columns.map((name) => query.given?.get(foldCase(name ?? "")));
  if (!columns?.every((column) => column !== undefined)) return error;
  return withinAllowance(
    (allowance) => {
      const row = columns.map(({ compute }) => compute(values, session, allowance));
      const texts = encodeRow(columns, row, [], allowance).join(", ");
      allowance.spend(texts.length);
      const names = columns.map(({ name }) =>
        /^[a-z_][a-z\d_]*$/.test(name) ? name : `"${name}"`,
      );
      return new PgError(code, message, {
        ...fields,
        detail: `Key (${names.join(", ")})=(${texts}) already exists.`,
      });
    },
    () => error,
  );
}
