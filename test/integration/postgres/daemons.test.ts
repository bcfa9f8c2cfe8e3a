/** Debian's PowerDNS and Postfix answer at one node from what was written at another. They use only loopback. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, chownSync, existsSync, globSync, mkdirSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { promisify } from "node:util";
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../../runtime/lab/cluster/free-ports.ts";
import { LocalCluster } from "../../../runtime/lab/cluster/local-cluster.ts";
import { UdpNetwork } from "../../../runtime/lab/cluster/udp-network.ts";
import { testFolder } from "../../support/folders.ts";
import { needs, skipFor } from "../../support/needs.ts";

/** Where `.ci/run` has `.ci/install-programs` unpack the packages. */
const root = join(import.meta.dirname, "../../../node_modules/.cache/programs/daemons");
const env = {
  PATH: `${root}/usr/bin:${root}/usr/sbin:${process.env["PATH"]}`,
  LD_LIBRARY_PATH: globSync(`${root}/{,usr/}lib/{*-linux-*,postfix}`).join(":"),
};
const needsDaemons = existsSync(root)
  ? needs("psql", "dig")
  : skipFor("needs PowerDNS and Postfix from .ci/install-programs");
const needsRoot = skipFor(process.getuid?.() === 0 ? null : "needs root");
const patience = { timeout: 60_000 };

const ports = await freePorts(2);
let network: UdpNetwork;
let cluster: LocalCluster;

const run = async (program: string, ...args: string[]): Promise<string> =>
  (await promisify(execFile)(program, args, { env })).stdout;
const psql = (node: number, ...args: string[]): Promise<string> =>
  run("psql", `postgres://app@127.0.0.1:${ports[node]}/app`, "-Xv", "ON_ERROR_STOP=1", ...args);

function serve(program: string, ...args: string[]): void {
  const daemon = spawn(program, args, { env, stdio: "ignore" });
  const exited = once(daemon, "exit");
  onTestFinished(async () => {
    daemon.kill();
    await exited;
  });
}

function configure(file: string, settings: Record<string, unknown>): void {
  writeFileSync(
    file,
    Object.entries(settings)
      .map((pair) => `${pair.join("=")}\n`)
      .join(""),
  );
}

/** @param knows asks the daemon, which uses node 1 */
async function expectReplicated(
  add: (node: number, name: string) => Promise<unknown>,
  knows: (name: string) => Promise<boolean>,
): Promise<void> {
  const known = () => Promise.all(["before", "near", "far"].map(knows));
  await add(0, "before");
  await expect.poll(known, patience).toEqual([true, false, false]);
  onTestFinished(() => network.heal());
  network.cut([[0], [1]]);
  await add(0, "far");
  await add(1, "near");
  expect(await known()).toEqual([true, true, false]);
  network.heal();
  await expect.poll(known, patience).toEqual([true, true, true]);
  // The daemon shows only that node 1 has caught up. Node 0 may still lack "near".
  await cluster.agree(patience.timeout);
}

describe("before, during and after a partition", needsDaemons, () => {
  beforeAll(async () => {
    network = await UdpNetwork.open(2, "daemons");
    const settings = { "db.synchronous": "normal" };
    cluster = await LocalCluster.create({ nodes: 2, schema: "", network, settings });
    return () => cluster.dispose().then(() => network.close());
  });
  beforeAll(async () => {
    cluster.argsOf = (i) => ["--set", `api.pg.addr=127.0.0.1:${ports[i]}`];
    await cluster.startAll();
    await cluster.meet(patience.timeout);
    await psql(0, "-1f", `${root}/usr/share/pdns-backend-pgsql/schema/schema.pgsql.sql`);
    // Postfix comes with no schema: its operator writes the query.
    await psql(0, "-c", "CREATE TABLE aliases (address text PRIMARY KEY, target text NOT NULL)");
    await cluster.agree(patience.timeout);
  });

  test("PowerDNS serves a signed zone from its own schema and queries", async () => {
    const [dir, [port]] = [testFolder(), await freePorts(1)];
    for (const node of [0, 1])
      configure(`${dir}/pdns-${node}.conf`, {
        "module-dir": globSync(`${root}/usr/lib/*/pdns`)[0],
        "socket-dir": dir,
        "local-address": `127.0.0.1:${port}`,
        "security-poll-suffix": "",
        "disable-syslog": "yes",
        launch: "gpgsql",
        "gpgsql-host": "127.0.0.1",
        "gpgsql-port": ports[node],
        "gpgsql-user": "app",
        "gpgsql-dnssec": "yes",
        "cache-ttl": 0,
        "query-cache-ttl": 0,
        "negquery-cache-ttl": 0,
      });
    const at = (node: number) => [`--config-dir=${dir}`, `--config-name=${node}`];
    const pdnsutil = (node: number, line: string) =>
      run("pdnsutil", ...at(node), ...line.split(" "));
    expect(await pdnsutil(0, "test-schema schema.test")).toContain(
      "[+] ordername sorting is correct",
    );
    await expect(psql(0, "-c", "INSERT INTO records (name) VALUES ('Upper.test')")).rejects.toThrow(
      "c_lowercase_name",
    );
    await pdnsutil(0, "create-zone fleet.test ns.fleet.test");
    await pdnsutil(0, "secure-zone fleet.test");
    await cluster.agree(patience.timeout);
    serve("pdns_server", ...at(1));
    const dig = (name: string) =>
      run("dig", "-r", "@127.0.0.1", `-p${port}`, "+dnssec", `${name}.fleet.test.`);
    await expectReplicated(
      (node, name) => pdnsutil(node, `add-record fleet.test ${name} A 192.0.2.1`),
      async (name) => (await dig(name)).includes("192.0.2.1"),
    );
    await pdnsutil(0, "rectify-zone fleet.test");
    await expect
      .poll(() => dig("missing"), patience)
      .toMatch(/^far\.fleet\.test\..*NSEC\s+near\.fleet/m);
  });

  test("Postfix accepts the recipients in a table", needsRoot, async () => {
    const [dir, [port = 0]] = [testFolder(), await freePorts(1)];
    chmodSync(dir, 0o755);
    for (const folder of ["data", "incoming", "pid", "private", "public"]) {
      mkdirSync(join(dir, folder));
      chownSync(join(dir, folder), 65_534, 65_534);
    }
    configure(`${dir}/aliases.cf`, {
      hosts: `127.0.0.1:${ports[1]}`,
      user: "app",
      dbname: "app",
      query: "SELECT target FROM aliases WHERE address = '%s'",
    });
    configure(`${dir}/main.cf`, {
      compatibility_level: 3.6,
      daemon_directory: `${root}/usr/lib/postfix/sbin`,
      meta_directory: dir,
      queue_directory: dir,
      data_directory: `${dir}/data`,
      import_environment: "MAIL_CONFIG LD_LIBRARY_PATH",
      mail_owner: "nobody",
      default_privs: "daemon",
      setgid_group: "mail",
      myhostname: "mail.fleet.test",
      inet_interfaces: "127.0.0.1",
      inet_protocols: "ipv4",
      smtpd_peername_lookup: "no",
      local_recipient_maps: "",
      alias_maps: "",
      in_flow_delay: 0,
      virtual_alias_domains: "fleet.test",
      virtual_alias_maps: `pgsql:${dir}/aliases.cf`,
    });
    writeFileSync(
      `${dir}/dynamicmaps.cf`,
      `pgsql ${root}/usr/lib/postfix/postfix-pgsql.so dict_pgsql_open\n`,
    );
    // Without a queue manager or a delivery agent, no mail can leave.
    const services = [
      `127.0.0.1:${port} inet n - n - - smtpd`,
      "rewrite unix - - n - - trivial-rewrite",
      "cleanup unix n - n - 0 cleanup",
    ];
    writeFileSync(`${dir}/master.cf`, `${services.join("\n")}\n`);
    serve(`${root}/usr/lib/postfix/sbin/master`, "-c", dir);
    await expectReplicated(
      (node, name) => psql(node, "-c", `INSERT INTO aliases VALUES ('${name}@fleet.test', 'desk')`),
      async (name) => {
        const socket = connect(port, "127.0.0.1").setTimeout(patience.timeout, () =>
          socket.destroy(),
        );
        socket.once("readable", () =>
          socket.write(`MAIL FROM:<>\r\nRCPT TO:<${name}@fleet.test>\r\nQUIT\r\n`),
        );
        const answers = await text(socket);
        expect(answers).toMatch(/250 2.1.5|550 5.1.1/);
        return answers.includes("250 2.1.5");
      },
    );
  });
});
