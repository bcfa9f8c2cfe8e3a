/** What a host may be doing when it loses its power. What was reported as done must hold, and the rest must be possible again. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import Database from "better-sqlite3";
import { timeoutSignal } from "../../../runtime/lab/os/builtins/timers.ts";
import { schemaFile } from "../../../runtime/lab/whole/hosts/cluster.ts";
import { nodeFolder, type WholeHost } from "../../../runtime/lab/whole/hosts/host.ts";
import { createRng } from "../../../sim/kernel/rng.ts";
import { filesWithOthers, Marker, marksOf } from "../../support/marked-values.ts";
import { partition, sleep, until } from "../../support/whole-cluster.ts";
import { command, commit, start } from "../../support/whole/steps.ts";
import type { Activity, Attempt } from "./interrupt.ts";

const schema = "CREATE TABLE kv (k TEXT PRIMARY KEY NOT NULL, v TEXT);";

function write(host: WholeHost, key: string, query = ""): Promise<void> {
  return commit(host, [["INSERT INTO kv (k) VALUES (?)", [key]]], query);
}

async function keysOf(host: WholeHost): Promise<string[]> {
  return (await host.rows("SELECT k FROM kv ORDER BY k")).flat();
}

function arrives(host: WholeHost, key: string): Promise<void> {
  const hasKey = async (): Promise<boolean> =>
    (await keysOf(host).catch((): string[] => [])).includes(key);
  return until(`${host.name} has the row ${key}`, hasKey);
}

/** An agent that has lost its power starts with the same command. */
async function restart(host: WholeHost): Promise<void> {
  await start(host);
  assert.doesNotMatch(host.log, /a bug in Patina|internal error|"stack":|is damaged/);
}

function joining(cut: "issuer" | "joiner", isPurged = false): Activity {
  return {
    schema,
    hosts: 1,
    async attempt({ hosts: [a], cluster, interrupt }) {
      await write(a, "before");
      if (isPurged) await command(a, "purge");
      const token = await command(a, "join-token", "create", "--uses", "1");
      const b = cluster.addHost("b");
      await interrupt(cut === "issuer" ? a : b, () =>
        start(b, ["--join", a.address, "--token", token]),
      );
      await restart(cut === "issuer" ? a : b);
      await cluster.ready(b);
      assert.deepEqual(await keysOf(b), ["before"]);
      await write(b, "after", "?wait=all&wait_timeout=60");
      if (cut === "joiner") return;
      const other = cluster.addHost("c");
      await assert.rejects(start(other, ["--join", a.address, "--token", token]), /has exited/);
    },
  };
}

function replacingAuthority(cut: 0 | 1): Activity {
  return {
    schema,
    hosts: 2,
    async attempt({ hosts, interrupt }) {
      const [a, b] = hosts;
      const replace = async (): Promise<boolean> =>
        (await a.run("tls", "replace-authority")).code === 0;
      const isDone = await interrupt(hosts[cut], replace);
      await restart(hosts[cut]);
      if (isDone !== true) await until("the authority is replaced", replace, 300_000);
      await write(a, "of a");
      await write(b, "of b");
      await arrives(a, "of b");
      await arrives(b, "of a");
      const [ofA, ofB] = [a, b].map(({ machine }) => machine.disk.read(`${nodeFolder}/ca.pem`));
      assert.equal(
        ofA?.match(/BEGIN CERTIFICATE/g)?.length,
        1,
        "the former authority is not trusted",
      );
      assert.ok(ofB?.includes(ofA.trim()));
    },
  };
}

/** @param target of the attempt with this number */
function backup(target: (n: number) => string): Activity {
  return {
    schema,
    hosts: 1,
    isRepeatable: true,
    async attempt({ hosts: [a], n, interrupt }) {
      const to = target(n);
      a.machine.disk.makeFolder(to.replace(/[^/]*$/, ""));
      await write(a, `row ${n}`);
      const isDone = (await interrupt(a, () => command(a, "backup", to))) !== undefined;
      await restart(a);
      const isThere = !to.endsWith("/") && existsSync(a.machine.disk.realPath(to));
      if (!isDone && !isThere) await command(a, "backup", to);
      await command(a, "backup", "verify", to);
    },
  };
}

/** The node is stopped, and its database is replaced by a backup that lacks its last row. */
function replacing(...words: string[]): Activity {
  return {
    schema,
    hosts: 1,
    isRepeatable: true,
    async attempt({ hosts: [a], n, interrupt }) {
      const file = `/tmp/${n}.db`;
      await write(a, `row ${n}`);
      const kept = await keysOf(a);
      await command(a, "backup", file);
      await write(a, "later");
      await a.stop();
      const replace = (): Promise<string> => command(a, ...words, file);
      if ((await interrupt(a, replace)) === undefined) await replace();
      await restart(a);
      assert.deepEqual(await keysOf(a), kept);
    },
  };
}

function exporting(ending: string): Activity {
  return {
    schema,
    hosts: 1,
    isRepeatable: true,
    async attempt({ hosts: [a], n, interrupt }) {
      const file = `/tmp/export-${n}.${ending}`;
      await write(a, `row ${n}`);
      const isDone = (await interrupt(a, () => command(a, "export", file))) !== undefined;
      await restart(a);
      const path = a.machine.disk.realPath(file);
      if (!isDone && !existsSync(path)) return;
      if (ending !== "db") return assert.match(a.machine.disk.read(file), new RegExp(`row ${n}`));
      const db = new Database(path, { readonly: true });
      const count = db.prepare("SELECT count(*) FROM kv").pluck().get();
      db.close();
      assert.equal(count, n + 1);
    },
  };
}

/** Requests go by `patina`, so that they come from the host. */
async function mayRead(host: WholeHost, token: string): Promise<boolean> {
  return (await host.run("query", "SELECT 1", "--token", token)).code === 0;
}

async function voting({ hosts, cluster, n, interrupt }: Attempt): Promise<void> {
  const host = hosts[n % 3] as WholeHost;
  const ask = async (path: string, body: object) => {
    const answer = await host.post(`/v1/locks/${path}`, body, { signal: timeoutSignal(3000) });
    return answer.status === 200 ? answer.json : undefined;
  };
  let fence = 0;
  let locks = 0;
  const take = async (): Promise<boolean> => {
    const { session } = (await ask("open", { ttl: 60 })) ?? {};
    const taken = session && (await ask("acquire", { name: `lock-${locks++}`, session, wait: 0 }));
    if (taken?.token === undefined) return false;
    assert.ok(taken.token > fence, `the fencing token ${taken.token} is not above ${fence}`);
    fence = taken.token;
    return true;
  };
  const init = ["agreement", "init", "a", "b", "c", "--prefix", "locks/"];
  await interrupt(host, async () => {
    await host.run(...init);
    for (let i = 0; i < 2; i++) await until("a lock is granted", take);
  });
  // All voters lose their power at about the same time.
  for (const { machine } of hosts) machine.powerOff();
  await sleep(100);
  for (const one of hosts) one.start();
  for (const one of hosts) await cluster.ready(one);
  await host.run(...init);
  await until("a lock is granted", take);
  for (const { log } of hosts) assert.doesNotMatch(log, /\.void-/);
}

export const activities = {
  founding: {
    hosts: 0,
    async attempt({ cluster, interrupt }) {
      const [a, b] = [cluster.addHost("a"), cluster.addHost("b")];
      a.machine.disk.write(schemaFile, schema);
      const isWritten = await interrupt(a, async () => {
        await start(a, ["--init", "--set", `db.schema_paths=${schemaFile}`]);
        return (await a.write(["INSERT INTO kv (k) VALUES ('first')"])).status === 200;
      });
      await restart(a);
      await write(a, "second");
      cluster.joinToken = a.machine.disk.read(`${nodeFolder}/join.token`).trim();
      cluster.join(b);
      await cluster.ready(b);
      await arrives(b, isWritten === true ? "first" : "second");
    },
  },
  joining: joining("joiner"),
  admitting: joining("issuer"),
  snapshot: joining("joiner", true),
  rebuild: {
    schema,
    hosts: 3,
    async attempt({ hosts: [a, b, c], interrupt }) {
      await write(a, "deleted", "?wait=all");
      await c.stop();
      const heal = partition([a, b], [c]);
      await command(a, "members", "forget", "c", "--force");
      await start(c);
      await write(c, "of c");
      await commit(a, ["DELETE FROM kv", "INSERT INTO kv (k) VALUES ('of a')"]);
      await a.run("purge", "--timeout", "20");
      await c.stop();
      heal();
      c.start();
      await interrupt(c, () => until("the node is rebuilt", () => c.log.includes("was rebuilt")));
      await restart(c);
      await arrives(a, "of c");
      await arrives(c, "of a");
      for (const host of [a, c]) assert.deepEqual(await keysOf(host), ["of a", "of c"]);
    },
  },
  purge: {
    schema,
    hosts: 1,
    isRepeatable: true,
    async attempt({ hosts: [a], n, interrupt }) {
      const marker = new Marker(createRng(`purge/${n}`));
      const stays = marker.text();
      for (const text of [marker.text(), stays])
        await commit(a, [["REPLACE INTO kv VALUES ('one', ?)", [text]]]);
      const isDone = (await interrupt(a, () => command(a, "purge"))) !== undefined;
      const left = (): string[] =>
        filesWithOthers(a.machine.disk.realPath(nodeFolder), marksOf(stays));
      if (isDone) assert.deepEqual(left(), []);
      await restart(a);
      if (!isDone) await command(a, "purge");
      assert.deepEqual(left(), []);
      assert.deepEqual(await a.rows("SELECT v FROM kv"), [[stays]]);
    },
  },
  migration: {
    schema,
    hosts: 2,
    isRepeatable: true,
    async attempt({ hosts, n, interrupt }) {
      const [a, b] = hosts;
      await write(b, `row ${n}`, "?wait=all&wait_timeout=60");
      const sql = `ALTER TABLE kv ADD c${n} int; UPDATE kv SET c${n} = 1; CREATE TABLE t${n} (id int PRIMARY KEY)`;
      const migrate = async (): Promise<void> => {
        const session = a.session("migrate");
        await session.query(sql).finally(() => session.close());
      };
      let isAcknowledged = false;
      const host = n % 2 === 0 ? a : b;
      await interrupt(host, async () => {
        await migrate();
        isAcknowledged = true;
        await sleep(200);
      });
      await restart(host);
      await sleep(15_000);
      const hasTable =
        (await a.rows(`SELECT 1 FROM sqlite_schema WHERE name = 't${n}'`)).length > 0;
      if (!isAcknowledged && !hasTable) await migrate();
      await write(a, `after ${n}`, "?wait=all&wait_timeout=60");
      for (const one of [a, b])
        assert.deepEqual(
          await one.rows(`SELECT k FROM kv WHERE c${n} IS NULL UNION ALL SELECT id FROM t${n}`),
          [[`after ${n}`]],
        );
    },
  },
  voting: { schema, hosts: 3, catalog: true, attempt: voting },
  "backup-to-file": backup((n) => `/backups/${n}.db`),
  "backup-to-folder": backup((n) => `/backups/${n}/`),
  restore: replacing("restore", "--replace"),
  reseed: replacing("reseed"),
  "export-to-database": exporting("db"),
  "export-to-text": exporting("sql"),
  "api-token": {
    schema,
    hosts: 1,
    isRepeatable: true,
    async attempt({ hosts: [a], n, interrupt }) {
      const create = (name: string): Promise<string> =>
        command(a, "token", "create", name, "--cluster", "--read", "kv");
      const revoked = await create(`old-${n}`);
      const made = await interrupt(a, async () => {
        await command(a, "token", "revoke", `old-${n}`, "--cluster");
        return await create(`new-${n}`);
      });
      await restart(a);
      if (made === undefined) return;
      assert.deepEqual([await mayRead(a, revoked), await mayRead(a, made)], [false, true]);
    },
  },
  "join-token": {
    schema,
    hosts: 1,
    isRepeatable: true,
    async attempt({ hosts: [a], n, interrupt }) {
      const list = (): Promise<string> => command(a, "join-token", "list");
      const token = await command(a, "join-token", "create", "--name", `host-${n}-old`);
      const printed = await interrupt(a, () => command(a, "join-token", "withdraw", token));
      await restart(a);
      if (printed !== undefined)
        assert.doesNotMatch(
          await list(),
          new RegExp(`host-${n}-old`),
          "a withdrawn token is valid",
        );
    },
  },
  "authority-at-issuer": replacingAuthority(0),
  "authority-at-member": replacingAuthority(1),
} satisfies Record<string, Activity>;
