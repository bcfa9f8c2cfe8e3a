/** `patina template` as a user runs it: against a node that restarts, and in front of real proxies. */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import {
  chmodSync,
  existsSync,
  globSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { exitCodes } from "../../../runtime/cli/common/exit-codes.ts";
import { PatinaClient } from "../../../runtime/client/client.ts";
import { hashToken } from "../../../runtime/engine/rights/token.ts";
import { freePorts } from "../../../runtime/lab/cluster/free-ports.ts";
import type { LocalCluster } from "../../../runtime/lab/cluster/local-cluster.ts";
import { examplesOf } from "../manual/examples.ts";
import { startedCluster } from "../../support/node-process.ts";
import { main, patina } from "../../support/patina-process.ts";
import { needs } from "../../support/needs.ts";

const [nginxTemplate = "", haproxyTemplate = ""] = examplesOf("docs/discovery/templates.md")
  .filter(({ language }) => language === "liquid")
  .map(({ text }) => text);
const [schema = ""] = examplesOf("docs/discovery/templates.md")
  .filter(({ language }) => language === "sql")
  .map(({ text }) => text);
const checkScript =
  examplesOf("docs/discovery/templates.md").find(({ text }) => text.includes("mktemp"))?.text ?? "";

/** `patina template` in the cluster's folder, and what it has said. */
function templates(cluster: LocalCluster, ...specs: readonly string[]) {
  const child = spawn(process.execPath, [main, "template", "--json", ...specs], {
    cwd: cluster.dir,
    env: { ...process.env, PATINA_API_ADDR: cluster.node(0).api, COLOUR: "blue" },
    stdio: ["ignore", "pipe", "inherit"],
  });
  onTestFinished(() => void child.kill("SIGKILL"));
  const said: {
    readonly file: string;
    readonly changed: boolean;
    readonly error: string | null;
  }[] = [];
  let rest = "";
  child.stdout.setEncoding("utf8").on("data", (text: string) => {
    const lines = (rest + text).split("\n");
    rest = lines.pop() ?? "";
    said.push(...lines.map((line) => JSON.parse(line) as (typeof said)[number]));
  });
  return { child, said };
}

async function oneNode(tables = schema) {
  const cluster = await startedCluster({ nodes: 1, schema: tables });
  const at = (name: string): string => join(cluster.dir, name);
  const text = (name: string): string =>
    existsSync(at(name)) ? readFileSync(at(name), "utf8") : "";
  return { cluster, at, text, write: (sql: string) => cluster.node(0).transact([sql]) };
}

test("files are rewritten when rows, templates or partials change, also after the node restarts", async () => {
  const { cluster, at, text, write } = await oneNode();
  writeFileSync(
    at("all.liquid"),
    `{% sql found limit: 2 %}SELECT service, weight FROM backends ORDER BY 1 LIMIT :limit{% endsql -%}
{{ env.COLOUR }}{% for row in found %}{% render "row.liquid", row: row %}{% endfor %}`,
  );
  writeFileSync(at("row.liquid"), " {{ row.service }}={{ row.weight }}");
  const { said, child } = templates(
    cluster,
    "all.liquid:all.txt:cat all.txt >> runs; echo >> runs",
  );
  await expect.poll(() => text("runs")).toBe("blue\n");
  await write(
    "INSERT INTO backends (service, address, port) VALUES ('b', '::1', 1), ('c', '::1', 1)",
  );
  await expect.poll(() => text("runs")).toBe("blue\nblue b=1 c=1\n");
  await write("INSERT INTO backends (service, address, port) VALUES ('d', '::1', 1)");
  await write("INSERT INTO backends (service, address, port) VALUES ('a', '::1', 1)");
  await expect.poll(() => text("all.txt")).toBe("blue a=1 b=1");

  writeFileSync(at("row.liquid"), "\n{{ row.service }}\n{{ row.wait }}");
  await expect
    .poll(() => said.at(-1))
    .toEqual({
      file: "all.txt",
      changed: false,
      error: "row.liquid:3: undefined variable: row.wait",
    });
  expect(text("all.txt")).toBe("blue a=1 b=1");
  writeFileSync(at("row.liquid"), "-{{ row.service }}");
  await expect.poll(() => text("all.txt")).toBe("blue-a-b");

  await cluster.node(0).end("SIGKILL");
  await cluster.start(0);
  await write("DELETE FROM backends WHERE service = 'a'");
  await expect.poll(() => text("all.txt")).toBe("blue-b-c");

  // Without its database the node is ready at once, and has no rows.
  await cluster.node(0).end("SIGKILL");
  for (const file of globSync(at("*.db*"))) rmSync(file, { recursive: true });
  await cluster.start(0);
  await expect.poll(() => said.at(-1)?.error ?? "").toContain("is empty");
  expect(text("all.txt")).toBe("blue-b-c");
  await write("INSERT INTO backends (service, address, port) VALUES ('e', '::1', 1)");
  await expect.poll(() => text("all.txt")).toBe("blue-e");
  child.kill("SIGTERM");
  await expect.poll(() => child.exitCode).toBe(0);
  expect(readdirSync(cluster.dir).filter((name) => name.startsWith("."))).toEqual([]);
});

test("a failed command is repeated until it succeeds, and files get their modes", async () => {
  const { cluster, at, text } = await oneNode();
  writeFileSync(at("t.liquid"), "new");
  writeFileSync(at("same"), "new", { mode: 0o644 });
  const failsTwice = "echo >> runs; test $(wc -l < runs) -gt 2";
  const { said } = templates(
    cluster,
    "--mode=0660",
    "--mode=same:0600",
    `t.liquid:key:${failsTwice}`,
    "t.liquid:same",
  );
  const failed = `${failsTwice} exited with code 1`;
  await expect
    .poll(() => said.filter(({ file }) => file === "key").map(({ error }) => error))
    .toEqual([failed, failed, null]);
  expect(text("runs")).toBe("\n\n\n");
  expect(["key", "same"].map((name) => statSync(at(name)).mode & 0o777)).toEqual([0o660, 0o600]);
});

test("a token file is read again after a rotation, and a token that cannot change ends the command", async () => {
  const { cluster, at, text } = await oneNode();
  const config = cluster.plans[0]?.configFile ?? "";
  const plain = readFileSync(config, "utf8");
  const api = { address: cluster.node(0).api, token: () => text("token") };
  const client = new PatinaClient(api);
  onTestFinished(() => client.close());
  const accept = async (token: string): Promise<void> => {
    const entry = `[[api.tokens]]\nname = "app"\nhash = "${hashToken(token)}"\nadmin = true`;
    writeFileSync(config, `${plain}\n${entry}\n`);
    await client.reload();
  };
  writeFileSync(at("token"), "first");
  await accept("first");
  writeFileSync(at("t.liquid"), "{% sql a %}SELECT * FROM backends{% endsql %}{{ a | size }}");
  const byFile = templates(cluster, "--token-file=token", "t.liquid:by-file");
  const fixed = templates(cluster, "--token=first", "t.liquid:fixed");
  await expect.poll(() => [text("by-file"), text("fixed")]).toEqual(["0", "0"]);
  expect(["by-file", "fixed"].map((name) => statSync(at(name)).mode & 0o007)).toEqual([0, 0]);
  await accept("second");
  await expect.poll(() => byFile.said.at(-1)?.error ?? "").toContain("invalid token");
  writeFileSync(at("token"), "second");
  await client.execute("INSERT INTO backends (service, address, port) VALUES ('a', '::1', 1)");
  await expect.poll(() => text("by-file")).toBe("1");
  await expect.poll(() => fixed.child.exitCode).toBe(exitCodes.unauthorized);
  expect([text("fixed"), byFile.child.exitCode]).toEqual(["0", null]);
});

test("--once writes each file once; a broken one keeps its old text, its rights and its links", async () => {
  const { cluster, at, text, write } = await oneNode();
  await write("INSERT INTO backends (service, address, port) VALUES ('it''s', x'00ff', 1)");
  const env = { PATINA_API_ADDR: cluster.node(0).api };
  const once = (...specs: string[]) =>
    patina(["template", "--once", ...specs], { cwd: cluster.dir, env });
  const template = (name: string, body: string): string => {
    writeFileSync(at(name), body);
    return `${name}:out-${name}`;
  };
  mkdirSync(at("real"));
  writeFileSync(at("real/file"), "old");
  chmodSync(at("real/file"), 0o640);
  symlinkSync("real/file", at("out-good"));
  const sql = "SELECT service, address FROM backends";
  const good = template(
    "good",
    `{% sql a %}${sql}{% endsql %}{{ a[0].service | json }}{{ a[0].address }}`,
  );
  expect(await once(`${good}:exit 0`)).toMatchObject({ status: 0, stdout: "" });
  expect(text("real/file")).toBe(`"it's"00ff`);
  expect(statSync(at("real/file")).mode & 0o777).toBe(0o640);

  writeFileSync(at("real/file"), "old");
  const checked = await once(
    "--check",
    'out-good:grep -q nothing "$NEW_FILE"',
    `${good}:touch ran`,
  );
  expect(checked).toMatchObject({
    status: 1,
    stderr: expect.stringContaining("check of the new file exited with code 1"),
  });
  expect([readdirSync(at("real")), text("real/file"), existsSync(at("ran"))]).toEqual([
    ["file"],
    "old",
    false,
  ]);
  expect((await once("--check", 'grep -q 00ff "$NEW_FILE"', good)).status).toBe(0);

  const broken: readonly (readonly [string, string])[] = [
    ["{% sql a %}\nSELECT 1", ":1: {% sql a %} has no {% endsql %}"],
    [
      "\n{% sql a %}SELECT {{ 1 }}{% endsql %}",
      ":2: values must be passed to a statement as parameters",
    ],
    ["\n\n{% sql a %}SELECT nope{% endsql %}", ":3: no such column: nope"],
    ["{% sql a %}DELETE FROM backends{% endsql %}", ":1: statement is not readonly"],
    [`{% sql a %}${sql}{% endsql %}\n{{ a[0] }}`, ":2: cannot output an entire row"],
    ["{{ 1 | upper }}", ":1: undefined filter: upper"],
    ["{% render '../real/file' %}", ":1: ENOENT"],
    ["{% for %}", ":1: "],
  ];
  const specs = broken.map(([body], i) => template(`broken${i}`, body));
  const { status, stderr } = await once(...specs, good);
  expect(status).toBe(1);
  for (const [i, [, told]] of broken.entries()) {
    expect(stderr).toContain(`patina: broken${i}${told}`);
    expect(existsSync(at(`out-broken${i}`))).toBe(false);
  }
  expect(await once(`${good}:exit 3`)).toMatchObject({
    status: 1,
    stderr: "patina: exit 3: it exited with code 3\n",
  });
  for (const [spec, told] of [
    ["good", "is not SRC:DST or SRC:DST:COMMAND"],
    ["none:x", "none: no such file or folder"],
    ["good:none/x", "none: no such file or folder"],
    ["real/file:out-good", "would be overwritten"],
    ["good:real", "real is a folder"],
  ] as const) {
    const refused = await once(spec);
    expect([refused.status, refused.stderr]).toEqual([2, expect.stringContaining(told)]);
  }
  expect((await once("good:x", "broken0:./x")).stderr).toContain("two templates write");
});

/** A server that answers with its name. */
async function backend(name: string): Promise<number> {
  const server = createServer((_, response) => response.end(name));
  onTestFinished(() => void server.close());
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return (server.address() as AddressInfo).port;
}

function proxy(program: string, args: readonly string[]): ChildProcess {
  const child = spawn(program, args, { stdio: "ignore" });
  onTestFinished(() => void child.kill("SIGTERM"));
  return child;
}

/** Backends come and go, and requests follow. */
async function follows(port: number, write: (sql: string) => Promise<unknown>): Promise<void> {
  const answer = async (): Promise<string> => {
    // A connection that is kept stays with the proxy's old process.
    const headers = { connection: "close" };
    const response = await fetch(`http://127.0.0.1:${port}/`, { headers }).catch(() => null);
    return response?.ok === true ? await response.text() : "";
  };
  for (const name of ["first", "second"]) {
    const to = await backend(name);
    await write("DELETE FROM backends");
    await write(`INSERT INTO backends (service, address, port) VALUES ('web', '127.0.0.1', ${to})`);
    await expect.poll(answer).toBe(name);
  }
}

describe("the templates of the manual", () => {
  test("nginx sends requests where the rows say", needs("nginx"), async () => {
    const { cluster, at, text, write } = await oneNode();
    const [port = 0] = await freePorts(1);
    // web has no backend yet, and api only one of weight 0.
    await write("INSERT INTO backends VALUES ('api', '::1', 9, 0, 1)");
    const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
    writeFileSync(
      at("nginx.conf"),
      `${process.getuid?.() === 0 ? "user root root;" : ""} daemon off; pid ${at("nginx.pid")}; error_log ${at("nginx.log")};
      events {} http { access_log off; ${temporary.map((kind) => `${kind}_temp_path ${at("tmp")};`).join(" ")}
      include ${at("upstreams.conf")};
      server { listen 127.0.0.1:${port}; location / { proxy_pass http://web; } } }`,
    );
    writeFileSync(at("upstreams.liquid"), nginxTemplate);
    execFileSync("sh", ["-c", checkScript], { cwd: cluster.dir });
    const nginx = `nginx -e ${at("nginx.log")} -c ${at("nginx.conf")}`;
    const { said } = templates(
      cluster,
      "--check=sh check-upstreams.sh",
      `upstreams.liquid:upstreams.conf:${nginx} -t && if test -s nginx.pid; then ${nginx} -s reload; fi`,
    );
    await expect.poll(() => said.at(0)).toMatchObject({ changed: true, error: null });
    proxy("nginx", nginx.split(" ").slice(1));
    await expect.poll(() => text("nginx.pid")).not.toBe("");
    await follows(port, write);
    const good = text("upstreams.conf");
    await write("INSERT INTO backends VALUES ('web', '127.0.0.1', 99999, 1, 1)");
    await expect.poll(() => said.at(-1)?.error ?? "").toContain("check of the new file");
    expect(text("upstreams.conf")).toBe(good);
  });

  test("HAProxy sends requests where the rows say", needs("haproxy"), async () => {
    const { cluster, at, write } = await oneNode();
    const [port = 0] = await freePorts(1);
    writeFileSync(
      at("haproxy.cfg"),
      `defaults
    mode http
    timeout connect 5s
    timeout client 5s
    timeout server 5s
frontend in
    bind 127.0.0.1:${port}
    default_backend web
`,
    );
    writeFileSync(at("backends.liquid"), haproxyTemplate);
    const files = ["-f", at("haproxy.cfg"), "-f", at("backends.cfg")];
    const reload = "if test -s haproxy.pid; then kill -USR2 $(cat haproxy.pid); fi";
    const { said } = templates(
      cluster,
      `backends.liquid:backends.cfg:haproxy -c -q ${files.join(" ")} && ${reload}`,
    );
    await expect.poll(() => said.at(0)).toMatchObject({ changed: true, error: null });
    const { pid } = proxy("haproxy", ["-W", ...files]);
    // While it starts, HAProxy dies of the signal to reload, or misses it.
    await expect
      .poll(
        async () =>
          (await fetch(`http://127.0.0.1:${port}/`, { headers: { connection: "close" } })).status,
      )
      .toBe(503);
    writeFileSync(at("haproxy.pid"), String(pid));
    await follows(port, write);
  });
});
