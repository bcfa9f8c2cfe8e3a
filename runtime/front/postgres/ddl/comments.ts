/** Implements COMMENT ON, which SQLite lacks. A relation's or type's comments are one list in the schema (`schema-marks.ts`). */
import type * as Pg from "libpg-query";
import { PgError } from "../errors.ts";
import { type Comment, commentsIn, listsIn } from "../schema-marks.ts";
import { as, strings, unsupported } from "../sql/tree.ts";
import { type Draft, same } from "./draft.ts";

/** The parts of a qualified name in DROP, COMMENT or RENAME. */
export const namesIn = (node: Pg.Node | undefined): string[] =>
  strings(as(node, "List")?.items ?? as(node, "TypeName")?.names ?? (node && [node]));

const commentsOn = (draft: Draft, subject: string): Comment[] =>
  commentsIn(listsIn(draft.statements, "comments").get(subject));

function put(draft: Draft, subject: string, comments: readonly Comment[]): void {
  draft.putList(
    "comments",
    subject,
    comments.map((one) => one.join("\t")),
  );
}

export function comment(
  draft: Draft,
  { objtype = "OBJECT_TABLE", object, comment: text }: Pg.CommentStmt,
): void {
  const kind = objtype.replace(/^OBJECT_(?:TAB(?=CON))?/, "");
  if (kind === "EXTENSION" || kind === "SCHEMA") return;
  if (!/^(?:TABLE|VIEW|INDEX|SEQUENCE|TYPE|COLUMN|CONSTRAINT)$/.test(kind))
    throw unsupported(`COMMENT ON ${kind}`);
  const names = namesIn(object);
  const part = kind.startsWith("CO") ? (names.pop() ?? "") : "";
  const subject = draft.unqualified(names);
  const found = kind === "TYPE" ? draft.enums.has(subject) && "type" : draft.kindOf(subject);
  if (!found) throw new PgError(kind === "TYPE" ? "42704" : "42P01", `"${subject}" does not exist`);
  if (part === "" && !same(found, kind))
    throw new PgError("42809", `"${subject}" is not a ${kind.toLowerCase()}`);
  if (kind === "COLUMN" && found !== "view") draft.column(subject, part);
  if (kind === "CONSTRAINT" && !draft.constraints(subject).some(({ name }) => same(name, part)))
    throw new PgError("42704", `constraint "${part}" for table "${subject}" does not exist`);
  moveComments(draft, subject, [kind, part], null);
  if (text) put(draft, subject, [...commentsOn(draft, subject), [kind, part, text]]);
}

/** Moves comments when their relation or type, or a column or constraint of it, is renamed. @param name null if it is dropped */
export function moveComments(
  draft: Draft,
  subject: string,
  part: readonly [kind: string, name: string] | null,
  name: string | null,
): void {
  const comments = commentsOn(draft, subject).flatMap((one): Comment[] => {
    if (one[0] !== part?.[0] || !same(one[1], part[1])) return [one];
    return name === null ? [] : [[one[0], name, one[2]]];
  });
  put(draft, subject, part === null ? [] : comments);
  if (part === null && name !== null) put(draft, name, comments);
}
