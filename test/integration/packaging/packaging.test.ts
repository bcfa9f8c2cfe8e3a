/** What comes in `packaging/`: the image, the cluster of containers, the unit of systemd. */
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { validate } from "dockerfile-utils";
import { describe, expect, test } from "vitest";
import { parse, parseAllDocuments } from "yaml";
import { whyUnfit } from "../../../packaging/release/installation.ts";
import { leastGlibc, nodeVersion, platforms } from "../../../packaging/release/platforms.ts";
import { buildProgram } from "../../../runtime/cli/program.ts";
import {
  type LoadedConfig,
  loadConfig,
  usualFilesFor,
} from "../../../runtime/engine/config/load-config.ts";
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
    expect(of("RUN")[0]).toContain("/release/patina_${VERSION}_");
    expect(file("Dockerfile.dockerignore")).toContain("!release/patina_*.deb");
    expect(of("USER")).toEqual(["node"]);
    const command = [...of("ENTRYPOINT"), ...of("CMD")].flatMap(
      (text) => JSON.parse(text) as string[],
    );
    expect(command).toEqual(["patina", "agent"]);
    const { api, gossip } = configOf({}).config;
    const [gossipPort, apiPort] = [gossip.addr, api.addrs[0]].map((addr) => addr?.split(":")[1]);
    expect(of("EXPOSE")).toEqual([`${gossipPort}/udp ${gossipPort}/tcp ${apiPort}/tcp`]);
    expect(of("HEALTHCHECK")[0]).toContain('CMD ["patina", "ping"]');
  });
});

describe("the files for hosts", () => {
  test("hold the Node.js on which the tests run", () => {
    expect(JSON.parse(file("../package-lock.json"))).toHaveProperty(
      ["packages", "node_modules/node", "version"],
      nodeVersion,
    );
  });

  test.for(platforms)("take only binaries for $name and the manual's glibc", (platform) => {
    const prebuilds = join(folder, "../node_modules/better-sqlite3/prebuilds");
    const binaryFor = (system: string): Buffer => readFileSync(join(prebuilds, `${system}.node`));
    const own = `linux-${platform.cpu}`;
    const systems = ["linux-x64", "linux-arm64", "darwin-arm64", "win32-x64"];
    expect(systems.filter((system) => whyUnfit(binaryFor(system), platform) === null)).toEqual([
      own,
    ]);
    const newer = Buffer.concat([binaryFor(own), Buffer.from("GLIBC_2.100")]);
    expect(whyUnfit(newer, platform)).toContain("needs glibc 2.100");
    for (const page of ["../docs/operate/install.md", "host/install.sh"])
      expect(file(page)).toContain(`glibc ${leastGlibc} or later`);
  });

  test("are tried with commands that the manual still has", async () => {
    const { manual } = await import("../../guest/manual.ts");
    expect(manual.upgrade).toBe(manual.installPackage);
  });
});

/** The options of a command line of `patina agent`, all of which it must know. */
function agentOptions([name, ...words]: readonly string[]): Record<string, unknown> {
  const command = buildProgram(() => {}).commands.find((one) => one.name() === name);
  expect(command?.parseOptions(words)).toEqual({ operands: [], unknown: [] });
  return command?.opts() ?? {};
}

interface Service {
  readonly hostname?: string;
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
  const { n1: first, ...others } = compose.services;

  test("four nodes join the first, with the token that it writes", () => {
    const { init, tokenFile } = agentOptions(first?.command ?? []);
    expect([init, Object.keys(others).length]).toEqual([true, 4]);
    for (const { command, volumes } of Object.values(others)) {
      expect(agentOptions(command)).toEqual({ join: "n1", tokenFile });
      expect(volumes).toContain(`token:${dirname(String(tokenFile))}:ro`);
    }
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
    const { context = "", dockerfile = "" } = first?.build ?? {};
    expect(readFileSync(join(folder, context, dockerfile), "utf8")).toBe(file("Dockerfile"));
  });
});

test("in Kubernetes the first pod founds the cluster, and only once", () => {
  const pods = parseAllDocuments(file("kubernetes.yaml")).at(-1);
  const script = pods?.getIn(["spec", "template", "spec", "containers", 0, "command", 2]);
  const cwd = testFolder();
  writeFileSync(join(cwd, "patina"), '#!/bin/sh\necho "$@"', { mode: 0o755 });
  const env = { PATH: cwd, HOSTNAME: "patina-0", POD_IP: "10.0.0.1" };
  const start = () =>
    agentOptions(
      execFileSync("/bin/sh", ["-ec", String(script)], { cwd, env, encoding: "utf8" })
        .trim()
        .split(" "),
    );
  expect(start()).toMatchObject({ init: true, name: "patina-0" });
  writeFileSync(join(cwd, "patina.toml"), "");
  expect(start()).toMatchObject({ join: "patina-peers" });
  env.POD_IP = "fd00::1";
  expect(start()["set"]).toContain("telemetry.prometheus_addr=[::]:9090");
});

describe("the unit", () => {
  const unit = file("patina.service");

  test("systemd finds nothing wrong with it", needs("systemd-analyze"), () => {
    const { stdout, stderr } = spawnSync(
      "systemd-analyze",
      ["verify", join(folder, "patina.service")],
      { encoding: "utf8" },
    );
    expect(stdout + stderr).toBe("");
  });

  test("has a permanent user, whose group may read but not write", () => {
    expect(unit).not.toContain("DynamicUser");
    expect(unit.match(/^(Group|UMask|StateDirectoryMode)=.*/gm)).toEqual([
      "Group=patina",
      "UMask=0027",
      "StateDirectoryMode=0750",
    ]);
  });

  test("reloads with the options that the node was started with", () => {
    const line = /^ExecReload=.* patina (.*)$/m.exec(unit)?.[1] ?? "";
    const words = line.replace("$MAINPID", "7").replace("$PATINA_ARGS", "--init -c own.toml");
    expect(agentOptions(words.split(" "))).toEqual({ reload: 7, init: true, config: "own.toml" });
  });

  test("lets a node ask for the machine's addresses", () => {
    expect(unit).toMatch(/^RestrictAddressFamilies=.*\bAF_NETLINK\b/m);
  });

  test("keeps the node's files where commands look for them", () => {
    const dir = /^WorkingDirectory=(.*)$/m.exec(unit)?.[1];
    expect(usualFilesFor(null, "/nowhere")[0]).toBe(`${dir}/patina.toml`);
  });

  test("starts a node as the documentation says", () => {
    expect(file("../docs/operate/install.md")).toContain(
      /^EnvironmentFile=-(.*)$/m.exec(unit)?.[1],
    );
    expect(unit).toMatch(/^ExecStart=.*patina agent --require-setup \$PATINA_ARGS$/m);
    expect(unit).toMatch(/^Type=notify$/m);
    // A later line adds to what the first lets through.
    const filters = [...unit.matchAll(/^SystemCallFilter=(.*)$/gm)].map(([, names]) => names);
    expect(filters.at(-1)?.split(" ")).toEqual(["setpriority", "capset"]);
  });
});
