/** The complete programs of the manual print what their pages show. They and the tests of the adapters share one node. */
import { once } from "node:events";
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { eq, relations, sql } from "drizzle-orm";
import { integer, sqliteTable, text } from "drizzle-orm/sqlite-core";
import { CamelCasePlugin, type Generated, sql as raw } from "kysely";
import { afterAll, beforeAll, beforeEach, describe, expect, expectTypeOf, test, vi } from "vitest";
import { PatinaClient } from "../../../packaging/exports/client.ts";
import { drizzle } from "../../../packaging/exports/drizzle.ts";
import { PatinaKysely } from "../../../packaging/exports/kysely.ts";
import type { NodeProcess } from "../../../runtime/lab/cluster/node-process.ts";
import { needs } from "../../support/needs.ts";
import { examplesOf, root } from "./examples.ts";
import { recipePages } from "./exceptions.ts";
import { inClone, outputOf, typeErrors } from "./programs.ts";
import { startNode } from "./shell-run.ts";

const blocks = recipePages.flatMap(examplesOf);
const folder = mkdtempSync(join(tmpdir(), "patina-recipes-"));
let node: NodeProcess;
let api: string;
let client: PatinaClient;

beforeAll(async () => {
  const tables = blocks.filter(({ language }) => language === "sql").map((block) => block.text);
  const schema = [...new Set(tables)].join("");
  writeFileSync(join(folder, "schema.sql"), schema);
  writeFileSync(join(folder, "package.json"), '{"type":"module"}');
  symlinkSync(join(root, "node_modules"), join(folder, "node_modules"));
  node = await startNode(join(folder, "node"), "127.0.0.1", schema, { gossip: 0, api: 0 });
  api = new URL(node.api).host;
  client = new PatinaClient({ address: api });
});
beforeEach(async () => {
  await client.transaction(["players", "teams", "services"].map((name) => `DELETE FROM ${name}`));
});
afterAll(async () => {
  client.close();
  await node.end("SIGTERM");
  rmSync(folder, { recursive: true, force: true });
});

/** Saves the program that contains `part`, for a node at `address`. @returns the output that the page shows. */
function save(part: string, file: string, address = api): string | undefined {
  const at = blocks.findIndex(({ text: code }) => code.includes(part));
  writeFileSync(join(folder, file), inClone(blocks[at]?.text ?? "", address));
  return blocks[at + 1]?.text;
}

describe("TypeScript", () => {
  const programs = { drizzle: "patina/drizzle", kysely: "patina/kysely", embedded: "startAgent" };

  test.each(Object.entries(programs))("%s", async (name, part) => {
    const shown = save(part, `${name}.ts`);
    expect(await outputOf(folder, process.execPath, `${name}.ts`)).toBe(shown);
  });

  test("the programs compile with strict types", () => {
    for (const [name, part] of Object.entries(programs)) save(part, `${name}.ts`);
    expect(typeErrors(folder)).toEqual([]);
  });
});

describe("other languages", () => {
  /** Requests for subscriptions, as method and `from`. */
  let seen: string[] = [];
  let hasExpired = false;
  /** Breaks the first subscription off, within a line, after its first change. */
  const proxy = createServer((req, res) => {
    const { method, headers, url: path = "" } = req;
    const isLive = path.startsWith("/v1/subscriptions");
    const breaks =
      isLive && seen.push(`${method} ${/from=\d+/.exec(path)?.[0] ?? ""}`.trim()) === 1;
    if (isLive && method === "GET" && hasExpired) return void res.writeHead(404).end("{}");
    const onward = request(`http://${api}${path}`, { method, headers }, (answer) => {
      res.writeHead(answer.statusCode ?? 500, answer.headers);
      if (!breaks) return void answer.pipe(res);
      let hasChanged = false;
      let isBroken = false;
      createInterface(answer)
        .on("error", () => {})
        .on("line", (line) => {
          if (isBroken) return;
          res.write(`${line}\n`);
          hasChanged ||= line.startsWith('{"change"');
          isBroken = hasChanged && line.startsWith('{"applied"');
          if (isBroken) res.write('{"chan', () => res.destroy());
        });
    });
    res.on("close", () => onward.destroy());
    req.pipe(onward.on("error", () => res.destroy()));
  });
  beforeAll(async () => void (await once(proxy.listen(0, "127.0.0.1"), "listening")));
  afterAll(() => void proxy.close());

  for (const [program, part, ...args] of [
    ["python3", "urllib", "main.py"],
    ["go", "package main", "run", "main.go"],
  ] as const) {
    const resumed = expect.stringMatching(/^GET from=[1-9]/) as unknown;
    for (const [title, expired, requests] of [
      ["resumes after a lost connection", false, ["POST", resumed]],
      ["subscribes again if the subscription has expired", true, ["POST", resumed, "POST"]],
    ] as const) {
      test(`${program} writes, reads, follows, and ${title}`, needs(program), async () => {
        [seen, hasExpired] = [[], expired];
        const address = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
        const shown = save(part, args.at(-1) as string, address);
        expect(await outputOf(folder, program, ...args)).toBe(shown);
        expect(seen).toEqual(requests);
      });
    }
  }
});

const refusal = { code: "refused", message: expect.stringContaining("db.batch") as unknown };
const teamCount = async () => (await client.query("SELECT * FROM teams").all()).length;

describe("patina/drizzle", () => {
  const teams = sqliteTable("teams", { id: integer().primaryKey(), name: text().notNull() });
  const players = sqliteTable("players", { id: integer(), team: integer(), name: text() });
  const schema = {
    teams,
    players,
    ofTeams: relations(teams, ({ many }) => ({ players: many(players) })),
    ofPlayers: relations(players, ({ one }) => ({
      team: one(teams, { fields: [players.team], references: [teams.id] }),
    })),
  };
  const open = () => drizzle(client, { schema });
  const red = { id: 1, name: "red" };

  test("an interactive transaction fails before its function runs, and so do BEGIN and SAVEPOINT", async () => {
    const work = vi.fn<() => Promise<void>>();
    await expect(open().transaction(work)).rejects.toMatchObject(refusal);
    expect(work).not.toHaveBeenCalled();
    for (const begin of [sql`begin`, sql`/* a */ savepoint a`])
      await expect(open().run(begin)).rejects.toMatchObject({ cause: refusal });
  });

  test("a batch is all or nothing, and returns the result of each query", async () => {
    const db = open();
    const insert = db.insert(teams).values(red);
    await expect(db.batch([insert, insert])).rejects.toMatchObject({ code: "sql", statement: 1 });
    expect(await teamCount()).toBe(0);
    const [none, written, renamed, first] = await db.batch([
      db.query.teams.findFirst(),
      insert,
      db.update(teams).set({ name: "blue" }).returning({ name: teams.name }),
      db.query.teams.findFirst(),
    ]);
    expect([none, written.rows_affected]).toEqual([undefined, 1]);
    expect([renamed, first]).toEqual([[{ name: "blue" }], { id: 1, name: "blue" }]);
  });

  test("a write that begins with WITH runs once, and a read is no transaction", async () => {
    const db = open();
    await db.insert(teams).values(red);
    const all = db.$with("every").as(db.select({ id: teams.id }).from(teams));
    const update = db.with(all).update(teams).set({ name: sql`name || '!'` });
    expect(await update.returning()).toEqual([{ id: 1, name: "red!" }]);
    const transaction = vi.spyOn(client, "transaction");
    expect(await db.with(all).select().from(all)).toEqual([{ id: 1 }]);
    expect(await db.select().from(teams).where(eq(teams.id, 2)).get()).toBeUndefined();
    expect(transaction).not.toHaveBeenCalled();
    transaction.mockRestore();
  });

  test("live results are those of the query: joins with equal names, and relations", async () => {
    const db = open();
    const stop = new AbortController();
    const join = db.select().from(teams).leftJoin(players, eq(players.team, teams.id));
    const joined = db.live(join, { signal: stop.signal });
    const nested = db.live(db.query.teams.findFirst({ with: { players: true } }));
    expect((await nested.next()).value).toBeUndefined();
    await db.insert(teams).values(red);
    expect((await joined.next()).value).toEqual([{ teams: red, players: null }]);
    expect((await nested.next()).value).toEqual({ ...red, players: [] });
    const ada = { id: 7, team: 1, name: "Ada" };
    await db.insert(players).values(ada);
    expect((await joined.next()).value).toEqual([{ teams: red, players: ada }]);
    expect((await nested.next()).value).toEqual({ ...red, players: [ada] });
    expectTypeOf(joined).toEqualTypeOf<AsyncGenerator<Awaited<typeof join>, void>>();
    await nested.return();
    const waiting = joined.next();
    stop.abort(new Error("enough"));
    await expect(waiting).rejects.toThrow("enough");
  });
});

describe("patina/kysely", () => {
  interface Tables {
    teams: { id: Generated<number>; name: string };
    players: { id: Generated<number>; team: number; name: string };
  }
  const red = { id: 1, name: "red" };

  test("an interactive transaction fails before its function runs", async () => {
    const db = new PatinaKysely<Tables>(client);
    const work = vi.fn<() => Promise<void>>();
    await expect(db.transaction().execute(work)).rejects.toMatchObject(refusal);
    await expect(db.startTransaction().execute()).rejects.toMatchObject(refusal);
    await expect(raw`savepoint a`.execute(db)).rejects.toMatchObject(refusal);
    expect(work).not.toHaveBeenCalled();
  });

  test("a batch is all or nothing, and returns the result of each query", async () => {
    const db = new PatinaKysely<Tables>(client);
    const insert = db.insertInto("teams").values(red);
    await expect(db.batch([insert, insert])).rejects.toMatchObject({ code: "sql", statement: 1 });
    const unchanged = db.batch([insert, db.deleteFrom("players")], { mustChange: true });
    await expect(unchanged).rejects.toMatchObject({ code: "nothing_changed" });
    expect(await teamCount()).toBe(0);
    const [written] = await db.batch([insert.returning("name")]);
    expect(written).toEqual({ rows: [{ name: "red" }], numAffectedRows: 1n });
    expectTypeOf(written.rows).toEqualTypeOf<{ name: string }[]>();
    expect((await db.deleteFrom("teams").executeTakeFirst()).numDeletedRows).toBe(1n);
  });

  test("columns with equal names are an error, not one value for both", async () => {
    const db = new PatinaKysely<Tables>(client);
    const join = db.selectFrom("teams").innerJoin("players", "team", "teams.id").selectAll();
    await expect(join.execute()).rejects.toThrow("duplicate column name: id");
    await expect(db.live(join).next()).rejects.toThrow("duplicate column name: id");
  });

  test("plugins and `integers` apply to queries, streams, batches and live queries", async () => {
    const db = new PatinaKysely<Tables>(client, {
      plugins: [new CamelCasePlugin()],
      integers: "bigint",
    });
    await db.insertInto("teams").values(red).execute();
    const query = db.selectFrom("teams").select("id as teamId");
    const live = db.live(query);
    const results = [
      await query.execute(),
      await Array.fromAsync(query.stream()),
      (await db.batch([query]))[0].rows,
      (await live.next()).value,
    ];
    await live.return();
    expect(results).toEqual(results.map(() => [{ teamId: 1n }]));
  });
});
