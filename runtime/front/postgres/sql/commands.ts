/** Recognizes the statements that a session carries out itself, such as BEGIN, SET and DDL, and refuses unsupported ones. */
import type { Node } from "libpg-query";
import { PgError } from "../errors.ts";
import type { Command, Fetch, Isolation, TransactionModes } from "./statement.ts";
import { guardedStatement } from "../ddl/do-block.ts";
import { as, constantText, type Fields, kindOf, only, open, unsupported } from "./tree.ts";
import { intervalText, microsIn, parseInterval } from "../../../base/sqlite/pg-values/intervals.ts";

const ddl =
  /^(?:Create(?:Enum|Seq|Schema|Extension)?|Alter(?:Table|Enum|Seq)|Index|View|Drop|Rename|Comment)Stmt$/;

/** @returns null for any other statement @throws PgError */
export function commandOf(tree: Node): Command | null {
  if (ddl.test(kindOf(tree))) return { kind: "ddl", tree };
  const guarded = "DoStmt" in tree && guardedStatement(tree.DoStmt);
  if (guarded && ddl.test(kindOf(guarded))) return { kind: "ddl", tree: guarded, isGuarded: true };
  if ("TransactionStmt" in tree) return transactionCommand(tree.TransactionStmt);
  if ("VariableSetStmt" in tree) return setCommand(tree.VariableSetStmt);
  if ("VariableShowStmt" in tree) {
    return { kind: "show", name: (tree.VariableShowStmt.name ?? "").toLowerCase() };
  }
  if ("DeallocateStmt" in tree) {
    return { kind: "deallocate", name: tree.DeallocateStmt.name ?? null };
  }
  if ("ClosePortalStmt" in tree) {
    return { kind: "close", name: tree.ClosePortalStmt.portalname ?? null };
  }
  if ("FetchStmt" in tree) {
    const { portalname: name = "", howMany = 0, ismove, direction: way = "" } = tree.FetchStmt;
    const direction = way.slice("FETCH_".length).toLowerCase() as Fetch["direction"];
    return {
      kind: "fetch",
      verb: ismove ? "MOVE" : "FETCH",
      name,
      direction,
      count: Number(howMany),
    };
  }
  if ("TruncateStmt" in tree) {
    const { relations, behavior, restart_seqs: restarts = false } = tree.TruncateStmt;
    const tables = tableNames(relations);
    return { kind: "truncate", tables, cascades: behavior === "DROP_CASCADE", restarts };
  }
  if ("LockStmt" in tree) {
    const { relations, mode = 8, nowait = false } = tree.LockStmt;
    return { kind: "lock", tables: tableNames(relations), mode, nowait };
  }
  if ("ConstraintsSetStmt" in tree) {
    const { constraints, deferred: defers = false } = tree.ConstraintsSetStmt;
    const names = constraints?.map((one) => ("RangeVar" in one && one.RangeVar.relname) || "");
    return { kind: "setConstraints", defers, names: names ?? null };
  }
  if ("ListenStmt" in tree) return { kind: "listen", name: tree.ListenStmt.conditionname ?? "" };
  if ("UnlistenStmt" in tree) {
    return { kind: "unlisten", name: tree.UnlistenStmt.conditionname ?? null };
  }
  if ("NotifyStmt" in tree) {
    const { conditionname: name = "", payload = "" } = tree.NotifyStmt;
    return { kind: "notify", name, payload };
  }
  if (!("DiscardStmt" in tree)) return null;
  const { target = "DISCARD_ALL" } = tree.DiscardStmt;
  return { kind: "discard", all: target === "DISCARD_ALL", tag: target.replace("_", " ") };
}

function tableNames(relations: readonly Node[] = []): string[] {
  return relations.map((node) => {
    const { schemaname = "public", relname = "" } = open(
      node,
      "RangeVar",
      "schemaname relname inh relpersistence",
    );
    if (schemaname === "public") return relname;
    throw new PgError("42P01", `relation "${schemaname}.${relname}" does not exist`);
  });
}

function transactionCommand(statement: Fields<"TransactionStmt">): Command {
  const { kind, options, savepoint_name: name = "", chain = false } = statement;
  switch (kind) {
    case "TRANS_STMT_BEGIN":
      return { kind: "begin", tag: "BEGIN", modes: modesOf(options) };
    case "TRANS_STMT_START":
      return { kind: "begin", tag: "START TRANSACTION", modes: modesOf(options) };
    case "TRANS_STMT_COMMIT":
      return { kind: "commit", chain };
    case "TRANS_STMT_ROLLBACK":
      return { kind: "rollback", chain };
    case "TRANS_STMT_SAVEPOINT":
      return { kind: "savepoint", name };
    case "TRANS_STMT_RELEASE":
      return { kind: "release", name };
    case "TRANS_STMT_ROLLBACK_TO":
      return { kind: "rollbackTo", name };
    default:
      throw unsupported("two-phase commit", "Use COMMIT or ROLLBACK.");
  }
}

/** DEFERRABLE changes no result, so it is accepted and ignored. */
function modesOf(options: readonly Node[] = []): TransactionModes {
  const modes: { isolation?: Isolation; readOnly?: boolean } = {};
  for (const option of options) {
    const { defname, arg } = open(option, "DefElem", "defname arg defaction");
    const value = constantText(arg) ?? "";
    if (defname === "transaction_read_only") modes.readOnly = value === "1";
    if (defname !== "transaction_isolation") continue;
    modes.isolation = value === "read uncommitted" ? "read committed" : (value as Isolation);
  }
  return modes;
}

function setCommand(statement: Fields<"VariableSetStmt">): Command {
  const { kind, args = [], is_local: local = false } = statement;
  const name = (only(statement, "kind name args is_local jumble_args").name ?? "").toLowerCase();
  if (kind === "VAR_RESET_ALL") return { kind: "reset", name: null };
  if (kind === "VAR_RESET") return { kind: "reset", name };
  if (kind === "VAR_SET_DEFAULT") return { kind: "set", name, value: null, local };
  if (kind === "VAR_SET_MULTI" && name !== "transaction snapshot") {
    return { kind: "setTransaction", session: name !== "transaction", modes: modesOf(args) };
  }
  const values = args.map(name === "timezone" ? zoneText : constantText);
  if (kind !== "VAR_SET_VALUE" || values.includes(undefined)) throw unsupported("this form of SET");
  return { kind: "set", name, value: values.join(", "), local };
}

/** The grammar allows INTERVAL '…' with no fields, HOUR or HOUR TO MINUTE. The last field is a bare number's unit, and ends the value. */
function zoneText(node: Node): string | undefined {
  const cast = as(node, "TypeCast");
  if (cast === undefined) return constantText(node);
  const fields = constantText(cast.typeName?.typmods?.[0]);
  const unit = fields === "1024" ? "hour" : fields === "3072" ? "minute" : "second";
  const text = constantText(cast.arg) ?? "";
  const interval = parseInterval(/^[-+\d.]+$/.test(text) ? `${text} ${unit}` : text);
  const micros = interval.micros - (interval.micros % (microsIn[unit] as bigint));
  return `INTERVAL '${intervalText({ ...interval, micros })}'`;
}

const prepareHint = "Use your driver's prepared statements.";
const refusals: Readonly<Record<string, readonly [what: string, hint: string]>> = {
  CreateTableAsStmt: [
    "CREATE TABLE AS or a materialized view",
    "Declare the columns, then use INSERT ... SELECT.",
  ],
  CreateFunctionStmt: ["CREATE FUNCTION", "Move the logic into the program."],
  CreateTrigStmt: ["CREATE TRIGGER", "Write it in SQLite's SQL, and use patina schema apply."],
  CreateDomainStmt: ["CREATE DOMAIN", "Use its base type with a CHECK."],
  CreatedbStmt: ["CREATE DATABASE", "A node has one database, under any name."],
  MergeStmt: ["MERGE", "Use INSERT ... ON CONFLICT."],
  VacuumStmt: ["VACUUM or ANALYZE", "The node maintains its database itself."],
  PrepareStmt: ["PREPARE", prepareHint],
  ExecuteStmt: ["EXECUTE", prepareHint],
  DoStmt: ["DO", "Send the statements in a transaction."],
  CallStmt: ["CALL", "Send the statements in a transaction."],
};

export function refusalOf(tree: Node): PgError {
  const kind = kindOf(tree);
  const known = refusals[kind];
  if (known !== undefined) return unsupported(...known);
  if (/Grant|Role/.test(kind)) {
    return unsupported("managing roles and privileges", "Rights belong to tokens: see api.tokens.");
  }
  return unsupported(`this statement (${kind})`);
}
