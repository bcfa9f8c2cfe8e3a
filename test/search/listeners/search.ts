/**
 * Sends large, deep, repeated and unread input to a node of its own on loopback. The main thread's longest stall and the
 * main process's memory must stay bounded, and other clients must be served. It needs Linux's /proc.
 */
import { createSocket } from "node:dgram";
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import fc from "fast-check";
import { writeCluster } from "../../../runtime/lab/cluster/cluster-files.ts";
import { freePorts } from "../../../runtime/lab/cluster/free-ports.ts";
import { NodeProcess } from "../../../runtime/lab/cluster/node-process.ts";
import { fitClients } from "../../../runtime/engine/config/memory.ts";
import type { ApiConfig } from "../../../runtime/engine/config/node-config.ts";
import { beginWork } from "../../../runtime/base/process/clock.ts";
import { measureMemory } from "../../../runtime/base/process/memory-use.ts";
import {
  type Form,
  type ListenerName,
  listeners,
  ordinary,
  request,
  schema,
  textOf,
} from "./inputs.ts";

const mib = 2 ** 20;

export interface Load {
  readonly form: Form;
  readonly shape: string;
  /** The length of the text, unless its limit is lower. */
  readonly bytes: number;
  readonly connections: number;
  /** Messages on each connection, as far as they fit into `maxSentBytes`. */
  readonly repeats: number;
  readonly reads: boolean;
}

const maxSentBytes = 64 * mib;

/** Takes the forms in turn. */
export function loadsOf(forms: readonly Form[], count: number, seed: number): Load[] {
  return Array.from({ length: count }, (_, i) => {
    const form = forms[i % forms.length] as Form;
    const load = fc.record({
      shape: fc.constantFrom(...form.shapes),
      // Also just below the lengths at which work leaves the main thread.
      bytes: fc.constantFrom(500, 15_000, 60_000, 250_000, 1e6, Infinity, Infinity),
      connections: fc.constantFrom(1, 10, 100),
      repeats: fc.constantFrom(1, 2000),
      reads: fc.boolean(),
    });
    return {
      form,
      ...fc.sample(load, {
        seed: Math.imul(seed * 100_003 + i, 0x9e37_79b1),
        numRuns: 3,
        unbiased: true,
      })[2]!,
    };
  });
}

export function describeLoad({ form, shape, bytes, connections, repeats, reads }: Load): string {
  return `${form.listener} ${form.name}: ${JSON.stringify(shape)} of ${Math.min(bytes, form.maxBytes)} bytes, ${connections} x ${repeats}${reads ? "" : ", unread"}`;
}

/** The longest stall that passes, in units of this machine's speed: what parsing three million small objects takes. */
function stallLimitMs(): number {
  const text = textOf('[‹{"id":#,"tags":["a#"]},›0]', 36 * 20_000);
  const workedMs = beginWork();
  for (let i = 0; i < 20; i++) JSON.parse(text);
  return 7.5 * workedMs();
}

/** The CPU time of a process's main thread, and whether it wants more. */
function workOf(pid: number): { ms: number; isRunnable: boolean } {
  try {
    const ms = Number.parseInt(readFileSync(`/proc/${pid}/schedstat`, "latin1")) / 1e6;
    return { ms, isRunnable: readFileSync(`/proc/${pid}/stat`, "latin1").includes(") R ") };
  } catch {
    return { ms: 0, isRunnable: false };
  }
}

export interface Finding {
  readonly stallMs: number;
  readonly megabytes: number;
  /** Empty if the node held. */
  readonly faults: readonly string[];
}

export class LoadedNode {
  readonly maxStallMs = stallLimitMs();
  readonly #megabytes: number;
  readonly #dir = mkdtempSync(join(tmpdir(), "patina-listeners-"));
  readonly #stalls = join(this.#dir, "stalls");
  #ports = {} as Record<ListenerName, number>;
  #node!: NodeProcess;

  /** @param megabytes its `limits.memory` */
  constructor(megabytes: number) {
    this.#megabytes = megabytes;
  }

  /** @param program the `cli/main.ts` of another checkout */
  async start(program?: string): Promise<this> {
    const [gossip = 0, ...free] = await freePorts(listeners.length + 1);
    listeners.forEach((name, i) => (this.#ports[name] = free[i] as number));
    const at = (name: ListenerName): string => `127.0.0.1:${this.#ports[name]}`;
    const settings = {
      "limits.memory": `${this.#megabytes}MB`,
      "api.workers": 0,
      "catalog.http_addr": at("consul"),
      "catalog.dns_addr": at("dns"),
      "telemetry.prometheus_addr": at("metrics"),
      "admin.path": join(this.#dir, "admin.sock"),
    };
    const ports = [gossip, this.#ports.http];
    const { configFile } = (
      await writeCluster({ dir: this.#dir, names: ["n"], schema, settings, ports, plaintext: true })
    )[0]!;
    for (const dialect of ["postgres", "sqlite"] as const)
      appendFileSync(configFile, `[[api.pg]]\naddr = "${at(dialect)}"\ndialect = "${dialect}"\n`);
    const env = {
      NODE_OPTIONS: `--import=${new URL("stall-meter.mjs", import.meta.url).href}`,
      STALLS_FILE: this.#stalls,
    };
    this.#node = await NodeProcess.start({
      name: "n",
      configFile,
      logFile: join(this.#dir, "log"),
      env,
      ...(program && { program }),
    });
    await this.#fill();
    return this;
  }

  /** Stores what makes answers long. */
  async #fill(): Promise<void> {
    const row = ["x".repeat(1e6), textOf("[‹{},›0]", 500_000)];
    await this.#node.transact([["INSERT INTO t VALUES (0, '', NULL), (1, ?, ?)", row]]);
    await this.#node.post("/v1/agreement", { order: "init", voters: ["n"], prefixes: ["agreed/"] });
    for (let i = 0; i < 8; i++) {
      const put = request(`PUT /v1/kv/agreed/${i}?cas=0`, "x".repeat(500_000));
      if (!(await this.#answers("consul", put, "200 OK")))
        throw new Error("could not store an agreed key");
    }
    const Notes = Array.from({ length: 400 }, (_, i) => (i * 7919).toString(2).slice(-10))
      .join("")
      .replaceAll("0", "a")
      .replaceAll("1", "b");
    for (let i = 0; i < 21; i++) {
      const service = {
        ID: `web${i}`,
        Name: "web",
        Port: 80 + i,
        Tags: ["t".repeat(6000)],
        Check: { TTL: "24h", Status: "passing", Notes },
        // Each check repeats the tags.
        ...(i === 20 && {
          Name: "tagged",
          Tags: textOf("‹t#,›t", 63_000).split(","),
          Checks: Array.from({ length: 200 }, () => ({ TTL: "24h" })),
        }),
      };
      if (
        !(await this.#answers(
          "consul",
          request("PUT /v1/agent/service/register", JSON.stringify(service)),
          "200 OK",
        ))
      )
        throw new Error("could not register a service");
    }
  }

  async stop(): Promise<void> {
    await this.#node.end("SIGKILL");
    rmSync(this.#dir, { recursive: true, force: true, maxRetries: 3 });
  }

  async bear(load: Load): Promise<Finding> {
    writeFileSync(this.#stalls, "");
    const faults: string[] = [];
    let megabytes = 0;
    const watch = setInterval(() => {
      megabytes = Math.max(
        megabytes,
        Math.round((measureMemory(this.#node.pid)?.parts[0]?.ownBytes ?? 0) / mib),
      );
      // As a container would, and so that the machine is spared.
      if (megabytes > this.#megabytes) this.#node.poke("SIGKILL");
    }, 25);
    const sockets = await this.#send(load);
    await this.#untilQuiet(1.5);
    const served = await Promise.all(ordinary.map((one) => this.#answers(...one)));
    for (const socket of sockets) socket.destroy();
    await this.#untilQuiet(0.2);
    clearInterval(watch);
    const stallMs = Math.round(
      Math.max(...readFileSync(this.#stalls, "utf8").split("\n").map(Number)),
    );
    if (stallMs > this.maxStallMs) faults.push(`the main thread stalled for ${stallMs} ms`);
    if (megabytes > this.#megabytes) faults.push("the main process passed limits.memory");
    else if (!this.#node.running) faults.push("the node ended");
    else
      faults.push(
        ...ordinary.flatMap(([name], i) =>
          served[i] ? [] : [`${name} did not serve another client`],
        ),
      );
    return { stallMs, megabytes, faults };
  }

  async #send({ form, shape, bytes, connections, repeats, reads }: Load): Promise<Socket[]> {
    const { bodyLimitBytes } = fitClients(
      { bodyLimitBytes: 64 * mib } as ApiConfig,
      this.#megabytes * mib,
    );
    const text = textOf(shape, Math.min(bytes, form.maxBytes, 0.85 * bodyLimitBytes));
    const fitting = Math.floor(maxSentBytes / connections / form.message(text).length);
    if (form.listener === "udp") {
      const socket = createSocket("udp4");
      for (let i = 0; i < repeats; i++)
        await new Promise((sent) =>
          socket.send(form.message(text), this.#ports.dns, "127.0.0.1", sent),
        );
      socket.close();
      return [];
    }
    // Connections share their messages, unless each sends one short one.
    const length = Math.max(1, Math.min(repeats, fitting));
    const messages = Buffer.concat(Array.from({ length }, () => form.message(text)));
    return Array.from({ length: connections }, () => {
      const socket = this.#connect(form.listener);
      socket.write(form.opening ?? "");
      socket.write(length === 1 && fitting > 0 ? form.message(text) : messages);
      return reads ? socket.resume() : socket.pause();
    });
  }

  #connect(name: ListenerName): Socket {
    const socket =
      name === "admin"
        ? connect(join(this.#dir, "admin.sock"))
        : connect(this.#ports[name], "127.0.0.1");
    return socket.on("error", () => {});
  }

  /** Waits until the node has nothing to do, or has worked as long as this many stalls. */
  async #untilQuiet(stalls: number): Promise<void> {
    const before = new Map<number, number>();
    for (let [quiet, allMs] = [0, 0]; quiet < 3 && allMs < stalls * this.maxStallMs; quiet++) {
      await sleep(50);
      for (const { pid } of measureMemory(this.#node.pid)?.parts ?? []) {
        const { ms, isRunnable } = workOf(pid);
        const moreMs = Math.max(0, ms - (before.get(pid) ?? ms));
        before.set(pid, ms);
        allMs += moreMs;
        if (isRunnable || moreMs > 5) quiet = -1;
      }
    }
  }

  /** Whether the answer comes before the main thread has worked as long as thirty stalls. */
  async #answers(name: ListenerName, question: Buffer, expected: string): Promise<boolean> {
    const socket = this.#connect(name);
    let answer = "";
    socket.on("data", (chunk: Buffer) => (answer += chunk.toString("latin1"))).write(question);
    const untilMs = workOf(this.#node.pid).ms + 30 * this.maxStallMs;
    const isRefused = (): boolean => socket.closed || /^HTTP\/1.1 [45]|SERROR/.test(answer);
    while (!answer.includes(expected) && !isRefused() && workOf(this.#node.pid).ms < untilMs)
      await sleep(10);
    socket.destroy();
    return answer.includes(expected);
  }
}
