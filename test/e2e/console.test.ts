/** The console in a real browser, on one node with tokens that a proxy serves under a path. */
import { appendFileSync, readFileSync } from "node:fs";
import { createServer, request } from "node:http";
import { type AddressInfo, connect } from "node:net";
import type { BrowserContextOptions, Locator, Page } from "playwright-core";
import { afterAll, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { PatinaClient } from "../../runtime/client/client.ts";
import { consoleMark } from "../../runtime/client/wire/plan-lines.ts";
import { ensureBundle } from "../../runtime/front/http/pages/bundle.ts";
import { createToken } from "../../runtime/engine/rights/token.ts";
import { LocalCluster } from "../../runtime/lab/cluster/local-cluster.ts";
import { patina } from "../support/patina-process.ts";
import { hasBrowser, noBrowser, launch, whenOpen } from "./browser.ts";
import { eventually } from "./case.ts";

const markup = "<img src=x onerror=alert(1)>";
const schema = `
CREATE TABLE items (id INTEGER PRIMARY KEY, name TEXT, price REAL, hits INTEGER NOT NULL DEFAULT 0 /* patina: counter */);
CREATE TABLE parts (shelf BLOB NOT NULL, n INTEGER NOT NULL, big INTEGER, note TEXT, data BLOB, twice AS (n * 2), PRIMARY KEY (n, shelf));
CREATE TABLE people (id INTEGER PRIMARY KEY, mail TEXT, domain AS (json_quote(mail) ->> '$'));
CREATE TABLE orders (id INTEGER PRIMARY KEY, person INTEGER REFERENCES people ON DELETE CASCADE);
CREATE TABLE teams (id INTEGER PRIMARY KEY, parent INTEGER REFERENCES teams ON DELETE CASCADE, active BOOLEAN, since DATE, seen DATETIME, extra JSON);
CREATE TABLE seats (team INTEGER NOT NULL REFERENCES TEAMS (ID) ON DELETE CASCADE, code TEXT NOT NULL, guest INTEGER REFERENCES teams ON DELETE SET NULL, PRIMARY KEY (code, team));
CREATE TABLE tickets (id INTEGER PRIMARY KEY, code TEXT, team INTEGER, FOREIGN KEY (code, team) REFERENCES seats ON DELETE CASCADE);
CREATE INDEX seats_guest ON seats (guest);
CREATE TABLE scratch /* patina: local */ (line TEXT);
CREATE TABLE "${markup}/?" ("${markup}" TEXT NOT NULL PRIMARY KEY);
CREATE VIEW cheap AS SELECT name, printf('%.500c', 'x') AS long FROM items WHERE id <= 150;
CREATE VIEW mails AS SELECT mail FROM people;`;
const [admin, clerk] = [createToken(), createToken()];

await ensureBundle();
const settings = { "catalog.datacenter": "dc1", "gossip.region": "ams" };
const cluster = await LocalCluster.create({ nodes: 1, schema, settings });
appendFileSync(
  cluster.plan(0).configFile,
  `\n[[api.tokens]]\nname = "admin"\nhash = "${admin.hash}"\nadmin = true\n` +
    `[[api.tokens]]\nname = "clerk"\nhash = "${clerk.hash}"\nread = ["items", "parts", "tickets"]\nwrite = ["parts"]\n`,
);
const node = await cluster.start(0);
const client = new PatinaClient({ address: node.api, token: admin.token });
await client.execute(`WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 250)
  INSERT INTO items (id, name, price) SELECT i, 'item ' || i, nullif(i % 5, 0) FROM n`);

/** Serves the node under /db/, and nothing else. */
const { hostname: host, port } = new URL(node.api);
const proxy = createServer((asked, answer) => {
  if (asked.url?.startsWith("/db/") !== true) return void answer.writeHead(404).end();
  const { method, headers } = asked;
  const passed = request({ host, port, method, headers, path: asked.url.slice(3) }, (got) => {
    got.pipe(answer.writeHead(got.statusCode ?? 502, got.headers));
    got.on("error", () => answer.destroy());
  });
  asked.pipe(passed).on("error", () => answer.destroy());
}).on("upgrade", ({ url = "", headers }, socket) => {
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${String(value)}\r\n`);
  const passed = connect(Number(port), host).on("error", () => socket.destroy());
  passed.write(`GET ${url.slice(3)} HTTP/1.1\r\n${lines.join("")}\r\n`);
  socket
    .on("error", () => passed.destroy())
    .pipe(passed)
    .pipe(socket);
});
await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
const address = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}/db/ui/`;
const browser = hasBrowser ? await launch() : null;
beforeEach(({ skip }) => skip(!hasBrowser, noBrowser));

afterAll(async () => {
  await browser?.close();
  client.close();
  proxy.closeAllConnections();
  proxy.close();
  await cluster.dispose();
});

/** A page that has signed in. The test fails on an exception or a violation of the page's policy. */
async function open(
  link: string,
  token = admin.token,
  options: BrowserContextOptions = {},
): Promise<Page> {
  const page = await (browser ?? expect.fail(noBrowser)).newPage({
    viewport: { width: 1280, height: 800 },
    ...options,
  });
  page.setDefaultTimeout(90_000);
  const complaints: string[] = [];
  page.on("pageerror", (error) => complaints.push(String(error.stack)));
  page.on("console", (message) => {
    const isOfNetwork = /^(?:Failed to load resource|WebSocket connection)/.test(message.text());
    if (message.type() === "error" && !isOfNetwork) complaints.push(message.text());
  });
  onTestFinished(async () => {
    await page.close();
    expect(complaints).toEqual([]);
  });
  await page.goto(`${address}${link}`);
  await page.locator("input[type=password]").fill(token);
  await page.keyboard.press("Enter");
  return page;
}

const cell = (page: Page, y: number, x: number): Locator =>
  page.locator(`.grid tbody tr:nth-child(${y + 1}) td:nth-child(${x + 2})`);
const shows = (locator: Locator) =>
  eventually(async () => (await locator.allTextContents()).join("|"));
const click = (page: Page, name: string): Promise<void> =>
  page.getByRole("button", { name, exact: true }).last().click();
const stored = (sql: string) => eventually(() => client.query(sql, [], { exact: true }).all());

async function downloaded(page: Page, button: string): Promise<string> {
  const [file] = await Promise.all([page.waitForEvent("download"), click(page, button)]);
  return readFileSync(await file.path(), "utf8");
}

async function writeSql(page: Page, sql: string): Promise<void> {
  await page.getByRole("textbox", { name: "SQL" }).press("Control+a");
  await page.keyboard.press("Backspace");
  await page.keyboard.insertText(sql);
}

async function runSql(page: Page, sql: string): Promise<void> {
  await writeSql(page, sql);
  await page.keyboard.press("Control+Enter");
}

describe("tables", () => {
  test("rows are paged, sorted and filtered, and the address restores them", async () => {
    const page = await open("#/tables/items");
    await shows(page.locator(".total")).toBe("250 rows");
    await shows(cell(page, 0, 0)).toBe("1");
    for (const [button, first] of Object.entries({
      Next: "101",
      Last: "151",
      Previous: "51",
      First: "1",
    })) {
      await click(page, `${button} page`);
      await shows(cell(page, 0, 0)).toBe(first);
      await shows(page.locator(".range")).toBe(`${first}–${Number(first) + 99}`);
    }
    await page.getByTitle("Sort by price").click();
    await shows(cell(page, 0, 2)).toBe("NULL");
    await click(page, "Next page");
    await shows(cell(page, 0, 2)).toBe("2.0");
    await page.getByLabel("Search", { exact: true }).fill("M 24");
    await shows(page.locator(".total")).toBe("11 rows");
    await click(page, "Filter");
    await page.getByLabel("Column").selectOption("price");
    await page.getByLabel("Value").fill("1,5");
    await click(page, "Apply");
    await shows(page.locator(".field-error")).toMatch(/^Compare price with a number/);
    await page.getByLabel("Condition").selectOption("is NULL");
    await click(page, "Apply");
    await shows(page.locator(".chip")).toBe("price is NULL");
    await page.reload();
    await shows(page.locator(".grid td:nth-child(2)")).toBe("240|245");
    expect(await downloaded(page, "Export as CSV")).toBe(
      `\ufeffid,name,price,hits\n240,"item 240",,0\n245,"item 245",,0\n`,
    );
    await page.goto(`${address}#/tables/items?where=price&is=%3C&value=1,5`);
    await shows(page.locator(".grid-message")).toMatch(/^Compare price with a number/);
    await shows(page.locator(".grid td, .total")).toBe("");
  });

  test("a cell changes live, is edited by keyboard, and says who wrote it", async () => {
    const page = await open("#/tables/items");
    await cell(page, 0, 0).focus();
    await eventually(async () =>
      (await client.subscriptions()).some(({ listeners }) => listeners > 0),
    ).toBe(true);
    await client.execute("UPDATE items SET name = 'changed' WHERE id = 2");
    await shows(cell(page, 1, 1)).toBe("changed");
    for (const key of ["ArrowDown", "ArrowRight", "ArrowRight"]) await page.keyboard.press(key);
    await shows(page.locator(".about-cell")).toMatch(/^priceREALWritten by n0, .* \(\d{4}-/);
    for (const key of ["Enter", "x", "Enter"]) await page.keyboard.press(key);
    await shows(page.locator(".toasts")).toBe("Enter a number, such as 1.5.");
    for (const key of ["Backspace", "7", "Enter"]) await page.keyboard.press(key);
    await stored("SELECT name, price FROM items WHERE id = 2").toEqual([["changed", { real: 7 }]]);
    await shows(page.locator("td:focus")).toBe("7.0");
  });

  test("a row's history is beside it, and a table's has its deleted rows", async () => {
    const bump = "UPDATE items SET hits = hits + 1 WHERE id = 7";
    for (let i = 0; i < 20; i++) await client.execute(bump);
    const { version } = await client.execute("UPDATE items SET name = ? WHERE id IN (7, 8)", [
      markup,
    ]);
    const page = await open("#/tables/items");
    const entries = page.locator(".history li");
    await cell(page, 6, 0).press(" ");
    await shows(entries.first().locator("del, ins")).toBe(`'item 7'|'${markup}'`);
    await shows(entries.first()).toMatch(
      /on n0, with the token admin.*UPDATE items SET name.*updated 2 rows of items/s,
    );
    await shows(entries.first().locator(".command")).toBe(`patina revert n0:${version}`);
    await shows(page.locator(".reach")).toMatch(/^The history reaches back to \d{4}-/);
    await click(page, "Show older changes");
    await shows(entries.last().locator(".badge")).toBe("insert");
    expect(await entries.count()).toBe(22);
    await click(page, "Cancel");
    await client.execute("INSERT INTO items (id, name) VALUES (999, 'brief')");
    await client.execute("DELETE FROM items WHERE id = 999");
    await click(page, "History");
    await shows(entries.first().locator(".change")).toMatch(/^delete id = 999name'brief'/);
    expect(await page.locator("img").count()).toBe(0);
  });

  test("leaving a cell or a form never saves it, and Back closes a form", async () => {
    const page = await open("#/tables/parts");
    await page.getByRole("link", { name: "items" }).click();
    const leaving = [() => cell(page, 9, 0).click(), () => page.goBack()];
    for (const [i, leave] of leaving.entries()) {
      await cell(page, 4, 1).dblclick();
      await page.keyboard.type(`Ber${i}`);
      await leave();
      await shows(page.locator(".toasts")).toContain(`Not saved in name: "Ber${i}"`);
    }
    await page.goForward();
    await cell(page, 4, 1).press(" ");
    await page.getByLabel("name", { exact: true }).fill("Ber");
    await page.evaluate(() => history.back());
    await click(page, "Discard");
    await shows(page.locator("dialog")).toBe("");
    await cell(page, 4, 1).press(" ");
    await page.getByRole("dialog").waitFor();
    await page.goBack();
    await shows(page.locator("dialog, .table-view h1")).toBe("parts");
    await stored("SELECT name FROM items WHERE id = 5").toEqual([["item 5"]]);
  });

  test("a token sees its tables, and inserts, changes and deletes exact values", async () => {
    const page = await open("#/tables/items", "wrong");
    await page.getByText("The node does not know this token").waitFor();
    await page.getByLabel("Token", { exact: true }).fill(clerk.token);
    await click(page, "Connect");
    await shows(page.locator("aside nav a")).toBe("items|parts|tickets|cheap");
    await shows(page.locator(".table-view header .badge")).toBe("read-only");
    await page.getByRole("link", { name: "parts" }).click();
    await click(page, "New row");
    const long = "é line\n".repeat(300);
    const values = {
      shelf: "00ff",
      n: "9007199254740993",
      big: "-9223372036854775808",
      note: long,
    };
    for (const [name, text] of Object.entries(values))
      await page.getByLabel(name, { exact: true }).fill(text);
    await click(page, "Insert");
    await stored("SELECT shelf, n, big, note, data FROM parts").toEqual([
      [Uint8Array.of(0, 255), 2n ** 53n + 1n, -(2n ** 63n), long, null],
    ]);
    await shows(page.locator(".toasts")).toMatch(
      /^Row inserted: shelf = x'00ff'.*n = 9007199254740993/,
    );
    await shows(cell(page, 0, 1)).toBe(values.n);
    await cell(page, 0, 3).dblclick();
    expect(await page.getByLabel("note", { exact: true }).inputValue()).toBe(long);
    await shows(page.locator(".field > .hint").nth(3)).toMatch(/^Written by n0/);
    await page.getByLabel("Type of big").selectOption("null");
    await page.getByLabel("note", { exact: true }).fill("");
    await page
      .locator("input[type=file]")
      .nth(4)
      .setInputFiles({ name: "a.bin", mimeType: "text/plain", buffer: Buffer.from("abc") });
    await eventually(() => page.getByLabel("data", { exact: true }).inputValue()).toBe(
      "a.bin · 3 bytes",
    );
    await click(page, "Save");
    await stored("SELECT big, note, data FROM parts").toEqual([
      [null, "", Uint8Array.of(97, 98, 99)],
    ]);
    await shows(cell(page, 0, 4)).toBe("x'616263' · 3 bytes");
    await cell(page, 0, 0).press("Delete");
    await click(page, "Delete");
    await page.getByText("No rows yet").waitFor();
  });

  test("a view is read-only, a local table needs no key, and names and values stay text", async () => {
    const page = await open("#/tables/cheap");
    await shows(cell(page, 0, 0)).toBe("item 1");
    await click(page, "Next page");
    await shows(cell(page, 0, 0)).toBe("item 101");
    await shows(page.locator(".range")).toBe("101–150");
    await cell(page, 0, 0).press("Enter");
    expect(await page.getByLabel("long", { exact: true }).inputValue()).toHaveLength(500);
    await shows(page.locator("dialog footer")).toBe("Close");
    await page.keyboard.press("Escape");
    await client.transaction([
      "INSERT INTO scratch VALUES ('a'), ('a')",
      [`INSERT INTO "${markup}/?" VALUES (?)`, [markup]],
    ]);
    await page.getByRole("link", { name: "scratch" }).click();
    await shows(cell(page, 1, 0)).toBe("a");
    for (const key of ["Enter", "b", "Enter"])
      await page.locator("tbody tr:nth-child(2) :is(td:last-child, input)").last().press(key);
    await stored("SELECT line FROM scratch").toEqual([["a"], ["b"]]);
    await page.getByRole("link", { name: markup }).click();
    await shows(cell(page, 0, 0)).toBe(markup);
    expect(await page.locator("img").count()).toBe(0);
  });

  test("rows that stand aside are explained and followed, and a delete announces all that goes", async () => {
    await client.transaction([
      "INSERT INTO people VALUES (1, 'a'), (2, 'a'), (3, 'a'), (4, 'a')",
      "INSERT INTO orders VALUES (1, 3), (2, 3), (3, 3), (4, 4)",
    ]);
    const text = `${schema} CREATE UNIQUE INDEX people_mail ON people (mail);`;
    await client.applySchema([{ name: "schema.sql", text }], { allowDestructive: true });
    onTestFinished(
      async () =>
        void (await client.applySchema([{ name: "schema.sql", text: schema }], {
          allowDestructive: true,
        })),
    );
    const page = await open("#/cluster");
    await shows(page.locator(".problems strong")).toContain(
      "break a constraint or stand aside after a merge.",
    );
    await page.getByRole("link", { name: "Review people" }).click();
    await shows(page.locator(".aside-row > p").first()).toBe(
      "The row with the key 1 has the same mail.",
    );
    const prompt = page.locator("dialog.prompt");
    await click(page, "Delete it");
    await shows(prompt).toMatch(/id = 4.*1 row of orders will be deleted/);
    await client.execute("UPDATE people SET mail = 'd' WHERE id = 4");
    await shows(page.locator(".aside-row h3")).toBe("id = 2|id = 3");
    await click(page, "Delete");
    await shows(page.locator(".dialog-problem")).toContain("no longer stands aside");
    await click(page, "Delete it");
    await shows(prompt).toMatch(/id = 3.*3 rows of orders will be deleted/);
    await client.execute("UPDATE orders SET person = 4 WHERE id = 3");
    await click(page, "Delete");
    await shows(prompt).toMatch(/Nothing is deleted yet.*2 rows of orders will be deleted/);
    await click(page, "Delete");
    await stored("SELECT id FROM orders").toEqual([[3], [4]]);
    await shows(page.locator(".aside-row h3")).toBe("id = 2");
    await click(page, "Change its values");
    await page.getByLabel("mail", { exact: true }).fill("b");
    await page.keyboard.press("Control+Enter");
    await shows(page.locator(".grid td:last-child")).toBe("a|b|d");
    await shows(page.locator("dialog")).toBe("");
  });
});

describe("types and foreign keys", () => {
  test("fields fit booleans, dates and JSON, and × asks before it discards", async () => {
    const page = await open("#/tables/teams");
    const field = (name: string) => page.getByLabel(name, { exact: true });
    await click(page, "New row");
    await field("active").check();
    await field("since").press("1");
    await click(page, "Insert");
    await shows(page.locator(".field-error")).toContain("Complete the date");
    const values = { parent: "99", since: "2024-01-31", seen: "2024-01-31T14:30", extra: "{a" };
    for (const [name, text] of Object.entries(values)) await field(name).fill(text);
    await click(page, "Close");
    await click(page, "Cancel");
    await click(page, "Insert");
    await shows(page.locator(".field-error")).toContain("Enter valid JSON");
    await field("extra").fill("[1]");
    await click(page, "Insert");
    await shows(page.locator(".dialog-problem")).toContain("parent must be in teams (id)");
    await field("parent").fill("");
    await click(page, "Insert");
    const row = "SELECT active, since, seen, extra FROM teams";
    await stored(row).toEqual([[1, "2024-01-31", "2024-01-31 14:30:00", "[1]"]]);
    await cell(page, 0, 2).dblclick();
    await page.keyboard.type("false\n");
    await shows(cell(page, 0, 2)).toBe("0");
    await click(page, "Open the row");
    await page.getByLabel("Type of seen").selectOption("null");
    await page.getByLabel("Type of since").selectOption("text");
    await field("since").fill("long ago");
    await click(page, "Save");
    await stored(row).toEqual([[0, "long ago", null, "[1]"]]);
  });

  test("a foreign key leads to its row, and a delete counts each row that it reaches once", async () => {
    await client.transaction([
      "INSERT INTO teams (id, parent) VALUES (1, 3), (2, 1), (3, 2), (4, NULL)",
      "INSERT INTO seats VALUES (1, '07', 2), (3, '07', NULL), (3, '7', 4), (4, '07', 3)",
      "INSERT INTO tickets VALUES (1, '07', 3), (2, '07', 4)",
    ]);
    const page = await open("#/tables/tickets");
    await cell(page, 0, 1).getByTitle("Go to the row in seats").click();
    await shows(page.locator(".grid td")).toBe("|3|07|NULL");
    await click(page, "Definition");
    await shows(page.locator(".definition")).toMatch(
      /tickets \(code, team\)seats \(code, team\)CASCADE.*CREATE TABLE seats.*IndexesCREATE INDEX seats_guest/s,
    );
    await click(page, "Close");
    await cell(page, 0, 0).press("Control+Enter");
    await shows(page.locator(".chip")).toBe("id = 3");
    await cell(page, 0, 0).press("Delete");
    await eventually(() => page.locator("dialog li").allTextContents()).toEqual([
      "3 rows of seats will be deleted with it.",
      "2 rows of teams will be deleted with it.",
      "1 row of tickets will be deleted with it.",
      "1 row of seats will have a reference set to NULL.",
    ]);
    await click(page, "Delete");
    await stored("SELECT seats.*, id FROM seats, tickets").toEqual([[4, "07", null, 2]]);
  });
});

describe("the routes behind the tables", () => {
  test("a token learns nothing of other tables from foreign keys, the shell or a draft", async () => {
    const limited = new PatinaClient({ address: node.api, token: clerk.token });
    onTestFinished(() => limited.close());
    expect(JSON.stringify(await limited.tables())).not.toContain("seats");
    await expect(limited.draftSchema("DROP TABLE seats")).rejects.toMatchObject({
      code: "forbidden",
    });
    const listed = await patina([
      "sql",
      "--api-addr",
      node.api,
      "--token",
      clerk.token,
      "-e",
      ".tables",
    ]);
    expect(listed.stdout).toBe("cheap\nitems\nparts\ntickets\n");
  });

  test("origins name the version of each column, and need the right to read the table", async () => {
    const first = await client.execute("INSERT INTO items (id, name) VALUES (-1, 'a')");
    const second = await client.execute(
      "UPDATE items SET name = 'b', hits = hits + 1 WHERE id = -1",
    );
    const limited = new PatinaClient({ address: node.api, token: clerk.token });
    const origins = await limited.origins("ITEMS", [-1]);
    expect(origins.map(({ column, node, version }) => [column, node, version])).toEqual([
      ["name", "n0", second.version],
      ["price", "n0", first.version],
      ["hits", "n0", first.version],
      ["hits", "n0", second.version],
    ]);
    for (const table of ["people", "nope"])
      await expect(limited.origins(table, [1])).rejects.toMatchObject({ code: "forbidden" });
    await client.execute("DELETE FROM items WHERE id = -1");
    for (const key of [
      [-1],
      [],
      [1, 2],
      [null],
      ["x"],
      [1.5],
      [Uint8Array.of(1)],
      [2n ** 63n - 1n],
    ])
      await expect(limited.origins("items", key)).rejects.toMatchObject({ code: "not_found" });
    await expect(client.origins("scratch", [1])).rejects.toMatchObject({ code: "not_found" });
    limited.close();
  });
});

describe("SQL", () => {
  test("CREATE, ALTER and DROP run through a plan, and last_insert_rowid() outlasts a run", async () => {
    const page = await open("#/sql");
    const results = page.locator(".results");
    const run = (sql: string) => runSql(page, sql);
    await run("CREATE TABLE a (x); CREATE TABLE b (x, y,, z)");
    await shows(results).toMatch(/^Line 1, column 42: near ",": syntax error/);
    await run(`CREATE TABLE pets (id INTEGER PRIMARY KEY, name TEXT, "end" TEXT);
    CREATE TRIGGER named BEFORE INSERT ON pets BEGIN SELECT new.end; SELECT 1; END;`);
    await shows(page.locator("dialog li")).toContain("pets");
    await click(page, "Apply");
    await shows(results).toMatch(/^The schema was changed/);
    await run("INSERT INTO pets (name) VALUES ('Rex')");
    await shows(results).toMatch(/^Committed/);
    await writeSql(page, "INSERT INTO pets (name) VALUES ('Tom'), ('Kit')");
    // The second click comes as soon as the first run has ended.
    await page.getByRole("button", { name: "Run" }).evaluate((control: HTMLElement) => {
      control.click();
      const clickAgain = new MutationObserver(() => {
        clickAgain.disconnect();
        control.click();
      });
      clickAgain.observe(control, { attributeFilter: ["aria-busy"] });
    });
    await shows(results).toContain("2 rows changed");
    await eventually(() =>
      page.getByRole("button", { name: "Run" }).getAttribute("aria-busy"),
    ).toBe(null);
    await stored("SELECT count(*) FROM pets").toEqual([[3]]);
    await run("ALTER TABLE pets RENAME name TO called");
    await click(page, "Apply");
    await shows(results).toMatch(/^The schema was changed/);
    await run("DROP TABLE pets");
    await click(page, "Cancel");
    await shows(results).toBe("The schema was not changed.");
    await run("SELECT called FROM pets WHERE id = last_insert_rowid()");
    await shows(cell(page, 0, 0)).toBe("Kit");
    const watcher = new PatinaClient({ address: node.api, token: admin.token });
    onTestFinished(() => watcher.close());
    for (const sql of [`${consoleMark} SELECT id FROM pets`, "SELECT called FROM pets"])
      await watcher.subscribe(sql)[Symbol.asyncIterator]().next();
    await run("DROP TABLE pets");
    expect(await page.getByRole("button", { name: "Apply" }).isDisabled()).toBe(true);
    await shows(page.locator(".dialog-body > :first-child")).toMatch(/^This destroys.*drops data/);
    await shows(page.locator("dialog summary")).toBe("1 live query is affected");
    await page.getByLabel('Type "destroy"').fill("destroy");
    await click(page, "Apply");
    await stored("SELECT name FROM sqlite_schema WHERE name = 'pets'").toEqual([]);
  });

  test("it completes, reads, writes, exports, and shows errors at their place", async () => {
    const page = await open("#/sql");
    const editor = page.getByRole("textbox", { name: "SQL" });
    const results = page.locator(".results");
    const run = (sql: string) => runSql(page, sql);
    await writeSql(page, "SELECT 1 FROM items WHERE ");
    await editor.pressSequentially("pric");
    await shows(page.getByRole("option").first()).toBe("priceitems");
    await run("SELECT 1;\nSELECT id, name,, price FROM items");
    await shows(page.locator(".results [role=alert]")).toBe(
      'Line 2, column 17: near ",": syntax error',
    );
    await shows(page.locator(".sql-error")).toBe(",");
    await run("DELETE FROM items; INSERT INTO nope VALUES (1)");
    await shows(results).toMatch(/^Line 1, column 32: no such table: nope.*Nothing was changed/);
    await run("DELETE FROM items; DROP TABLE items");
    await shows(results).toMatch(/only CREATE, ALTER and DROP.*Nothing was changed/);
    await run("BEGIN; UPDATE items SET hits = hits + 1 WHERE id > 247 RETURNING id; COMMIT;");
    await shows(results).toMatch(/^Committed at [\d:]+: 3 rows changed\.3 rows/);
    await run("SELECT '=1+1' AS a, 9007199254740993 AS a, -9e999 AS r, x'ff' AS b, NULL AS n");
    await shows(cell(page, 0, 1)).toBe("9007199254740993");
    expect(await downloaded(page, "Export as CSV")).toBe(
      `\ufeffa,a:1,r,b,n\n"'=1+1",9007199254740993,-1e999,x'ff',\n`,
    );
    expect(await downloaded(page, "Export as JSON")).toBe(
      '[\n  {"a":"=1+1","a:1":9007199254740993,"r":-1e999,"b":[255],"n":null}\n]\n',
    );
    await run("SELECT a.id FROM items AS a, items AS b WHERE b.id <= 5");
    await shows(results.getByRole("status")).toMatch(/^The first 1,000 rows/);
    expect(JSON.parse(await downloaded(page, "Export as JSON"))).toHaveLength(1250);
    await run("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n");
    await click(page, "Stop");
    await shows(results).toBe("Stopped.");
  });
});

describe("the frame", () => {
  test("on a phone, services change live, and no page is wider than the screen", async () => {
    const viewport = { width: 360, height: 700 };
    const page = await open("#/services", admin.token, {
      viewport,
      hasTouch: true,
      colorScheme: "dark",
    });
    await page.getByText("No services yet").waitFor();
    await client.changeServices("register", {
      service: { name: "web", port: 80, check: { ttl: "1h" } },
    });
    await shows(page.locator(".notice.bad strong")).toBe("web has no healthy instance.");
    const output = "refused ".repeat(20);
    await client.changeServices("heartbeat", { id: "web", status: "critical", output });
    await shows(page.locator(".instances td:last-child")).toMatch(/refused.*Look at web on n0/);
    const { x = NaN, width = NaN } = (await page.locator(".reason").first().boundingBox()) ?? {};
    expect(x + width).toBeLessThanOrEqual(viewport.width);
    await page.locator(".top").getByRole("link", { name: "Cluster" }).tap();
    await shows(page.locator(".problems strong")).toContain("refused …)");
    await page.getByRole("link", { name: "Show the services" }).tap();
    await client.changeServices("heartbeat", { id: "web", status: "passing" });
    await shows(page.locator(".plain-table").last()).toMatch(/webpassingn0ams/);
    expect(await page.locator("html").getAttribute("data-theme")).toBe("dark");
    for (const [name, part] of Object.entries({
      Tables: ".grid td",
      SQL: ".editor",
      Cluster: ".figures",
    })) {
      await page.locator(".top").getByRole("link", { name }).tap();
      await page.locator(part).first().waitFor();
      expect(await page.locator("main").evaluate((main) => main.scrollWidth)).toBe(viewport.width);
    }
  });

  test("the catalog's tables stay out of the way until they are sought", async () => {
    const page = await open("#/sql");
    await shows(page.locator(".cm-content")).toMatch(/^SELECT \* FROM "(?!catalog_)/);
    await page.locator(".top").getByRole("link", { name: "Tables" }).click();
    await page.getByText("Service catalog").waitFor();
    const link = page.getByRole("link", { name: "catalog_nodes" });
    expect(await link.isVisible()).toBe(false);
    await page.getByLabel("Find a table").fill("nodes");
    await link.click();
    await shows(page.locator(".table-view h1")).toBe("catalog_nodes");
  });

  test("forgetting the token also forgets what was typed with it", async () => {
    const page = await open("#/sql");
    await writeSql(page, "SELECT 'secret'");
    await page.goto(`${address}#/tables/items?search=secret`);
    await click(page, "Forget the token");
    await page.getByLabel("Token", { exact: true }).fill(clerk.token);
    expect(page.url()).not.toContain("secret");
    await click(page, "Connect");
    await page.locator(".top").getByRole("link", { name: "SQL" }).click();
    await shows(page.locator(".cm-content")).toMatch(/^SELECT \* FROM "items"/);
  });

  test("an old link to the trace opens the trace, which leads back", async () => {
    const page = await open("#live=..%2Fv1%2Ftrace&view=members");
    await whenOpen(page);
    expect(page.url()).toContain("/db/ui/trace#");
    await page.locator(".view-members").waitFor();
    await click(page, "Console");
    await page.getByText("This node needs a token").waitFor();
  });

  test("it says when the node is unreachable, keeps the rows, and recovers", async () => {
    const page = await open("#/tables/items");
    await shows(cell(page, 0, 1)).toBe("item 1");
    await cluster.node(0).end("SIGKILL");
    await shows(page.locator(".banner")).toMatch(/^n0 cannot be reached/);
    expect(await cell(page, 0, 1).textContent()).toBe("item 1");
    await cluster.start(0);
    await client.execute("UPDATE items SET name = 'back' WHERE id = 1");
    await shows(cell(page, 0, 1)).toBe("back");
    await shows(page.locator(".banner")).toBe("");
  });
});
