/** A PostgreSQL client of release 0.3.0 gets the same answers from a node of that release and from today's beside it. */
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import pg from "pg";
import { expect, onTestFinished, test } from "vitest";
import { writeCluster } from "../../runtime/lab/cluster/cluster-files.ts";
import { freePorts } from "../../runtime/lab/cluster/free-ports.ts";
import { NodeProcess } from "../../runtime/lab/cluster/node-process.ts";
import { suiteFolder } from "../support/folders.ts";
import { skipFor } from "../support/needs.ts";
import { releasedProgram } from "./sources.ts";

const release = "3bc6da54";
const released = await releasedProgram(release);
const dir = suiteFolder();

const schema = `
CREATE TABLE kind (code CHAR(4) PRIMARY KEY NOT NULL);
CREATE TABLE item (id BIGINT PRIMARY KEY NOT NULL, code CHAR(4) REFERENCES kind, tags TEXT[], grid TEXT[], n NUMERIC, doc JSON);`;

type Ask = (text: string) => Promise<string>;

async function oldAndNew(): Promise<[Ask, Ask]> {
  const plans = await writeCluster({ dir, names: ["old", "new"], schema });
  const ports = await freePorts(2);
  const start = async (i: number, program?: string): Promise<Ask> => {
    const { name, configFile } = plans[i]!;
    appendFileSync(configFile, `\n[api.pg]\naddr = "127.0.0.1:${ports[i]}"\n`);
    const node = await NodeProcess.start({
      name,
      configFile,
      program,
      logFile: join(dir, `${name}.log`),
    });
    onTestFinished(async () => void (await node.end("SIGKILL")));
    const client = new pg.Client({
      host: "127.0.0.1",
      port: ports[i],
      user: "app",
      types: { getTypeParser: () => String },
    });
    await client.on("error", () => {}).connect();
    return async (text) => (await client.query({ text, rowMode: "array" })).rows.join("|");
  };
  return [await start(0, released as string), await start(1)];
}

test(
  "arrays, padded keys, products and JSON numbers work in a mixed cluster",
  skipFor(released === null ? `needs git, tar and the commit ${release}` : null),
  async () => {
    const [old, current] = await oldAndNew();
    const both = async (text: string, answer: string): Promise<void> => {
      for (const ask of [old, current]) await expect.poll(() => ask(text)).toBe(answer);
    };
    await old("INSERT INTO kind VALUES ('ab  ')");
    await current("INSERT INTO kind VALUES ('cd  ')");
    await both("SELECT code FROM kind ORDER BY 1", "ab  |cd  ");
    await old("INSERT INTO item VALUES (1, 'cd  ', '{z}', '{{a,b},{c,d}}', 10.0 / 3, '1.0')");
    await current("INSERT INTO item VALUES (2, 'ab  ', '{a,b}', '{{a,b},{c,d}}', 10.0 / 3, '1.0')");
    await both(
      "SELECT code, tags FROM item JOIN kind USING (code) ORDER BY tags",
      "ab  ,{a,b}|cd  ,{z}",
    );
    await both("SELECT min(tags), max(tags) FROM item", "{a,b},{z}");
    await both(
      "SELECT grid, count(*) FROM item WHERE grid = '{{a,b},{c,d}}' GROUP BY 1",
      "{{a,b},{c,d}},2",
    );
    await current("UPDATE item SET n = n * 1.19, code = 'ab', grid = grid");
    await both("SELECT round(n, 2), code, doc::text::float8 FROM item", "3.97,ab  ,1|3.97,ab  ,1");
    await expect(current("UPDATE item SET n = n * 1234567890123456")).rejects.toMatchObject({
      code: "22003",
    });
    await expect(current("UPDATE item SET doc = '12345678901234567890'")).rejects.toMatchObject({
      code: "0A000",
    });
  },
);
