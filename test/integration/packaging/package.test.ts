/**
 * The package: packed, put into an empty folder beside nothing but what it says that it needs, and run there. It runs on
 * the oldest supported Node.js if that is installed, since all other tests use the newest.
 */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import type { Command } from "commander";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { buildProgram } from "../../../runtime/cli/program.ts";
import { writeCluster } from "../../../runtime/lab/cluster/cluster-files.ts";
import { freePorts } from "../../../runtime/lab/cluster/free-ports.ts";
import { skipFor } from "../../support/needs.ts";
import { kvSchema } from "../../support/node-process.ts";
import { siteBuildLimitMs } from "../../support/site-build.ts";
import { idsModule, triedCommands } from "./package-commands.ts";

const root = join(import.meta.dirname, "../../..");
const run = promisify(execFile);
const folder = mkdtempSync(join(tmpdir(), "patina-package-"));
const installed = join(folder, "node_modules/patina");
const program = join(installed, "packaging/patina.mjs");
const { dependencies, engines } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as {
  dependencies: Record<string, string>;
  engines: { node: string };
};
const oldestNode = join(root, "node_modules/.cache/programs/oldest-node/node");
const nodePath = existsSync(oldestNode) ? oldestNode : process.execPath;

const node = async (...args: string[]): Promise<string> => {
  const { stdout } = await run(nodePath, args, { cwd: folder });
  return stdout;
};

const consumer = `
import { startAgent, SqliteStore } from "patina";
import { PatinaClient } from "patina/client";
import { Replica } from "patina/core";
import { memoryStores, runScenario } from "patina/sim";
import { clusterProperty } from "patina/testing";
import { parseTraceLine } from "patina/trace";
export const all = [startAgent, SqliteStore, Replica, memoryStores, runScenario, clusterProperty, parseTraceLine];
export const client = new PatinaClient({ address: "http://127.0.0.1:8080" });
export const answer: Promise<{ readonly version: number | bigint | null }> = client.transact(["SELECT 1"]);
`;

/** In a page there are no types of Node.js. */
const inPage = `
import { type ErrorCode, type LiveResult, PatinaClient, PatinaError } from "patina/client";
const client = new PatinaClient({ address: location.origin });
interface Service { readonly name: string; readonly port: number }
export async function show(view: HTMLElement): Promise<void> {
  for await (const { rows } of client.subscribe("SELECT * FROM services").objects<Service>()) {
    view.textContent = rows.map(({ name, port }) => name + port.toFixed()).join();
  }
}
export const codeOf = (error: unknown): ErrorCode | string | null => error instanceof PatinaError ? error.code : null;
export type Rows = LiveResult<Service>["rows"];
`;

interface Lock {
  readonly packages: Readonly<
    Record<
      string,
      {
        readonly version: string;
        readonly dev?: true;
        readonly devOptional?: true;
        readonly optional?: true;
      }
    >
  >;
}

/** Names of the commands that do something, such as "tls init". */
function leavesOf(command: Command, above: readonly string[] = []): string[] {
  return command.commands.flatMap((one) => {
    const name = [...above, one.name()];
    return one.commands.length === 0 ? [name.join(" ")] : leavesOf(one, name);
  });
}

/** What a program said that failed. */
function saidBy(error: unknown): string {
  const { stdout, stderr } = error as { stdout: string; stderr: string };
  return stdout + stderr;
}

beforeAll(async () => {
  const npm = await run("npm", ["pack", "--silent", "--pack-destination", folder], { cwd: root });
  mkdirSync(installed, { recursive: true });
  await run("tar", ["xzf", join(folder, npm.stdout.trim()), "-C", installed, "--strip", "1"]);
  // As an installation from a registry lays them, but without waiting for one.
  for (const name of [...Object.keys(dependencies), "fast-check"]) {
    const link = join(folder, "node_modules", name);
    mkdirSync(dirname(link), { recursive: true });
    symlinkSync(join(root, "node_modules", name), link);
  }
}, siteBuildLimitMs);
afterAll(() => rmSync(folder, { recursive: true, force: true }));

describe("the package", () => {
  test(
    "is tested on the oldest Node.js that it allows",
    skipFor(nodePath === oldestNode ? null : "needs the oldest Node.js from .ci/install-programs"),
    async () => {
      expect(`>=${await node("-p", "process.versions.node")}`).toBe(`${engines.node}.0\n`);
    },
  );

  // The same program as in `cli/demo.test.ts`; whether the package has all of it, the next test finds.
  test("a real cluster of installed nodes survives a kill", async () => {
    const where = ["--nodes", "2", "--seed", "other", "--dir", join(folder, "demo")];
    const out = await node(program, "demo", "--once", "--json", "--quiet", ...where);
    expect(JSON.parse(out)).toMatchObject({
      ok: true,
      nodes: 2,
      seed: "other",
      cluster: { agreed: true, acknowledged: 80, nodes: [{ rows: 80 }, { rows: 80 }] },
    });
  });

  test("the example's proxies route around a dead instance, a region that is cut off and a dead host, and follow a host that cannot store", async () => {
    const out = await node(program, "demo", "--proxy", "--once", "--dir", join(folder, "demo"));
    // The instances that answered London's proxy, step by step. A slow machine adds retries at others.
    const answered = [
      "london-1",
      "virginia-1",
      "oregon-1",
      "london-2",
      "london-2",
      "london-2",
      "london-2",
      "oregon-1",
      "london-3",
    ];
    expect(out.match(/^  london .* of .*/gm)).toEqual(
      answered.map((id) => expect.stringContaining(id)),
    );
    expect(out).toMatch(/cut off from.*\n.*\n.*\n  virginia .* \d+ +virginia-1 \(\d+\)\n/);
    expect(out).toMatch(/whole host.*\n.*\n.*\n  virginia .*oregon-1/);
    const step = (title: string) => out.split("\n\n").find((text) => text.includes(title)) ?? "";
    const [locked, died] = [step("can no longer store"), step("dies while its host cannot store")];
    expect(locked).toMatch(/^  london +no change +0 of \d+ +london-2 \(\d+\)$/m);
    // All three proxies drop the instance, including the one whose own node is stalled.
    expect(died.match(/^  \w+ +[\d.]+ m?s +\d+ of \d+ .*oregon-1/gm)).toHaveLength(3);
    for (const text of [locked, died])
      expect(text).toContain("oregon reports: member london is stalled");
    expect(step("lock is released")).toContain("oregon reports: no member is stalled");
    expect(out).toContain("patina/experiments/examples/proxy/proxy.ts");
  });

  test("a copy of the proxy waits for a node that has not started", async () => {
    cpSync(join(installed, "experiments/examples/proxy"), join(folder, "proxy"), {
      recursive: true,
    });
    const [port, absent] = await freePorts(2);
    const env = { ...process.env, PATINA_API_ADDR: `127.0.0.1:${absent}` };
    const child = spawn(nodePath, ["proxy/main.ts", "web", `${port}`], { env, cwd: folder });
    onTestFinished(() => void child.kill());
    for await (const line of createInterface(child.stderr)) if (line.endsWith("retrying")) break;
    expect((await fetch(`http://127.0.0.1:${port}`)).status).toBe(503);
  });

  test("every command does its work", async () => {
    const at = (name: string): string => join(folder, "place", name);
    const settings = { "catalog.enabled": true };
    const [plan] = await writeCluster({ dir: at(""), names: ["n0"], schema: kvSchema, settings });
    const token = `name = "old"\nhash = "sha256:${"0".repeat(64)}"`;
    writeFileSync(at("tokens.toml"), `inherit = false\n[[api.tokens]]\n${token}\n`);
    writeFileSync(at("more.sql"), `${kvSchema}\nCREATE TABLE more (id INTEGER PRIMARY KEY);`);
    const args = [program, "agent", "-c", plan?.configFile ?? "", "--json", "--until-stdin-ends"];
    const agent = spawn(nodePath, args, { stdio: ["pipe", "pipe", "ignore"] });
    await once(agent.stdout, "data");
    const shard = ["--shard", "1/1", "--out", at("shards")];
    await node(program, "experiment", "run", "06", "--quick", ...shard);
    const sweep = await node(
      program,
      "sim",
      "split-heal",
      "--runs",
      "1",
      "--shard",
      "1/1",
      "--json",
    );
    writeFileSync(at("sweep.json"), sweep);
    writeFileSync(at("ids.ts"), idsModule);
    const tried = triedCommands(at, plan?.api ?? "");
    for (const [name, { args: words, says }] of Object.entries(tried)) {
      const said = await node(program, ...name.split(" "), ...words).catch(saidBy);
      expect.soft(said, name).toContain(says);
    }
    // The SQLite in Node.js 24.10 does not know this syntax.
    const alter =
      "CREATE TABLE late (id INTEGER PRIMARY KEY, v TEXT DEFAULT ''); ALTER TABLE late ALTER v SET NOT NULL";
    await node(
      program,
      "sql",
      "-c",
      plan?.configFile ?? "",
      "--yes",
      "--allow-destructive",
      "-e",
      alter,
    );
    writeFileSync(
      at("later.sql"),
      `BEGIN; ${alter.replaceAll("late", "later")}; INSERT INTO later VALUES (1, "a"); COMMIT;`,
    );
    await node(program, "import", at("later.sql"), "--create", "-c", plan?.configFile ?? "");
    const shown = await node(program, "schema", "show", "-c", plan?.configFile ?? "");
    expect(shown).toMatch(/TABLE later [^;]*DEFAULT '' NOT NULL/);
    agent.stdin.end();
    const names = leavesOf(buildProgram(() => {})).filter((name) => name !== "agent");
    expect(names.filter((name) => name !== "demo" && !Object.hasOwn(tried, name))).toEqual([]);
  });

  test("asks for the versions with which it was tested", () => {
    const read = (path: string): Lock => JSON.parse(readFileSync(path, "utf8")) as Lock;
    const { packages } = read(join(root, "package-lock.json"));
    const needed = Object.entries(packages).filter(
      ([path, { dev, devOptional }]) => !dev && !devOptional && !path.includes("typescript"),
    );
    const wrapped = read(join(installed, "npm-shrinkwrap.json")).packages;
    const own = JSON.parse(readFileSync(join(installed, "package.json"), "utf8")) as {
      dependencies: Record<string, string>;
      scripts?: object;
    };
    expect(Object.keys(wrapped)).toEqual(needed.map(([path]) => path));
    expect(own.dependencies).not.toHaveProperty("typescript");
    expect(own.scripts).toBeUndefined();
    for (const [path, { version, optional }] of needed.slice(1)) {
      expect(wrapped[path]?.version, path).toBe(version);
      const name = path.replace(/^node_modules\//, "");
      if (optional === true || name.includes("node_modules/")) continue;
      expect(own.dependencies[name], path).toBe(version);
    }
    expect(existsSync(join(root, "npm-shrinkwrap.json"))).toBe(false);
  });

  test("each entry can be imported, and has types", async () => {
    const script = `
      const { startAgent, SqliteStore } = await import("patina");
      const { PatinaClient } = await import("patina/client");
      const { Replica } = await import("patina/core");
      const { runScenario, memoryStores } = await import("patina/sim");
      const { parseTraceLine } = await import("patina/trace");
      const all = [startAgent, SqliteStore, PatinaClient, Replica, runScenario, memoryStores, parseTraceLine];
      console.log(all.map((one) => typeof one).join(" "));`;
    const out = await node("--input-type=module", "-e", script);
    expect(out.trim()).toBe(Array.from({ length: 7 }, () => "function").join(" "));
    const { exports } = JSON.parse(readFileSync(join(installed, "package.json"), "utf8")) as {
      exports: Record<string, { types: string } | string>;
    };
    for (const entry of Object.values(exports)) {
      if (typeof entry === "string") continue;
      expect(readFileSync(join(installed, entry.types), "utf8")).toMatch(/export/);
    }
  });

  test("a program that uses each entry is checked by the compiler", async () => {
    writeFileSync(join(folder, "consumer.ts"), consumer);
    const options = { strict: true, module: "nodenext", target: "esnext", noEmit: true };
    const compilerOptions = { ...options, types: ["node"], skipLibCheck: false };
    const types = join(folder, "node_modules/@types/node");
    mkdirSync(dirname(types), { recursive: true });
    symlinkSync(join(root, "node_modules/@types/node"), types);
    // What is wrong is found: the types are not `any`.
    writeFileSync(join(folder, "mistaken.ts"), `${consumer}\nclient.transact(7);\n`);
    const project = { compilerOptions, files: ["consumer.ts", "mistaken.ts"] };
    writeFileSync(join(folder, "tsconfig.json"), JSON.stringify(project));
    const tsc = join(root, "node_modules/typescript/bin/tsc");
    const said = await node(tsc, "-p", folder).catch(saidBy);
    const errors = said.split("\n").filter((line) => line.includes("error TS"));
    expect(errors).toEqual([expect.stringMatching(/^mistaken\.ts\(\d+,\d+\): /)]);
  });

  test("the client alone is a small package without dependencies, under its own name or as patina", async () => {
    const light = join(folder, "light");
    mkdirSync(light);
    await run(process.execPath, [join(root, "packaging/pack-client.mjs"), light], { cwd: folder });
    const [file = ""] = readdirSync(light);
    expect(statSync(join(light, file)).size).toBeLessThan(100_000);
    writeFileSync(join(light, "package.json"), '{"type":"module"}');
    for (const wanted of [`./${file}`, `patina@file:${file}`])
      await run("npm", ["install", "--offline", "--omit=peer", wanted], { cwd: light });
    expect(
      readdirSync(join(light, "node_modules")).filter((name) => !name.startsWith(".")),
    ).toEqual(["patina", "patina-client"]);
    writeFileSync(join(light, "page.ts"), inPage);
    const options = { strict: true, module: "nodenext", target: "esnext", noEmit: true };
    const compilerOptions = { ...options, lib: ["esnext", "dom"], types: [], skipLibCheck: false };
    writeFileSync(join(light, "tsconfig.json"), JSON.stringify({ compilerOptions }));
    const tsc = join(root, "node_modules/typescript/bin/tsc");
    expect(await node(tsc, "-p", light).catch(saidBy)).toBe("");
    const script = `for (const name of ["patina/client", "patina-client"]) {
      const { PatinaClient } = await import(name);
      console.log(new PatinaClient({ address: "8080" }).url);
    }`;
    const { stdout } = await run(process.execPath, ["--input-type=module", "-e", script], {
      cwd: light,
    });
    expect(stdout).toBe("http://127.0.0.1:8080\n".repeat(2));
  });

  test("an older Node.js gets a clear error", async () => {
    const file = join(installed, "package.json");
    const text = readFileSync(file, "utf8");
    writeFileSync(file, text.replace('">=24.10"', '">=99.1"'));
    const said = await node(program, "--help").catch(saidBy);
    writeFileSync(file, text);
    expect(said).toContain("Patina needs 99.1 or later");
  });

  test("its help leads to the manual", async () => {
    const [, page = ""] = /^Manual: (.+)$/m.exec(await node(program, "--help")) ?? [];
    expect(readFileSync(page, "utf8")).toContain("# The Patina manual");
  });

  test("serves the manual as a site, with its pictures and the API reference", async () => {
    const child = spawn(nodePath, [program, "docs"], { cwd: folder });
    onTestFinished(() => void child.kill());
    const [url] = (await once(createInterface(child.stdout), "line")) as [string];
    expect(await (await fetch(`${url}/api/client.html`)).text()).toContain("PatinaClient");
    const picture = await fetch(`${url}/pictures/console.png`);
    expect(picture.headers.get("content-type")).toBe("image/png");
    expect(statSync(join(installed, "dist/site.br")).size).toBeLessThan(2_000_000);
    child.kill("SIGINT");
    expect(await once(child, "exit")).toEqual([0, null]);
  });

  test("contains every file that its pages link to", () => {
    const docs = join(installed, "docs");
    const files = readdirSync(docs, { recursive: true, encoding: "utf8" });
    const pages = files.filter((name) => name.endsWith(".md"));
    const broken = ["README.md", ...pages.map((name) => `docs/${name}`)].flatMap((page) => {
      const links = readFileSync(join(installed, page), "utf8").matchAll(
        /\]\((?!https?:)([^)#\s]+)[^)]*\)/g,
      );
      return [...links]
        .map(([, to = ""]) => to)
        .filter((to) => !existsSync(join(installed, dirname(page), to)))
        .map((to) => `${page}: ${to}`);
    });
    expect(broken).toEqual([]);
  });

  test("the page of the visualizer is in it", () => {
    expect(readFileSync(join(installed, "dist/visualizer/dist/index.html"), "utf8")).toMatch(
      /script/,
    );
  });
});
