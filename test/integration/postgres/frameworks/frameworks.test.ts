/**
 * Frameworks with default settings and models print on two nodes what they print on PostgreSQL. Each program has three
 * parts: `migrate` runs on PostgreSQL, whose dump is then imported; `first` runs on one node and `second` on the other.
 * A step prints one line, `name: result` or `name: failed: message`, without generated keys or the current time.
 */
import { execFile, spawnSync } from "node:child_process";
import { cpSync, existsSync, symlinkSync } from "node:fs";
import { delimiter, join } from "node:path";
import { promisify } from "node:util";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../../../runtime/lab/cluster/free-ports.ts";
import { LocalCluster } from "../../../../runtime/lab/cluster/local-cluster.ts";
import { suiteFolder, testFolder } from "../../../support/folders.ts";
import { skipFor } from "../../../support/needs.ts";
import { patina } from "../../../support/patina-process.ts";
import { postgresPrograms, startPostgres } from "./scratch-postgres.ts";

interface Framework {
  readonly folder: string;
  /** What must be installed, and a command that fails if it is not. */
  readonly needs: readonly [what: string, probe: string];
  readonly build?: string;
  readonly command: string;
}

/** Where `.ci/run` has `.ci/install-programs` put the libraries. */
const libraries = join(import.meta.dirname, "../../../../node_modules/.cache/programs");
const nodeModules = join(libraries, "node/node_modules");

const inPython = (name: string): Framework => ({
  folder: name,
  needs: [`python3 with ${name} and psycopg`, `python3 -c 'import ${name}, psycopg'`],
  command: "python3 main.py",
});

const inNode = (name: string): Framework => ({
  folder: "node",
  needs: [`${name} from .ci/install-programs`, `test -d "${nodeModules}/${name}"`],
  command: `"${process.execPath}" ${name}.mjs`,
});

const frameworks: Readonly<Record<string, Framework>> = {
  Django: inPython("django"),
  SQLAlchemy: inPython("sqlalchemy"),
  ActiveRecord: {
    folder: "active-record",
    needs: [
      "ruby with activerecord 6.1 and pg",
      `ruby -e 'gem "activerecord", "~> 6.1"; gem "pg"'`,
    ],
    command: "ruby main.rb",
  },
  Sequelize: inNode("sequelize"),
  TypeORM: inNode("typeorm"),
  Knex: inNode("knex"),
  Prisma: inNode("prisma"),
  GORM: {
    folder: "gorm",
    needs: ["go, and the modules of gorm/go.mod", "go list -deps ."],
    build: "go build",
    command: "./blog",
  },
  Hibernate: {
    folder: "hibernate",
    needs: [
      "Java 17, and Hibernate from .ci/install-programs",
      `test -d "${libraries}/java" && javac --release 17 --version`,
    ],
    build: "javac Main.java",
    command: "java -XX:TieredStopAtLevel=1 Main",
  },
};

const env = {
  ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("PG"))),
  PATH: [postgresPrograms ?? [], process.env["PATH"]].flat().join(delimiter),
  CLASSPATH: [".", join(libraries, "java/*")].join(delimiter),
  PGHOST: "127.0.0.1",
  PGUSER: "app",
  // Some drivers send the machine's time zone.
  TZ: "Europe/Berlin",
  // Tests download nothing, and Prisma does not look for updates.
  GOPROXY: "off",
  GOTOOLCHAIN: "local",
  CHECKPOINT_DISABLE: "1",
};

function missing({ folder, needs: [what, probe] }: Framework): string | null {
  if (postgresPrograms === null) return "needs PostgreSQL's server";
  const cwd = join(import.meta.dirname, folder);
  return spawnSync("sh", ["-c", probe], { cwd, env }).status === 0 ? null : `needs ${what}`;
}

const postgresFolder = suiteFolder();
const catalogFolder = suiteFolder();
let postgresPort = 0;

beforeAll(async () => {
  [postgresPort = 0] = await freePorts(1);
  return postgresPrograms === null ? undefined : startPostgres(postgresFolder, postgresPort);
});

async function twoNodes(): Promise<{ cluster: LocalCluster; ports: number[] }> {
  const cluster = await LocalCluster.create({
    nodes: 2,
    schema: "",
    settings: { "db.synchronous": "normal" },
  });
  onTestFinished(() => cluster.dispose());
  const ports = await freePorts(2);
  cluster.argsOf = (i) => ["--set", `api.pg.addr=127.0.0.1:${ports[i]}`];
  // Otherwise each node would spend seconds on creating the empty database of the system catalogs.
  for (const { name } of cluster.plans)
    symlinkSync(catalogFolder, join(cluster.dir, `${name}.db-pg-catalog`));
  await cluster.startAll();
  await cluster.meet(60_000);
  return { cluster, ports };
}

/** Copies the program. @returns a function that runs a command beside it, with the server at `port` as its database. */
function shellFor({ folder }: Framework, database: string, cwd: string) {
  cpSync(join(import.meta.dirname, folder), cwd, { recursive: true });
  if (existsSync(nodeModules)) symlinkSync(nodeModules, join(cwd, "node_modules"));
  return async (command: string, port = postgresPort): Promise<string[]> => {
    const address = {
      PGPORT: String(port),
      PGDATABASE: database,
      DATABASE_URL: `postgresql://app@127.0.0.1:${port}/${database}`,
    };
    const { stdout } = await promisify(execFile)("sh", ["-c", command], {
      cwd,
      env: { ...env, ...address },
    });
    return stdout.trimEnd().split("\n");
  };
}

for (const [name, framework] of Object.entries(frameworks)) {
  test(
    `${name} prints on two nodes what it prints on PostgreSQL`,
    skipFor(missing(framework)),
    async () => {
      const { build = "true", command } = framework;
      const cwd = testFolder();
      const run = shellFor(framework, name, cwd);
      await run(`${build} && createdb && ${command} migrate && pg_dump -f dump.sql`);
      const onPostgres = await run(`${command} first && ${command} second`);
      expect(onPostgres.length).toBeGreaterThan(10);
      expect(onPostgres.join("\n")).not.toContain(": failed: ");

      const { cluster, ports } = await twoNodes();
      const imported = await patina(
        ["import", "dump.sql", "--create", "--config", cluster.plan(0).configFile],
        { cwd },
      );
      expect(imported.status, imported.stderr).toBe(0);
      const onNodes: string[] = [];
      for (const [i, part] of ["first", "second"].entries()) {
        onNodes.push(...(await run(`${command} ${part}`, ports[i])));
        await cluster.agree(60_000);
      }

      expect(onNodes).toEqual(onPostgres);
    },
  );
}
