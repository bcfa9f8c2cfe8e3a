/** Encodes the features of PostgreSQL's schemas that SQLite lacks, in SQL that any SQLite and any release of Patina accepts. */
import { takeApart } from "../../../core/schema/schema-text.ts";
import { quoteName, quoteText } from "../../../core/sql/quoting.ts";
import { tokenize } from "../../../core/sql/sql-tokens.ts";

/** The key of a table that was declared without one. PostgreSQL's clients do not see it. */
export const hiddenKey = "pg_rownum";

/** Begins a default that PostgreSQL's clients have dropped. Rows from nodes that lacked the column still need it. */
export const droppedDefault = "DEFAULT /* dropped */";

/** @param sql a CREATE TABLE */
export const hasDroppedDefault = (sql: string, column: string): boolean =>
  sql.includes(droppedDefault) &&
  takeApart(sql).parts.some((part) => part.column === column && part.sql.includes(droppedDefault));

/** Begins the name of a CHECK that stands for NOT NULL. A merged NULL then stays, instead of becoming 0 or ''. */
export const notNullPrefix = "pg_not_null";

export const isNotNullCheck = ({ name }: { readonly name: string }): boolean =>
  name.startsWith(notNullPrefix);

/** The WHERE clause of an empty placeholder index, which stands for a PostgreSQL index with this access method. */
export const emptyIndexCondition = (method: string): string => `0 /* ${method} */ = 1`;

export const emptyIndexMethod = (where: string | null): string | undefined =>
  /^0 \/\* (\w+) \*\/ = 1$/.exec(where ?? "")?.[1];

/** An enum array is declared as a text array. The enum is recorded in this constraint name, on a COLLATE BINARY without effect. */
export const enumArrayMark = (type: string): string => quoteName(`${type}[]`);

/** A list is a view of constants: the labels of an enum that no column has, or the comments on a relation or type. */
export type ListKind = "enum" | "comments";

export const listName = (kind: ListKind, subject: string): string => `pg_${kind} ${subject}`;

export const isList = (name: string): boolean => /^pg_(?:enum|comments) /.test(name);

export const listText = (name: string, items: readonly string[]): string =>
  `CREATE VIEW ${quoteName(name)} AS VALUES (${items.map(quoteText).join("), (")})`;

/** The items of each list, by its subject. */
export function listsIn(statements: readonly string[], kind: ListKind): Map<string, string[]> {
  const prefix = listName(kind, "");
  const lists = statements.filter((sql) => sql.startsWith(`CREATE VIEW "${prefix}`));
  return new Map(
    lists.map((sql) => {
      const [, , name = "", , , ...items] = tokenize(sql).flatMap((one) =>
        "name" in one ? one.name : [],
      );
      return [name.slice(prefix.length), items];
    }),
  );
}

/** An item of a list of comments, with tabs between. `part` is the name of a column or constraint, or else empty. */
export type Comment = readonly [kind: string, part: string, text: string];

export const commentsIn = (items: readonly string[] = []): Comment[] =>
  items.map(
    (item) =>
      (/^([A-Z]+)\t(.*?)\t(.*)$/s.exec(item)?.slice(1) ?? ["", "", ""]) as [string, string, string],
  );
