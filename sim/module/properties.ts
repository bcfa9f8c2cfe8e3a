/** Evaluates the properties that a user's module declares for a simulated run: `always`, `eventually`, `finally` and `sometimes`. */
import { unlessThrown } from "../../core/base/unless-thrown.ts";
import type { Finding } from "../history/operation.ts";
import { ScenarioError, show } from "../scenario/json-reader.ts";
import type { SimWorld } from "../world/world.ts";
import type { NodeView, Property, Sim, SimModule } from "./api.ts";
import { describeError, type UserCode } from "../protocol/user-code.ts";

export interface Failed {
  readonly name: string;
  readonly n: number;
  readonly detail: string;
}

export class Properties {
  /** For each `sometimes`, whether it has been true. */
  readonly happened: Record<string, boolean>;
  readonly #world: SimWorld;
  readonly #code: UserCode;
  readonly #sim: Sim;
  /** A property is removed from its map once it is decided, to avoid repeated reports. */
  readonly #always: Map<string, Property>;
  readonly #eventually: Map<string, Property>;
  readonly #sometimes: Map<string, Property>;
  readonly #finally: NonNullable<SimModule["finally"]>;

  constructor(world: SimWorld, code: UserCode, sim: Sim, module: SimModule) {
    this.#world = world;
    this.#code = code;
    this.#sim = sim;
    this.#always = new Map(Object.entries(module.always ?? {}));
    this.#eventually = new Map(Object.entries(module.eventually ?? {}));
    this.#sometimes = new Map(Object.entries(module.sometimes ?? {}));
    this.#finally = module.finally ?? {};
    this.happened = Object.fromEntries(Array.from(this.#sometimes.keys(), (name) => [name, false]));
  }

  /** Evaluates `always` and `sometimes` on a node, if it is up. */
  look(n: number): void {
    const node = this.#sim.nodes[n] as NodeView;
    if (!node.live) return;
    this.#judge("always", this.#always, node);
    for (const [name, property] of this.#sometimes) {
      const isTrue = this.#code.attempt(`sometimes.${name}`, () => {
        const result = property(this.#sim, node);
        if (typeof result === "boolean") return result;
        throw new ScenarioError("", `must return true or false, not ${show(result)}`);
      });
      if (isTrue !== true) continue;
      this.happened[name] = true;
      this.#sometimes.delete(name);
    }
  }

  get hasEventually(): boolean {
    return this.#eventually.size > 0;
  }

  /** The first `eventually` that does not hold on a node yet; null if all do, or it is not live. */
  unsettled(n: number): Failed | null {
    const node = this.#sim.nodes[n] as NodeView;
    if (!node.live) return null;
    for (const [name, property] of this.#eventually) {
      const verdict = this.#code.attempt(`eventually.${name}`, () => {
        // The property is meant for the end of the run, and may throw until then. If it still
        // throws, `atEnd` reports that.
        try {
          return this.#verdict(property, node);
        } catch (error) {
          return error instanceof Error ? error.message : false;
        }
      });
      if (verdict !== true) return { name, n, detail: verdict || "does not hold" };
    }
    return null;
  }

  /** Whether `atEnd` would find nothing now. */
  wouldPass(): boolean {
    const holds = ([name, property]: [string, (sim: Sim) => unknown]): boolean | undefined =>
      this.#code.attempt(`finally.${name}`, () => {
        // As in `unsettled`, it may throw until the end.
        return unlessThrown(() => this.#finding(property(this.#sim)) === null, false);
      });
    const isSettled = this.#sim.live.every(({ n }) => this.unsettled(n) === null);
    return isSettled && Object.entries(this.#finally).every(holds);
  }

  atEnd(): void {
    for (const node of this.#sim.live) this.#judge("eventually", this.#eventually, node);
    for (const [name, property] of Object.entries(this.#finally)) {
      this.#code.attempt(`finally.${name}`, () => {
        const finding = this.#finding(catchAssertion(() => property(this.#sim)));
        if (finding === null) return;
        const { text, ...more } = finding;
        this.#world.report(`finally:${name}`, null, text, more);
      });
    }
  }

  /** Reads what a `finally` has returned; null if it holds. */
  #finding(result: unknown): Finding | null {
    if (result === false || typeof result === "string") return { text: result || "does not hold" };
    const { verdict, text, calls, kind = verdict } = (result ?? {}) as Record<string, unknown>;
    if (result === true || verdict === "ok") return null;
    if (typeof text !== "string") {
      const forms = "true, false, a string, { text, calls } or a checker's verdict";
      throw new ScenarioError("", `must return ${forms}, not ${show(result)}`);
    }
    const finding = typeof kind === "string" ? { text, kind } : { text };
    if (calls === undefined) return finding;
    const isCall = (id: unknown) => typeof id === "number" && id in this.#sim.history;
    if (Array.isArray(calls) && calls.every(isCall)) return { ...finding, calls };
    throw new ScenarioError("", `calls must list ids of sim.history, not ${show(calls)}`);
  }

  #judge(kind: "always" | "eventually", properties: Map<string, Property>, node: NodeView): void {
    for (const [name, property] of properties) {
      const verdict = this.#code.attempt(`${kind}.${name}`, () => this.#verdict(property, node));
      if (verdict === undefined || verdict === true) continue;
      properties.delete(name);
      this.#world.report(`${kind}:${name}`, node.n, verdict || "does not hold");
    }
  }

  #verdict(property: Property, node: NodeView): boolean | string {
    const result = catchAssertion(() => property(this.#sim, node));
    if (typeof result === "boolean" || typeof result === "string") return result;
    throw new ScenarioError(
      "",
      `must return true, false or a string that describes the failure, not ${show(result)}`,
    );
  }
}

/** The result of a property, or the message of its failed assertion. */
function catchAssertion(property: () => unknown): unknown {
  try {
    return property();
  } catch (error) {
    // `node:assert`, Chai and Vitest all use this error name.
    if ((error as Error | null)?.name === "AssertionError") return describeError(error);
    throw error;
  }
}
