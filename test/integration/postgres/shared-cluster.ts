/** Real nodes with PostgreSQL listeners, for all tests of a file. */
import { appendFileSync } from "node:fs";
import { afterAll } from "vitest";
import { freePorts } from "../../../runtime/lab/cluster/free-ports.ts";
import { createToken, scramVerifier } from "../../../runtime/engine/rights/token.ts";
import { LocalCluster } from "../../../runtime/lab/cluster/local-cluster.ts";

const schema = `
CREATE TABLE kv (k TEXT PRIMARY KEY NOT NULL, v TEXT);
CREATE TABLE authors (id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE, active BOOLEAN NOT NULL DEFAULT 1);
CREATE TABLE books (
  id INTEGER PRIMARY KEY, author_id INTEGER REFERENCES authors (id) DEFERRABLE INITIALLY DEFERRED, title TEXT NOT NULL
);
CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance INTEGER NOT NULL DEFAULT 0);
CREATE TABLE typed (
  id INT4 NOT NULL PRIMARY KEY, code CHAR(3), at TIMESTAMP(3), tags VARCHAR ARRAY(9), ns SMALLINT[], ip INET, zip STRING,
  best INT4 MAX, role ENUM TEXT DEFAULT 'user' CONSTRAINT "Role" CHECK (role IN ('user', 'admin'))
);
CREATE TABLE samples (
  id INTEGER PRIMARY KEY, flag BOOLEAN, ratio REAL, note TEXT, data BLOB, at TIMESTAMPTZ, day DATE, doc JSONB, tag UUID
);`;

export interface SharedCluster {
  readonly cluster: LocalCluster;
  /** Of the first node: a plain listener with TLS on request, a read-only one, and one in SQLite's dialect. */
  readonly ports: { readonly plain: number; readonly readonly: number; readonly sqlite: number };
  /** An admin's token, if the nodes have one. */
  readonly token: string;
}

/** @param more further statements of the schema */
export async function sharedCluster(
  nodes: number,
  hasToken: boolean,
  more = "",
): Promise<SharedCluster> {
  const settings = { "db.synchronous": "normal", "api.body_limit_bytes": 4 * 2 ** 20 };
  const cluster = await LocalCluster.create({ nodes, schema: schema + more, settings });
  const [plain = 0, readonly = 0, sqlite = 0] = await freePorts(3);
  const { token, hash } = createToken();
  const lines = [
    `[[api.pg]]\naddr = "127.0.0.1:${plain}"\ntls = { cert_file = "n0.pem", key_file = "n0.key" }`,
    `[[api.pg]]\naddr = "127.0.0.1:${readonly}"\nreadonly = true`,
    `[[api.pg]]\naddr = "127.0.0.1:${sqlite}"\ndialect = "sqlite"`,
    hasToken
      ? `[[api.tokens]]\nname = "app"\nhash = "${hash}"\nscram = "${scramVerifier(token)}"\nadmin = true`
      : "",
  ];
  appendFileSync(cluster.plan(0).configFile, `\n${lines.join("\n")}\n`);
  afterAll(() => cluster.dispose());
  await cluster.startAll();
  return { cluster, ports: { plain, readonly, sqlite }, token };
}
