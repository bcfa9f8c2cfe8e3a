/**
 * The client through a proxy that fails at every byte of a response, with one client for each byte. The suite
 * gives each byte one fault and one kind of client; PATINA_TEST_DEPTH=20 gives it all of them.
 */
import { describe, expect, test } from "vitest";
import type { PatinaClient, PatinaError } from "../../../runtime/client/client.ts";
import { deep } from "../../depth.ts";
import { type Served, server } from "../http/served.ts";
import { clientOf, FaultyProxy, faults } from "./faulty-proxy.ts";

const kinds = ["Node.js", "fetch", "a page", "a page without WebSockets"] as const;
const combinations = kinds.flatMap((kind) => faults.map((fault) => ({ kind, fault })));
const rounds = combinations.map((_, i) => i).slice(0, deep(1));

/** So many bytes are tried at once. */
const wave = 170;
const wavesOf = (bytes: number): number[] =>
  Array.from({ length: Math.ceil(bytes / wave) }, (_, i) => i * wave);

interface Trial {
  readonly name: string;

  readonly client: PatinaClient;
}

/** The proxy is each client's first address, and `spare` its second. */
async function trialsOf(
  round: number,
  first: number,
  behind: Served,
  spare: Served,
  retries = 100,
) {
  const proxy = await FaultyProxy.open(behind.address);
  const trials = Array.from({ length: wave }, (_, i): Trial => {
    const at = first + i;
    const { kind, fault } = combinations[(at + round) % combinations.length] ?? expect.fail();
    const plan = { fault, at, noSockets: kind === "a page without WebSockets" };
    const options = {
      address: [proxy.address, spare.address],
      token: proxy.tokenFor(plan),
      // The others get by without, however slow the machine is.
      stallTimeout: fault === "stall" ? 1 : 0,
      retries,
      ...(kind === "fetch" ? { fetch } : {}),
    };
    const client = clientOf(options, kind.startsWith("a page"));
    return { name: `${fault} at byte ${at} for ${kind}`, client };
  });
  return { trials, struck: () => proxy.struck.size };
}

const schema = [
  "CREATE TABLE account (id INTEGER PRIMARY KEY, owner TEXT, amount INTEGER)",
  "CREATE TABLE till /* patina: local */ (id INTEGER PRIMARY KEY, amount INTEGER)",
];
const accounts = "INSERT INTO account VALUES (1, 'ä€', 50), (2, 'b', 50)";

describe.each(rounds)("through a failing proxy, round %i", (round) => {
  const start = server({ maxConcurrent: 10_000 }, schema);

  test("a query gives all its rows, once", async () => {
    const served = await start();
    await clientOf({ address: served.address }).execute(accounts);
    const { trials, struck } = await trialsOf(round, 0, served, served);
    const wrong = trials.map(async ({ name, client }) => {
      const rows = await client.query("SELECT owner, amount FROM account").all().catch(String);
      return JSON.stringify(rows) === '[["ä€",50],["b",50]]'
        ? []
        : [`${name}: ${JSON.stringify(rows)}`];
    });
    expect((await Promise.all(wrong)).flat()).toEqual([]);
    expect(struck()).toBeGreaterThan(0);
  });

  test("a write runs once, or its error says that it may have", async () => {
    // They do not replicate, so each has what it ran.
    const nodes = [await start(), await start()] as const;
    const { trials, struck } = await trialsOf(round, 0, ...nodes, 1);
    const allowed = await Promise.all(
      trials.map(({ name, client }) =>
        client.execute("INSERT INTO account (owner) VALUES (?)", [name]).then(
          () => [1],
          ({ code, mayHaveRun }: PatinaError) =>
            code !== "unreachable" ? [] : mayHaveRun ? [0, 1] : [0],
        ),
      ),
    );
    const found: unknown[] = [];
    for (const { address } of nodes) {
      found.push(...(await clientOf({ address }).query("SELECT owner FROM account").all()).flat());
    }
    const runsOf = (name: string): number => found.filter((owner) => owner === name).length;
    const wrong = trials.filter(({ name }, i) => allowed[i]?.includes(runsOf(name)) !== true);
    expect(wrong.map(({ name }) => `${name}: ${runsOf(name)} runs`)).toEqual([]);
    expect(struck()).toBeGreaterThan(0);
  });

  test.each(wavesOf(850))(
    "from byte %i on, a live query reaches the last state, and never shows half a transaction",
    async (first) => {
      const served = await start();
      const writer = clientOf({ address: served.address });
      await writer.transaction([accounts, "INSERT INTO till VALUES (3, 0), (4, 0)"]);
      const { trials, struck } = await trialsOf(round, first, served, served);
      const sql = "SELECT id, amount FROM account UNION ALL SELECT id, amount FROM till ORDER BY 1";
      const shown = new Map<string, string>();
      const wrong: string[] = [];
      for (const { name, client } of trials) {
        const follow = async (): Promise<void> => {
          for await (const { rows } of client.subscribe(sql)) {
            const amounts = rows.map(([, amount]) => Number(amount));
            if (amounts.reduce((a, b) => a + b) !== 100) wrong.push(`${name}: ${amounts.join()}`);
            shown.set(name, amounts.join());
          }
        };
        follow().catch((error: unknown) => wrong.push(`${name}: ${String(error)}`));
      }
      const reach = async (state: string): Promise<void> => {
        const behind = () =>
          trials.map(({ name }) => name).filter((name) => shown.get(name) !== state);
        await expect.poll(() => (wrong.length > 0 ? [] : behind())).toEqual([]);
        expect(wrong).toEqual([]);
      };
      await reach("50,50,0,0");
      await writer.execute("UPDATE account SET amount = 20 + 20 * id");
      await reach("40,60,0,0");
      // A local table has no versions.
      await writer.execute("UPDATE till SET amount = 7 - 2 * id");
      await reach("40,60,1,-1");
      if (first === 0) expect(struck()).toBeGreaterThan(0);
    },
  );

  test.each(wavesOf(340))(
    "from byte %i on, updates of a table miss no row without a new `begin`",
    async (first) => {
      const served = await start();
      const writer = clientOf({ address: served.address });
      const { trials, struck } = await trialsOf(round, first, served, served);
      const written = new Set<unknown>();
      const known = new Map<string, Set<unknown>>();
      const wrong: string[] = [];
      for (const { name, client } of trials) {
        const follow = async (): Promise<void> => {
          for await (const update of client.updates("account")) {
            // As a cache does: it reads the table again.
            if (update.type === "begin") known.set(name, new Set(written));
            else known.get(name)?.add(update.key[0]);
          }
        };
        follow().catch((error: unknown) => wrong.push(`${name}: ${String(error)}`));
      }
      const behind = () =>
        trials.map(({ name }) => name).filter((name) => known.get(name)?.size !== written.size);
      const reach = async (): Promise<void> => {
        await expect.poll(() => (wrong.length > 0 ? [] : behind())).toEqual([]);
        expect(wrong).toEqual([]);
      };
      await reach();
      written.add(1).add(2);
      await writer.execute(accounts);
      await reach();
      if (first === 0) expect(struck()).toBeGreaterThan(0);
    },
  );
});
