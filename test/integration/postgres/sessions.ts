/** Sessions on the first node of a shared cluster, which end with their test. */
import { appendFileSync } from "node:fs";
import pg from "pg";
import { expect, onTestFinished } from "vitest";
import { PatinaClient } from "../../../runtime/client/client.ts";
import { createToken, scramVerifier } from "../../../runtime/engine/rights/token.ts";
import type { SharedCluster } from "./shared-cluster.ts";

export function sessionsOn({ cluster, ports, token }: SharedCluster) {
  /** `ask` gives the last statement's values, or the SQLSTATE. */
  async function connect(more: pg.ClientConfig = {}) {
    const db = new pg.Client({
      host: "127.0.0.1",
      port: ports.plain,
      user: "app",
      password: token,
      ...more,
    });
    await db.connect();
    onTestFinished(() => db.end());
    const ask = (text: string, ...values: unknown[]) =>
      db.query({ text, values, rowMode: "array" }).then(
        (result) => [result].flat().at(-1)?.rows.join(" "),
        (error: unknown) => (error as pg.DatabaseError).code,
      );
    const detail = (text: string, ...values: unknown[]) =>
      db.query(text, values).catch((error: unknown) => (error as pg.DatabaseError).detail);
    return { db, ask, detail };
  }

  /** Runs each line's statements, and expects what stands after `=>`. */
  async function expectAnswers(lines: string, more: pg.ClientConfig = {}): Promise<void> {
    const { ask } = await connect(more);
    for (const line of lines.trim().split("\n")) {
      const [sql = "", expected = ""] = line.split(" => ");
      expect(await ask(sql), sql.slice(0, 200)).toBe(expected);
    }
  }

  /** Adds a token. @param rights lines of its configuration */
  async function loginWith(user: string, rights: string) {
    const { token: password, hash } = createToken();
    const entry = `[[api.tokens]]\nname = "${user}"\nhash = "${hash}"\nscram = "${scramVerifier(password)}"\n${rights}\n`;
    appendFileSync(cluster.plan(0).configFile, entry);
    await new PatinaClient({ address: cluster.node(0).api, token }).reload();
    return { user, password };
  }

  return { connect, expectAnswers, loginWith };
}
