/** Answers the requests of the loader's tests in a plain Node.js process, since Vitest has a loader of its own. */
import { Session } from "node:inspector";
import { setImmediate } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { withBlindProperties } from "../../../../runtime/cli/run/blind-properties.ts";
import { moduleOf } from "../../../../runtime/cli/sim/module-file.ts";
import { runAlone, type TaskResult } from "../../../../runtime/cli/sim/run-task.ts";
import { openScenario, resolveScenario } from "../../../../runtime/cli/sim/scenario-source.ts";
import { Copy } from "../../../../runtime/lab/loader/copy.ts";
import { Program } from "../../../../runtime/lab/loader/program.ts";
import { Watch } from "../../../../runtime/lab/loader/watch.ts";

function sourceOf(more: object = {}) {
  return openScenario(`json:${JSON.stringify({ nodes: 3, durationMs: 500, ...more })}`);
}

async function probed(url: string): Promise<Program> {
  const program = await Program.load(url, true);
  const variables = watchedVariables();
  new Copy(program, variables).load();
  program.narrowProbes(variables.entered);
  return program;
}

function watchedVariables() {
  return new Watch({
    common: new WeakSet(),
    comparesClasses: true,
    isForeign: () => false,
    keepsNodes: true,
  }).observerVariables();
}

function observe(program: Program): unknown {
  return (new Copy(program, watchedVariables()).load() as () => unknown)();
}

const requests = {
  /** What the program observes under Node.js, and in two copies each without probes and with them. */
  async compare(path: string) {
    const url = pathToFileURL(path).href;
    const native: unknown = await (await import(url)).default();
    const copies: unknown[] = [];
    for (const program of [await Program.load(url, false), await probed(url)])
      copies.push(await observe(program), await observe(program));
    return { native, copies };
  },

  simulate(use: string, scenario?: object) {
    const files = { trace: null, dump: null };
    return runAlone(
      {
        source: sourceOf(scenario),
        nodes: null,
        store: "memory",
        use,
        doublecheck: true,
        ...files,
      },
      "1",
    );
  },

  async warnOfReal(use: string) {
    await moduleOf({ use, doublecheck: false });
    const passed = { seed: "1", violations: [], warnings: [] } as never;
    const scenario = resolveScenario(sourceOf(), null, "1");
    return (await withBlindProperties<TaskResult>(passed, scenario, { use })).warnings;
  },

  /** Sets a breakpoint on a line, counted from 1, and evaluates an expression there. */
  async debug(path: string, line: number, expression: string) {
    const url = pathToFileURL(path).href;
    const session = new Session();
    const values: unknown[] = [];
    session.connect();
    session.on("Debugger.paused", ({ params: { callFrames } }) => {
      const { callFrameId = "" } = callFrames[0] ?? {};
      session.post("Debugger.evaluateOnCallFrame", { callFrameId, expression }, (_error, answer) =>
        values.push(answer.result.value),
      );
    });
    session.post("Debugger.enable");
    session.post("Debugger.setBreakpointByUrl", { url, lineNumber: line - 1 });
    observe(await probed(url));
    session.disconnect();
    return values;
  },

  /** How many of the weak references that a module has put into `process.copies` outlive its runs. */
  async survivors(use: string, runs: number) {
    const copies: WeakRef<object>[] = [];
    Reflect.set(process, "copies", copies);
    for (let i = 0; i < runs; i++) await requests.simulate(use);
    await setImmediate();
    globalThis.gc?.();
    return { made: copies.length, alive: copies.filter((one) => one.deref()).length };
  },
};

export type Requests = typeof requests;

process.on("message", async ([name, ...given]: [keyof Requests, ...unknown[]]) => {
  try {
    process.send?.({ value: await Reflect.apply(requests[name], null, given) });
  } catch (error) {
    process.send?.({ error });
  }
});
