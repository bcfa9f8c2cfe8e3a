/** Runs docs/discovery/deploys.md with real nodes and HAProxy, under load. Only `ssh` and `systemctl` are stand-ins. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { Agent, createServer, get, type Server } from "node:http";
import { delimiter, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { PatinaClient } from "../../../runtime/client/client.ts";
import { freePorts } from "../../../runtime/lab/cluster/free-ports.ts";
import { needs } from "../../support/needs.ts";
import { startedCluster } from "../../support/node-process.ts";
import { main } from "../../support/patina-process.ts";
import { examplesOf } from "./examples.ts";

// The first example is a transcript.
const [, liquid = "", haproxyConfig = "", templateLine = "", deployScript = ""] = examplesOf(
  "docs/discovery/deploys.md",
).map(({ text }) => text);

/** The page's third host would only repeat the second. */
const hosts = ["web-1", "web-2"];

/** A service that is unreachable for a while during a restart. */
class Web {
  readonly port: number;
  readonly #host: string;
  #release = 1;
  #server: Server;

  constructor(host: string, port: number) {
    this.#host = host;
    this.port = port;
    this.#server = this.#listen();
    onTestFinished(() => this.#server.close().closeAllConnections());
  }

  #listen(): Server {
    const name = `${this.#host} v${this.#release}`;
    return createServer((_, response) => response.end(name)).listen(this.port, "127.0.0.1");
  }

  async restart(): Promise<void> {
    await once(this.#server.close(), "close");
    await sleep(500);
    this.#release++;
    await once((this.#server = this.#listen()), "listening");
  }
}

/** @returns the body, or what went wrong */
function request(port: number, agent: Agent): Promise<string> {
  return new Promise((resolve) => {
    get({ host: "127.0.0.1", port, agent }, async (response) => {
      const body = (await response.setEncoding("utf8").toArray()).join("");
      resolve(response.statusCode === 200 ? body : `status ${response.statusCode}`);
    }).on("error", ({ message }) => resolve(message));
  });
}

test("a deploy behind HAProxy loses no request, and stops if a reload fails", {
  ...needs("haproxy", "curl"),
  timeout: 180_000,
}, async () => {
  const cluster = await startedCluster({ nodes: hosts, settings: { "catalog.enabled": true } });
  const at = (name: string): string => join(cluster.dir, name);
  const [proxyPort = 0, controlPort = 0, ...ports] = await freePorts(2 + hosts.length);
  const webs = hosts.map((host, i) => new Web(host, ports[i] as number));
  for (const [i, { port }] of webs.entries()) {
    const check = { tcp: `127.0.0.1:${port}`, interval: "1s" };
    const service = { name: "web", address: "127.0.0.1", port, check };
    const client = new PatinaClient({ address: cluster.node(i).api });
    await client.changeServices("register", { service }).finally(() => client.close());
  }
  const control = createServer(async ({ url = "" }, response) => {
    await webs[hosts.indexOf(url.slice(1))]?.restart();
    response.end();
  }).listen(controlPort, "127.0.0.1");
  onTestFinished(() => void control.close());

  const programs = {
    patina: `exec '${process.execPath}' '${main}' "$@"`,
    ssh: `curl -sf --noproxy '*' "http://127.0.0.1:${controlPort}/$1"`,
    systemctl: "test ! -e broken && if test -s haproxy.pid; then kill -USR2 $(cat haproxy.pid); fi",
  };
  for (const [name, line] of Object.entries(programs))
    writeFileSync(at(name), `#!/bin/sh\n${line}\n`, { mode: 0o755 });
  const onHost = (i: number) => ({
    cwd: cluster.dir,
    env: {
      ...process.env,
      PATH: `${cluster.dir}${delimiter}${process.env["PATH"]}`,
      PATINA_API_ADDR: cluster.node(i).api,
    },
  });

  writeFileSync(at("web.liquid"), `${liquid}\n`);
  writeFileSync(at("haproxy.cfg"), `${haproxyConfig.replace(":80", `127.0.0.1:${proxyPort}`)}\n`);
  const follow = `exec ${templateLine.replace("/etc/haproxy/", "")}`;
  const template = spawn("sh", ["-c", follow], { ...onHost(1), stdio: "ignore" });
  onTestFinished(() => void template.kill("SIGKILL"));
  const servers = (): number =>
    existsSync(at("web.cfg")) ? readFileSync(at("web.cfg"), "utf8").split("server ").length - 1 : 0;
  await expect.poll(servers).toBe(hosts.length);
  const files = ["-f", at("haproxy.cfg"), "-f", at("web.cfg")];
  const haproxy = spawn("haproxy", ["-W", ...files], { stdio: "ignore" });
  onTestFinished(() => void haproxy.kill("SIGTERM"));
  const agent = new Agent();
  await expect.poll(() => request(proxyPort, agent)).toMatch(/^web-/);
  writeFileSync(at("haproxy.pid"), String(haproxy.pid));

  const answers: string[] = [];
  const deployed = new AbortController();
  onTestFinished(() => deployed.abort());
  const clients = [1, 2].map(async () => {
    for (; !deployed.signal.aborted; await sleep(20)) answers.push(await request(proxyPort, agent));
  });
  const run = (script: string) => promisify(execFile)("sh", ["-c", script], onHost(0));
  const script = deployScript.replace(" web-3", "");
  await run(script);
  await expect.poll(() => answers.includes("web-2 v2")).toBe(true);
  deployed.abort();
  await Promise.all(clients);
  expect([...new Set(answers)].sort()).toEqual(["web-1 v1", "web-1 v2", "web-2 v1", "web-2 v2"]);

  writeFileSync(at("broken"), "");
  await expect(run(script.replace("--reason", "--wait 3 --reason"))).rejects.toMatchObject({
    code: 8,
    stderr: expect.stringMatching(/web-2 has not reloaded \S+web\.cfg/),
  });
});
