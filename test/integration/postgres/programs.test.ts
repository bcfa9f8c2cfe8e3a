/** PostgreSQL's programs and its drivers for Python and Go, unchanged. The scripts in `programs/` check their own results. */
import { execFile, spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { needs, skipFor } from "../../support/needs.ts";
import { sharedCluster } from "./shared-cluster.ts";

const schema = `
CREATE TABLE writers (id SERIAL PRIMARY KEY, name VARCHAR NOT NULL);
CREATE TABLE novels (id SERIAL PRIMARY KEY, author_id INT4 NOT NULL REFERENCES writers, title VARCHAR NOT NULL);`;
const { cluster, ports, token } = await sharedCluster(1, true, schema);
const cwd = join(import.meta.dirname, "programs");
const env = {
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("PG"))),
  PGHOST: "127.0.0.1",
  PGPORT: String(ports.plain),
  PGUSER: "app",
  PGPASSWORD: token,
  PGDATABASE: "app",
  PGSSLMODE: "require",
  PYTHONDONTWRITEBYTECODE: "1",
  // Tests download nothing.
  GOPROXY: "off",
  GOTOOLCHAIN: "local",
};

async function run(program: string, args: readonly string[], input = ""): Promise<string> {
  const running = promisify(execFile)(program, args, { cwd, env });
  running.child.stdin?.end(input);
  return (await running).stdout;
}

const psql = (script: string): Promise<string> =>
  run("psql", ["-XqAt", "-v", "ON_ERROR_STOP=1"], script);

function needsSuccess(reason: string, program: string, ...args: string[]) {
  return skipFor(spawnSync(program, args, { cwd, env }).status === 0 ? null : reason);
}

function needsPython(...modules: string[]) {
  const find = `import importlib.util as u; assert all(map(u.find_spec, ${JSON.stringify(modules)}))`;
  return needsSuccess(`needs python3 with ${modules.join(" and ")}`, "python3", "-c", find);
}

test("psql: transactions and COPY", needs("psql"), async () => {
  const script = `BEGIN;
COPY kv FROM STDIN WITH (FORMAT csv, HEADER);
k,v
q1,"a,b"
q2,
\\.
COMMIT;
\\copy (SELECT * FROM kv WHERE k LIKE 'q%' ORDER BY k) TO STDOUT
SELECT 1 \\; SELECT count(*) FROM kv WHERE k LIKE 'q%';`;
  expect(await psql(script)).toMatch(/^q1\ta,b\nq2\t\\N\n(1\n)?2\n$/);
});

test(
  "pgbench: transfers in all three query modes keep the sum",
  needs("psql", "pgbench"),
  async () => {
    await psql("INSERT INTO accounts VALUES (1, 0), (2, 0), (3, 0), (4, 0)");
    const file = join(cluster.dir, "transfer.sql");
    const lines = [
      "\\set a random(1, 2)",
      "BEGIN;",
      "UPDATE accounts SET balance = balance - 1 WHERE id = :a;",
      "UPDATE accounts SET balance = balance + 1 WHERE id = :a + 2;",
      "INSERT INTO kv SELECT gen_random_uuid()::text, sum(abs(balance))::text FROM accounts;",
      "END;",
    ];
    writeFileSync(file, lines.join("\n"));
    for (const mode of ["simple", "extended", "prepared"])
      expect(await run("pgbench", ["-n", "-c4", "-t5", "-M", mode, "-f", file])).toContain(
        "processed: 20/20",
      );
    expect(await psql("SELECT sum(balance), sum(abs(balance)) FROM accounts")).toBe("0|120\n");
  },
);

for (const [name, ...modules] of [["psycopg"], ["asyncpg"], ["sqlalchemy", "psycopg"]] as const) {
  test(name, needsPython(name, ...modules), async () => {
    expect(await run("python3", [`with-${name}.py`])).toBe("ok\n");
  });
}

const needsPgx = needsSuccess(
  "needs go, and the modules of programs/go.mod",
  "go",
  "list",
  "-deps",
  ".",
);

test("pgx", needsPgx, async () => {
  expect(await run("go", ["run", "."])).toBe("ok\n");
});
