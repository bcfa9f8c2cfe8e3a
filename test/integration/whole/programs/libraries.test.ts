/** Ordinary programs work beside whole nodes, with the libraries that they use in production. */
import { afterAll, beforeAll, expect, test } from "vitest";
import type { WholeHost } from "../../../../runtime/lab/whole/hosts/host.ts";
import { openSimulation, sleep, until } from "../../../support/whole-cluster.ts";

const schema = "CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT)";
const { cluster, run, close } = openSimulation({ schema, catalog: true, isOpen: true });
const [a, b, c] = ["a", "b", "c"].map((name) => cluster.addHost(name)) as [
  WholeHost,
  WholeHost,
  WholeHost,
];

beforeAll(() =>
  run(async () => {
    await cluster.found();
    await cluster.startVoters(["locks/"]);
  }),
);
afterAll(close);

function start({ machine }: WholeHost, path: string, ...args: string[]) {
  let printed = "";
  const print = (_descriptor: number, text: string) => void (printed += text);
  const options = { args, env: {}, cwd: "/tmp", print, program: { name: path } };
  const process = cluster.simulation.spawn(machine, new URL(path, import.meta.url), options);
  const ended = async (): Promise<string> => {
    await until("the program has ended", () => process.status !== null);
    return `${printed}exit ${process.status?.code}`;
  };
  return { printed: () => printed, ended };
}

test("pg, postgres.js, Kysely, Drizzle and node:dns reach the node", () =>
  run(async () => {
    expect(await start(c, "on-builders.ts").ended()).toBe(
      "pg,kysely/pg,kysely,drizzle/pg,drizzle [ '10.0.0.2' ]\nexit 0",
    );
    await c.write(["DELETE FROM notes"], "?wait=all");
  }));

test("a live query runs over a WebSocket", () =>
  run(async () => {
    expect(await start(c, "on-websocket.ts").ended()).toMatch(/"row".*\[0\].*exit 0$/s);
  }));

test("the README's proxy leads to a program on another host, and so does the service's name", () =>
  run(async () => {
    start(b, "instance.ts");
    start(a, "../../../../experiments/examples/proxy/main.ts", "web", "80", "0.0.0.0");
    await sleep(3000);
    const visitor = start(c, "visitor.ts", "http://a/", "http://web.service.consul:3000/");
    expect(await visitor.ended()).toBe("b\nb\nexit 0");
  }));

test("PatinaClient takes a lock, and its live query moves to another node", () =>
  run(async () => {
    const program = start(a, "on-client.ts");
    await until("the live query has begun", () => program.printed() !== "");
    await a.stop("SIGKILL");
    await b.write(["INSERT INTO notes VALUES (2, 'later')"]);
    expect(await program.ended()).toMatch(/^(locked\n)+locked,later\nexit 0$/);
  }));
