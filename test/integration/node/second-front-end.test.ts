/** Another front end than HTTP has the same statements, rights, limits and errors, since all of it is the service's. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { createInterface } from "node:readline";
import { describe, expect, onTestFinished, test } from "vitest";
import { createToken } from "../../../runtime/rights/token.ts";
import { ClientService, usualMs } from "../../../runtime/service/client-service.ts";
import { ServiceError } from "../../../runtime/service/node-service.ts";
import { defaultConfig } from "../http/served.ts";
import { SmallNode } from "../http/small-node.ts";

/** Lines of `TOKEN SQL`; each is answered with a line of JSON. */
async function answerLine(service: ClientService, line: string): Promise<string> {
  const [token = "", ...words] = line.split(" ");
  const caller = { principal: service.tokens.authenticate(token), token };
  const statement = { sql: words.join(" "), parameters: [] };
  try {
    if (caller.principal === null) return '"who are you?"';
    if (/^select/i.test(statement.sql)) {
      const abandoned = () => new AbortController().signal;
      const timeoutMs = usualMs.query;
      const answer = await service.query(caller, {
        statement,
        timeoutMs,
        version: null,
        abandoned,
      });
      if (answer.type === "whole") return JSON.stringify(answer.rows);
      try {
        const rows = [];
        for await (const batch of answer.batches) rows.push(...batch);
        return JSON.stringify(rows);
      } finally {
        answer.close();
      }
    }
    const done = await service.transact(caller, {
      statements: [statement],
      timeoutMs: usualMs.transaction,
      idempotencyKey: null,
      mustChange: false,
      wait: null,
      observer: null,
    });
    if (done.type === "failed") throw done.error;
    return JSON.stringify(done.results.map(({ rowsAffected }) => rowsAffected));
  } catch (error) {
    return JSON.stringify((error as ServiceError).code);
  }
}

const schema = [
  "CREATE TABLE shown (k TEXT PRIMARY KEY NOT NULL, v)",
  "CREATE TABLE hidden (k TEXT PRIMARY KEY NOT NULL)",
];

async function served(maxConcurrent = 128) {
  const { token, hash } = createToken();
  const tokens = [{ name: "reader", hash, read: ["shown"], write: ["shown"], admin: false }];
  const node = new SmallNode(schema);
  const service = new ClientService({
    node,
    config: { ...defaultConfig, tokens, maxConcurrent },
    denied: () => {},
  });
  const server = createServer((socket: Socket) => {
    createInterface(socket).on("line", (line) => {
      void answerLine(service, line).then((answer) => socket.write(`${answer}\n`));
    });
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const socket = connect((server.address() as AddressInfo).port, "127.0.0.1");
  const lines = createInterface(socket)[Symbol.asyncIterator]();
  onTestFinished(() => {
    socket.destroy();
    server.close();
    service.close();
    node.close();
  });
  const ask = async (sql: string, as = token): Promise<unknown> => {
    socket.write(`${as} ${sql}\n`);
    return JSON.parse((await lines.next()).value as string);
  };
  return { ask, service };
}

describe("a front end of lines over TCP", () => {
  test("writes, reads, and is told what is wrong in the codes of the HTTP API", async () => {
    const { ask } = await served();
    expect(await ask("INSERT INTO shown VALUES ('a', 1), ('b', 2)")).toEqual([2]);
    expect(await ask("SELECT k, v FROM shown ORDER BY k")).toEqual([
      ["a", 1],
      ["b", 2],
    ]);
    expect(await ask("INSERT INTO shown VALUES ('a', 1)")).toBe("sql");
    expect(await ask("DELETE FROM shown; SELECT 1")).toBe("sql");
    expect(await ask("PRAGMA user_version")).toBe("forbidden");
  });

  test("is held to the rights of its tokens, also when these change", async () => {
    const { ask, service } = await served();
    expect(await ask("SELECT * FROM hidden")).toBe("forbidden");
    expect(await ask("INSERT INTO hidden VALUES ('a')")).toBe("forbidden");
    expect(await ask("SELECT 1", "stranger")).toBe("who are you?");
    service.reloadTokens([]);
    expect(await ask("SELECT * FROM hidden")).toEqual([]);
  });

  test("is held to the limit of requests", async () => {
    const { ask, service } = await served(1);
    service.running.enter();
    expect(await ask("SELECT 1")).toBe("overloaded");
    expect(await ask("INSERT INTO shown VALUES ('a', 1)")).toBe("overloaded");
    service.running.leave();
    expect(await ask("SELECT 1")).toEqual([[1]]);
  });
});
