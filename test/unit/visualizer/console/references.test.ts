import { DatabaseSync } from "node:sqlite";
import { expect, test } from "vitest";
import { storedObjects } from "../../../../core/schema/schema-source.ts";
import {
  reachLines,
  reachQuery,
  triggerLines,
} from "../../../../visualizer/console/tables/references.ts";
import { column, runOn, tableOf } from "./tables.ts";

const db = new DatabaseSync(":memory:");
db.exec(`CREATE TABLE users (id, mail); CREATE TABLE patina_aside_users (id, mail);
  CREATE TABLE orders (id, user); CREATE TABLE patina_aside_orders (id, user);
  CREATE TABLE lines (id, "order"); CREATE TABLE letters (id, mail);
  INSERT INTO users VALUES (1, 'ann'); INSERT INTO patina_aside_users VALUES (2, 'ann'), (3, 'bob');
  INSERT INTO orders VALUES (10, 1), (20, 2), (21, 2); INSERT INTO patina_aside_orders VALUES (11, 1), (22, 2);
  INSERT INTO lines VALUES (1, 11), (2, 11), (3, 20);
  INSERT INTO letters VALUES (1, 'ann'), (2, 'bob')`);

function child(name: string, from: string, parent: string, to: string, aside = 0) {
  const references = [{ columns: [from], table: parent, to: [to], on_delete: "CASCADE" }];
  return tableOf(name, [column("id", "", 1), column(from, "")], { references, aside });
}
const tables = [
  tableOf("users", [column("id", "", 1), column("mail", "")], { aside: 2 }),
  child("orders", "user", "users", "id", 2),
  child("lines", "order", "orders", "id"),
  child("letters", "mail", "users", "mail"),
];
const reachOf = (user: number) => runOn(db, reachQuery(tables, "users", [user]) ?? expect.fail());

test("a delete counts children that stand aside, and their children", () => {
  expect(reachLines(tables, reachOf(1))).toEqual([
    "2 rows of orders will be deleted with it. Of those, 1 stands aside.",
    "2 rows of lines will be deleted with it.",
    "1 row of letters will be deleted with it.",
  ]);
});

test("a row that stands aside takes its own children along, but not its rival's", () => {
  expect(reachLines(tables, reachOf(2))).toEqual([
    "3 rows of orders will be deleted with it. Of those, 1 stands aside.",
    "1 row of lines will be deleted with it.",
  ]);
  expect(reachLines(tables, reachOf(3))).toEqual(["1 row of letters will be deleted with it."]);
});

test("a delete names the triggers that it may fire", () => {
  const triggers = [
    "DELETE ON Users",
    "DELETE ON lines",
    "UPDATE ON users",
    "DELETE ON letters",
  ].map((event, i) => `CREATE TRIGGER t${i} AFTER ${event} BEGIN DELETE FROM other; END`);
  expect(triggerLines(storedObjects(triggers), tables, "users", reachOf(2))).toEqual([
    "The trigger t0 on Users may change or delete further rows.",
    "The trigger t1 on lines may change or delete further rows.",
  ]);
});
