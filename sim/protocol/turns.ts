/** Runs a custom protocol's handlers in turns. A turn is a handler or a wake-up, with all promise continuations that follow. */
import { ScenarioError } from "../scenario/json-reader.ts";
import { ambient, type Sources } from "./ambient.ts";
import { describeError, type UserCode } from "./user-code.ts";

export class Turns {
  readonly #code: UserCode;
  readonly #nodeName: string;
  readonly #sources: Sources;
  #usesAwait = false;
  /** Why an async handler has failed, under the name of that handler, which may have begun in an earlier turn. */
  #rejection: string | null = null;

  constructor(code: UserCode, nodeName: string, sources: Sources) {
    this.#code = code;
    this.#nodeName = nodeName;
    this.#sources = sources;
  }

  run(handler: string, work: () => unknown): void {
    const name = `protocol.${handler} on ${this.#nodeName}`;
    const begin = (): void => {
      const result = work();
      if (!(result instanceof Promise)) return;
      result.catch((error: unknown) => (this.#rejection ??= `${name}: ${describeError(error)}`));
      this.awaits();
    };
    const turn = (): void => {
      if (ambient.runTurn === null) begin();
      const real = ambient.runTurn?.(begin);
      if (this.#rejection !== null) this.#code.fail(this.#rejection);
      else if (real && (this.#usesAwait || real.hasPromise)) {
        const remedy = "await only node.sleep, node.call, node.quorum and node.kv";
        this.#code.fail(`${name}: starts ${real.text}, which a run cannot wait for; ${remedy}`);
      } else if (real) this.#code.missed.add(real.text);
    };
    this.#code.attempt(name, turn, this.#sources);
  }

  /** Call when the process begins to wait for a promise. @throws ScenarioError if it could not be resumed */
  awaits(): void {
    this.#usesAwait = true;
    if (ambient.runTurn !== null) return;
    const remedy =
      ambient.whyNoAwait ?? "under Node.js, write await allowAwait(() => runScenario(…))";
    throw new ScenarioError("", `uses await, which this run does not allow; ${remedy}`);
  }
}
