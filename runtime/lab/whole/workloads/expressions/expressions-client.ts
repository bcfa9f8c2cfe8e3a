/** A simulated client that compares what expressions give in PostgreSQL DDL and in queries, and tries a unique index over HTTP. */
import pg from "pg";
import { createRng } from "../../../../../sim/kernel/rng.ts";
import { Draw } from "../../../../../sim/random-schema/draw.ts";
import { PatinaError } from "../../../../client/client.ts";
import { connect, host, postgres, repeat, report } from "../../application/program.ts";
import { type Comparison, compareExpressions } from "./trials.ts";

const draw = new Draw(createRng(String(Math.random())));
const client = connect({ retries: 0 });

async function compareInSchema(): Promise<void> {
  const types = { getTypeParser: () => (text: string) => text };
  const session = new pg.Client({ ...postgres, types, statement_timeout: 5000 });
  const run = async (text: string): Promise<(string | null)[]> => {
    const results = [await session.query({ text, rowMode: "array" })].flat();
    return (results.at(-1)?.rows ?? []).map(([value]) => value);
  };
  try {
    await session.on("error", () => {}).connect();
    for await (const comparison of compareExpressions(run, draw, 4)) report<Comparison>(comparison);
  } finally {
    void session.end().catch(() => {});
  }
}

/** An index that DDL has made holds for every client. */
async function compareOverHttp(): Promise<void> {
  const names = [0, 1].map(() => draw.one(["Émile", "émile", "ÉMILE", "Emile", "emile"]));
  const id = `${host.name} ${Date.now()}`;
  const inserts = names.map(
    (name, i) => `INSERT INTO people VALUES ('${id} ${i}', '${name} ${id}')`,
  );
  const isUnique = await client.transaction(inserts, { timeout: 5 }).then(
    () => true,
    (error: unknown) =>
      error instanceof PatinaError && error.message.includes("UNIQUE")
        ? false
        : Promise.reject(error),
  );
  report<Comparison>({
    place: "unique index",
    sql: `over HTTP, with a unique index on lower(name): ${inserts.join("; ")}`,
    inQuery: String(names[0]?.toLowerCase() !== names[1]?.toLowerCase()),
    inSchema: String(isUnique),
  });
}

await Promise.all([repeat(8000, compareInSchema), repeat(4000, compareOverHttp)]);
