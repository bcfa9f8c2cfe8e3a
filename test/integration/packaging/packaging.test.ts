/** What comes in `packaging/`: the image, the cluster of containers, the unit of systemd. */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { validate } from "dockerfile-utils";
import { describe, expect, test } from "vitest";
import { parse } from "yaml";
import { type LoadedConfig, loadConfig } from "../../../runtime/engine/config/load-config.ts";
import { testFolder } from "../../support/folders.ts";
import { needs } from "../../support/needs.ts";

const folder = join(import.meta.dirname, "../../../packaging");
const file = (name: string): string => readFileSync(join(folder, name), "utf8");

/** @throws ConfigError for a setting that a node does not have, or a value that it does not take. */
function configOf(env: NodeJS.ProcessEnv): LoadedConfig {
  return loadConfig({ file: null, set: [], env, cwd: "/nowhere", usualFiles: [] });
}

describe("the Dockerfile", () => {
  const lines = file("Dockerfile").replaceAll("\\\n", " ").split("\n");
  const of = (word: string): string[] =>
    lines.filter((line) => line.startsWith(`${word} `)).map((line) => line.slice(word.length + 1));

  test("is one, and nothing in it is deprecated or doubtful", () => {
    expect(validate(file("Dockerfile"))).toEqual([]);
  });

  test("takes the package, runs as an unprivileged user, and starts a node", () => {
    expect(of("COPY")[0]).toMatch(/^patina-\*\.tgz /);
    expect(file("Dockerfile.dockerignore")).toContain("!patina-*.tgz");
    expect(of("USER")).toEqual(["node"]);
    const command = [...of("ENTRYPOINT"), ...of("CMD")].flatMap(
      (text) => JSON.parse(text) as string[],
    );
    expect(command).toEqual(["patina", "agent", "-c", "/etc/patina/config.toml"]);
    const { api, gossip } = configOf({}).config;
    const [gossipPort, apiPort] = [gossip.addr, api.addrs[0]].map((addr) => addr?.split(":")[1]);
    expect(of("EXPOSE")).toEqual([`${gossipPort}/udp ${gossipPort}/tcp ${apiPort}/tcp`]);
    const { engines } = JSON.parse(readFileSync(join(folder, "../package.json"), "utf8")) as {
      engines: { node: string };
    };
    const least = Number(/\d+/.exec(engines.node)?.[0]);
    for (const image of of("FROM")) {
      expect(Number(/^node:(\d+)/.exec(image)?.[1])).toBeGreaterThanOrEqual(least);
    }
  });
});

interface Service {
  readonly hostname?: string;
  readonly environment?: Readonly<Record<string, string>>;
  readonly command: readonly string[];
  readonly volumes: readonly string[];
  readonly depends_on?: Readonly<Record<string, unknown>>;
  readonly build?: { readonly context: string; readonly dockerfile: string };
}

describe("the compose file", () => {
  const compose = parse(file("compose.yaml"), { merge: true }) as {
    services: Record<string, Service>;
    volumes: Record<string, unknown>;
  };
  const { certificates, ...nodes } = compose.services;
  const script = certificates?.command[0] ?? "";

  test("has five nodes, whose settings a node takes", () => {
    const names = ["n1", "n2", "n3", "n4", "n5"];
    expect(Object.keys(nodes)).toEqual(names);
    for (const [name, { environment = {}, hostname, command }] of Object.entries(nodes)) {
      const { config } = configOf(environment);
      expect([config.name, hostname, config.gossip.externalAddr]).toEqual([
        name,
        name,
        `${name}:8787`,
      ]);
      expect(config.gossip.tls).toEqual({
        caFile: "/certificates/ca.pem",
        certFile: `/certificates/${name}.pem`,
        keyFile: `/certificates/${name}.key`,
      });
      expect(command).toEqual(["agent"]);
      for (const seed of config.gossip.bootstrap) expect(names).toContain(seed.split(":")[0]);
      // The certificate that is made for it covers what peers dial.
      expect(script).toContain(`${names.join(" ")}; do`);
    }
    expect(script).toContain("--name $$name --address $$name");
  });

  test("names only volumes, files and services that there are", () => {
    for (const { volumes, depends_on: after = {} } of Object.values(compose.services)) {
      for (const volume of volumes) {
        const [source = ""] = volume.split(":");
        if (source.startsWith("./")) expect(existsSync(join(folder, source)), source).toBe(true);
        else expect(Object.keys(compose.volumes)).toContain(source);
      }
      for (const service of Object.keys(after)) expect(compose.services[service]).toBeDefined();
    }
    const [first] = Object.values(nodes);
    const { db } = configOf(first?.environment ?? {}).config;
    const targets = first?.volumes.map((volume) => volume.split(":")[1]);
    expect(targets).toEqual(expect.arrayContaining([...db.schemaPaths]));
    const { context = "", dockerfile = "" } = certificates?.build ?? {};
    expect(readFileSync(join(folder, context, dockerfile), "utf8")).toBe(file("Dockerfile"));
  });

  test("the lines that make the certificates are a shell's", () => {
    const text = script.replaceAll("$$", "$");
    execFileSync("sh", ["-n"], { input: text });
  });
});

describe("the unit", () => {
  const unit = file("patina.service");

  test("systemd finds nothing wrong with it", needs("systemd-analyze"), () => {
    const { stdout, stderr } = spawnSync(
      "systemd-analyze",
      ["verify", join(folder, "patina.service")],
      { encoding: "utf8" },
    );
    // The one line that systemd before 260 passes over.
    const said = (stdout + stderr).split("\n").filter((line) => !line.includes("RefreshOnReload"));
    expect(said.join("\n")).toBe("");
  });

  test("lets a node ask for the machine's addresses, and gives it new certificates", () => {
    expect(unit).toMatch(/^RestrictAddressFamilies=.*\bAF_NETLINK\b/m);
    expect(unit).toMatch(/^RefreshOnReload=credentials$/m);
  });

  test("uses the same files as a shell that reads the documented configuration", () => {
    const page = readFileSync(join(folder, "../docs/operations.md"), "utf8");
    const place = testFolder();
    const path = join(place, "config.toml");
    writeFileSync(path, /```toml\n([\s\S]+?)```/.exec(page)?.[1] ?? "");
    const { config } = loadConfig({ file: path, set: [], env: {}, cwd: place, usualFiles: [] });
    expect(unit).toContain(`Environment=PATINA__DB__PATH=${config.db.path}\n`);
    const { caFile, certFile, keyFile } = config.gossip.tls ?? {};
    for (const file of [caFile, certFile, keyFile]) {
      const name = basename(file ?? "none");
      expect(unit).toContain(`LoadCredential=${name}:/etc/patina/${name}\n`);
    }
  });

  test("sets what a node knows, and starts it as the documentation says", () => {
    const set = [...unit.matchAll(/^Environment=(PATINA__\w+)=(.*)$/gm)].map(
      ([, name = "", value = ""]) => [name, value.replace("%d", "/run/credentials")] as const,
    );
    const { config } = configOf(Object.fromEntries(set));
    expect(config.db.path).toBe("/var/lib/patina/state.db");
    expect(config.gossip.tls?.keyFile).toBe("/run/credentials/node.key");
    expect(unit).toMatch(/^ExecStart=.*patina agent -c \/etc\/patina\/config\.toml$/m);
    expect(unit).toMatch(/^Type=notify$/m);
    // A later line adds to what the first lets through.
    const filters = [...unit.matchAll(/^SystemCallFilter=(.*)$/gm)].map(([, names]) => names);
    expect(filters.at(-1)?.split(" ")).toEqual(["setpriority", "capset"]);
  });
});
