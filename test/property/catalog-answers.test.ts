/** Answers of DNS and Consul's API are compared with SQL, while memory holds almost nothing and reports lag behind the file. */
import dnsPacket from "dns-packet";
import fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import type { Silence } from "../../core/node/event.ts";
import type { Catalog } from "../../runtime/engine/catalog/catalog.ts";
import { CatalogApi } from "../../runtime/engine/catalog/catalog-api.ts";
import type { StateLimits } from "../../runtime/engine/catalog/state/catalog-state.ts";
import type { NodeService } from "../../runtime/engine/service/node-service.ts";
import { Answers, type Kept } from "../../runtime/front/consul/answers/answer-cache.ts";
import type { Reply } from "../../runtime/front/consul/reply.ts";
import type { QueryRoute } from "../../runtime/front/consul/route.ts";
import { catalogReads } from "../../runtime/front/consul/routes/catalog-reads.ts";
import { kvRoutes } from "../../runtime/front/consul/routes/kv.ts";
import { Zone } from "../../runtime/front/dns/zone.ts";
import { commit } from "../../runtime/engine/catalog/write-behind.ts";
import { deep } from "../depth.ts";
import { lone, member, smallCatalog } from "../support/small-catalog.ts";

const node = fc.constantFrom("a", "b", "c");
const id = fc.constantFrom("x", "y", "z");
const status = fc.constantFrom("passing", "passing", "warning", "critical");
const key = fc.constantFrom("k/1", "k/2");
const sql = (text: string, ...parameters: fc.Arbitrary<string | null>[]) =>
  fc.tuple(...parameters).map((values) => ({ sql: text, parameters: values }));
const putInstance = sql(
  "REPLACE INTO catalog_instances (node, id, service) VALUES (?, ?, ?)",
  node,
  id,
  fc.constantFrom("web", "Web", "db"),
);
const putNode = sql(
  "REPLACE INTO catalog_nodes (name, member, address) SELECT name, name || ?, '10.0.0.' || unicode(name) FROM (SELECT ? AS name)",
  fc.constantFrom(":8787", ":8787", null),
  node,
);
const statement = fc.oneof(
  { arbitrary: putInstance, weight: 3 },
  { arbitrary: putNode, weight: 2 },
  sql(
    "REPLACE INTO catalog_checks (node, id, instance, status) VALUES (?, ?, ?, ?)",
    node,
    id,
    fc.constantFrom("x", "y", "z", ""),
    status,
  ),
  sql("UPDATE catalog_checks SET status = ? WHERE node = ?", status, node),
  sql("UPDATE catalog_instances SET service = 'db' WHERE node = ? AND id = ?", node, id),
  sql("DELETE FROM catalog_instances WHERE node = ? AND id = ?", node, id),
  sql("DELETE FROM catalog_checks WHERE node = ? AND id = ?", node, id),
  sql("DELETE FROM catalog_nodes WHERE name = ? AND 'x' = ?", node, id),
  sql("REPLACE INTO catalog_keys (key, value) VALUES (?, ?)", key, id),
  sql("DELETE FROM catalog_keys WHERE key = ?", key),
);

const listed = "FROM catalog_health WHERE node IN (SELECT name FROM catalog_nodes)";
const checks = `SELECT c.node || ' ' || c.id || ' ' || c.instance || ' ' || c.status FROM catalog_checks AS c
  JOIN catalog_nodes AS n ON n.name = c.node LEFT JOIN catalog_instances AS i ON i.node = c.node AND i.id = c.instance
  WHERE (c.instance = '' OR i.id IS NOT NULL)`;
/** A silent node is reachable while the view has an instance there that it does not leave out. */
const serfHealth = `SELECT n.name || ' serfHealth  ' || iif(m.state = 'alive' OR m.state = 'silent' AND EXISTS (
    SELECT 1 FROM catalog_health WHERE node = n.name AND reason <> 'node is silent'), 'passing', 'critical')
  FROM catalog_nodes AS n LEFT JOIN catalog_members AS m ON m.addr = n.member WHERE n.member IS NOT NULL`;

// oxlint-disable-next-line typescript/no-explicit-any -- answers have many shapes
type Json = any;
const checkLines = (all: Json[]): string[] =>
  all.map((one) => `${one.Node} ${one.CheckID} ${one.ServiceID} ${one.Status}`);
const healthLines = (all: Json[]): string[] =>
  all.map(({ Node, Service, Checks }) => {
    const has = (wanted: string) => Checks.some(({ Status }: Json) => Status === wanted);
    return `${Node.Node} ${Service.ID} ${["critical", "warning"].find(has) ?? "passing"}`;
  });
const keyLines = (all: Json[] | null): string[] =>
  all?.map(({ Key, Value }) => `${Key} ${atob(Value)}`) ?? [];
const health = (name: string): string =>
  `SELECT node || ' ' || id || ' ' || state ${listed} AND lower(service) = '${name}'`;

/** A route, a name and parameters; the lines of its answer; and the SQL that gives the same lines. */
const reads: readonly (readonly [string, string, string, (json: Json) => string[], string])[] = [
  ["health/service/", "WEB", "", healthLines, health("web")],
  ["health/service/", "db", "", healthLines, health("db")],
  ["health/checks/", "db", "", checkLines, `${checks} AND i.service = 'db'`],
  ["health/state/", "any", "", checkLines, `${checks} UNION ALL ${serfHealth}`],
  [
    "health/node/",
    "a",
    "",
    checkLines,
    `${checks} AND n.name = 'a' UNION ALL ${serfHealth} AND n.name = 'a'`,
  ],
  ["catalog/services", "", "", Object.keys, `SELECT DISTINCT service ${listed}`],
  [
    "catalog/node/",
    "b",
    "",
    (json) => Object.values<Json>(json?.Services ?? {}).map((one) => `${one.ID} ${one.Service}`),
    `SELECT id || ' ' || service ${listed} AND node = 'b'`,
  ],
  ["kv/", "k/1", "", keyLines, "SELECT key || ' ' || value FROM catalog_keys WHERE key = 'k/1'"],
  ["kv/", "k/", "recurse", keyLines, "SELECT key || ' ' || value FROM catalog_keys"],
];

const step = fc.oneof(
  {
    arbitrary: fc.record({ write: fc.array(statement, { minLength: 1, maxLength: 3 }) }),
    weight: 6,
  },
  { arbitrary: fc.record({ ask: fc.nat(reads.length - 1), blocks: fc.boolean() }), weight: 5 },
  {
    arbitrary: fc.record({ name: node, state: fc.constantFrom("alive", "silent", "down") }),
    weight: 2,
  },
  { arbitrary: fc.constant("compare" as const), weight: 2 },
  fc.constantFrom("report one" as const, "forget answers" as const, "lose reports" as const),
);

/** Keeps the last reply, as a client that blocks on its index does. */
class Client {
  readonly #answers: Answers;
  readonly #catalog: Catalog;
  readonly #read: (typeof reads)[number];
  #last = { index: 0, text: "" };
  #leave = (): void => {};
  #kept: Kept | null = null;

  constructor(catalog: Catalog, answers: Answers, read: (typeof reads)[number]) {
    this.#catalog = catalog;
    this.#answers = answers;
    this.#read = read;
  }

  get lines(): string[] {
    return this.#read[3](JSON.parse(this.#last.text || "null")).sort();
  }

  get isWaiting(): boolean {
    return this.#kept?.waiters.size === 1;
  }

  get isServed(): boolean {
    return this.isWaiting && this.#kept?.answer.isCurrent === true;
  }

  /** It hears only of an answer with a higher index. */
  ask(): void {
    this.leave();
    const [path, name, query] = this.#read;
    const route = [...catalogReads, ...kvRoutes].find((one) => one.path === path) as QueryRoute;
    const parameters = new URLSearchParams(query);
    const asked = { catalog: this.#catalog, name, parameters, maxJsonLength: 1e6 };
    const kept = (this.#kept = this.#answers.find(path + name, () => route.query(asked, [""])));
    const waiter = {
      arrivedAt: this.#catalog.state.index,
      above: this.#last.index,
      send: (reply: Reply) => this.#take(reply),
      fail: (error: unknown) => expect.fail(String(error)),
    };
    if (kept.answer.isCurrent) {
      expect(kept.answer.index, `the index of ${path}${name}`).toBeGreaterThanOrEqual(
        this.#last.index,
      );
      if (kept.answer.index > this.#last.index) this.#take(this.#answers.reply(kept));
      waiter.above = this.#last.index;
    }
    this.#answers.wait(kept, waiter);
    this.#leave = () => this.#answers.leave(kept, waiter);
  }

  leave(): void {
    this.#leave();
  }

  #take({ headers, body }: Reply): void {
    const index = Number(headers[headers.indexOf("X-Consul-Index") + 1]);
    if (index > this.#last.index) this.#last = { index, text: body.toString() };
  }
}

/** A catalog whose reports of changes wait until the test passes them on. */
async function lagging(limits: StateLimits | undefined) {
  const small = await smallCatalog([], "", limits);
  const { onChange } = small.node;
  const reports: ((isLost: boolean) => void)[] = [];
  const gate = { isOpen: true };
  const delayed: NodeService["onChange"] = (changed, wish) =>
    onChange((changes, ...rest) => {
      if (gate.isOpen) changed(changes, ...rest);
      else reports.push((isLost) => changed(isLost ? null : changes, ...rest));
    }, wish);
  Object.assign(small.node, { onChange: delayed });
  const catalog = await small.reopen();
  gate.isOpen = false;
  return { ...small, catalog, reports, gate };
}

const nextTurn = () => new Promise(setImmediate);
const silence = { cause: "host", watcher: "w", witness: "v" } as Silence;

test.for([
  ["nothing", { heldBytes: 0, generationRows: 2 }],
  ["everything", undefined],
] as const)(
  "CA10, OR01: answers equal the view's and no change is missed, when memory has room for %s",
  async ([, limits]) => {
    const { catalog, node, reports, gate, rows } = await lagging(limits);
    const answers = new Answers(catalog.state, 2 ** 30);
    const zone = new Zone(catalog, () => true);
    const api = new CatalogApi(catalog, lone);
    onTestFinished(() => [answers, zone].forEach((one) => one.close()));
    const clients = reads.map((read) => new Client(catalog, answers, read));
    const lines = (text: string) =>
      rows(text)
        .map((row) => String(Object.values(row)[0]))
        .sort();
    const states = new Map<string, string>();

    const compare = async (): Promise<void> => {
      const members = () => lines("SELECT name || state FROM catalog_members WHERE name <> 'n0'");
      const wanted = Array.from(states, (one) => one.join("")).sort();
      while (String(members()) !== String(wanted)) await nextTurn();
      for (const report of reports.splice(0)) report(false);
      gate.isOpen = true;
      await catalog.write([]);
      for (const [i, client] of clients.entries()) {
        const { isWaiting } = client;
        for (; !client.isServed; await nextTurn()) if (!client.isWaiting) client.ask();
        expect(client.lines, reads[i]?.slice(0, 2).join("")).toEqual(lines(reads[i]![4]));
        if (!isWaiting) client.leave();
      }
      const query = dnsPacket.encode({ questions: [{ name: "web.service.consul", type: "A" }] });
      const found = dnsPacket.decode((await zone.reply(query, true))!).answers!;
      expect(found.map((one) => (one as dnsPacket.StringAnswer).data).sort()).toEqual(
        lines(`SELECT DISTINCT address ${listed} AND service LIKE 'web' AND state <> 'critical'`),
      );
      await api.count();
      const counts = Object.entries(api.status().instances).filter(([, count]) => count > 0);
      expect(counts.map((one) => one.join("")).sort()).toEqual(
        lines("SELECT state || count(*) FROM catalog_health GROUP BY state"),
      );
    };

    for (const one of fc.sample(step, deep(525))) {
      gate.isOpen = false;
      if (one === "compare") await compare();
      else if (one === "forget answers") answers.trim(0);
      else if (typeof one === "string") reports.shift()?.(one === "lose reports");
      else if ("write" in one) await commit(node, one.write);
      else if ("ask" in one) {
        clients[one.ask]?.ask();
        if (!one.blocks) clients[one.ask]?.leave();
      } else {
        states.set(one.name, one.state);
        const seen = member(one.name, one.state === "down" ? "down" : "alive");
        node.changeMember(one.state === "silent" ? { ...seen, silence } : seen);
      }
    }
  },
);

test.for([
  ["WEB", "DELETE FROM catalog_instances", []],
  ["k/1", "INSERT INTO catalog_keys (key, value) VALUES ('k/1', 'new')", ["k/1 new"]],
] as const)(
  "OR01: a forgotten answer for %s gets a higher index if it is read again before a change is reported",
  async ([name, change, lines]) => {
    const { catalog, node, gate, sql: write } = await lagging({ heldBytes: 0 });
    gate.isOpen = true;
    await write("INSERT INTO catalog_instances (node, id, service) VALUES ('n0', 'x', 'web')");
    gate.isOpen = false;
    const answers = new Answers(catalog.state, 2 ** 30);
    const client = new Client(catalog, answers, reads.find((read) => read[1] === name)!);
    for (; !client.isServed; await nextTurn()) if (!client.isWaiting) client.ask();
    client.leave();
    answers.trim(0);
    catalog.state.shed();
    await commit(node, [{ sql: change, parameters: [] }]);
    for (; !client.isServed; await nextTurn()) if (!client.isWaiting) client.ask();
    expect(client.lines).toEqual(lines);
  },
);
