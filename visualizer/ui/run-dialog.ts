/** The dialog that simulates a scenario in the browser: a built-in one, which the user may change by form or as JSON. */
import { parseScenarioText } from "../../sim/scenario/parse.ts";
import type { Scenario } from "../../sim/scenario/scenario.ts";
import { type BuiltIn, buildScenario, builtIns, findBuiltIn } from "../../sim/built-in/built-in.ts";
import type { AppApi } from "../app/app-api.ts";
import type { Source } from "../app/source.ts";
import type { Side } from "../app/state.ts";
import { formatPercent } from "../model/format.ts";
import { Dialog } from "./dialog.ts";
import { h, setText } from "./dom.ts";
import { choice, field, numberInput, row, textInput } from "./form.ts";
import { textButton } from "./widgets.ts";

/** More nodes than this run for minutes in a browser; the command line has all cores. */
const maxNodesHere = 500;

type ScenarioJson = Record<string, unknown>;

export class RunDialog extends Dialog {
  readonly #app: AppApi;
  readonly #name: HTMLSelectElement;
  readonly #seed: HTMLInputElement;
  readonly #nodes: HTMLInputElement;
  readonly #summary = h("p", { class: "lead" });
  readonly #error = h("p", { class: "note warn", role: "alert", hidden: true });
  readonly #json: HTMLTextAreaElement;
  readonly #loss: HTMLInputElement;
  readonly #latency: readonly [HTMLInputElement, HTMLInputElement];
  readonly #duration: HTMLInputElement;
  readonly #beside: HTMLButtonElement;
  /** The fields that the user has set. They override the scenario, whatever its number of nodes. */
  readonly #typed = new Set<HTMLInputElement>();
  /** The scenario's JSON as the user has edited it; null while it is still that of a built-in scenario. */
  #ownText: string | null = null;

  constructor(app: AppApi) {
    super("Run a scenario in this page", "run");
    this.#app = app;
    this.#name = choice(
      builtIns.map(({ name }) => [name, name] as const),
      "split-heal",
      () => this.#choose(),
    );
    this.#seed = textInput(String(1 + Math.floor(performance.now() % 997)));
    this.#nodes = numberInput(5, { min: 1, max: maxNodesHere });
    this.#duration = numberInput(60, { min: 0.001, step: "any" });
    this.#loss = numberInput(0, { min: 0, max: 100, step: "any" });
    this.#latency = [
      numberInput(1, { min: 0, step: "any" }),
      numberInput(5, { min: 0, step: "any" }),
    ];
    this.#json = h("textarea", { rows: 14, spellcheck: "false", "aria-label": "Scenario as JSON" });
    for (const input of [this.#nodes, this.#duration, this.#loss, ...this.#latency])
      input.addEventListener("change", () => {
        this.#typed.add(input);
        this.#refresh();
      });
    this.#json.addEventListener("input", () => {
      this.#ownText = this.#json.value;
      this.#typed.clear();
      this.#refresh();
    });
    this.#beside = textButton(
      "Run beside",
      () => this.#run("b"),
      { title: "Compare with the open trace" },
      "compare",
    );
    this.body.append(
      row(
        field("Scenario", this.#name),
        field("Seed", this.#seed, "any text"),
        field("Nodes", this.#nodes),
      ),
      this.#summary,
      row(
        field("Seconds", this.#duration),
        field("Loss, %", this.#loss),
        field("Latency from, ms", this.#latency[0]),
        field("to, ms", this.#latency[1]),
      ),
      h("details", {}, h("summary", {}, "As JSON"), this.#json),
      this.#error,
      h(
        "div",
        { class: "dialog-actions" },
        textButton("Run", () => this.#run("a"), { class: "button primary" }, "run"),
        this.#beside,
      ),
    );
    this.#choose();
  }

  override open(): this {
    this.#beside.disabled = this.#app.loaded === null;
    return super.open();
  }

  /** Resets the form to the values of the chosen built-in scenario. */
  #choose(): void {
    const builtIn = findBuiltIn(this.#name.value) as BuiltIn;
    this.#typed.clear();
    this.#ownText = null;
    this.#nodes.value = String(builtIn.nodes);
    setText(this.#summary, builtIn.summary);
    this.#refresh();
  }

  /** Brings the form, the JSON and the error up to date. Returns the scenario, or null if there is an error. */
  #refresh(): ScenarioJson | null {
    try {
      const scenario = this.#withTyped(this.#base());
      const text = JSON.stringify(scenario, null, 2);
      if (this.#ownText === null || this.#typed.size > 0) this.#json.value = text;
      this.#show(parsedOrThrown(text));
      this.#complain(null);
      return scenario;
    } catch (error) {
      this.#complain((error as Error).message);
      return null;
    }
  }

  /** @throws Error with a line for the user */
  #base(): ScenarioJson {
    if (this.#ownText === null) {
      const builtIn = findBuiltIn(this.#name.value) as BuiltIn;
      return { ...buildScenario(builtIn, numberIn(this.#nodes)) };
    }
    parsedOrThrown(this.#ownText);
    const own = JSON.parse(this.#ownText) as ScenarioJson;
    return this.#typed.has(this.#nodes) ? { ...own, nodes: numberIn(this.#nodes) } : own;
  }

  #withTyped(base: ScenarioJson): ScenarioJson {
    const [min, max] = this.#latency;
    const isTyped = (input: HTMLInputElement): boolean => this.#typed.has(input);
    const network = {
      ...(base["network"] as object | undefined),
      ...(isTyped(this.#loss) && { loss: Number((numberIn(this.#loss) / 100).toPrecision(12)) }),
      ...(this.#latency.some(isTyped) && { latencyMs: { min: numberIn(min), max: numberIn(max) } }),
    };
    const duration = isTyped(this.#duration) && { durationMs: numberIn(this.#duration) * 1000 };
    return { ...base, ...duration, network };
  }

  #show({ nodes, durationMs, network: { loss, latencyMs } }: Scenario): void {
    this.#nodes.value = String(nodes.length);
    this.#duration.value = String(durationMs / 1000);
    this.#loss.value = formatPercent(loss);
    const bounds = "min" in latencyMs ? [latencyMs.min, latencyMs.max] : [];
    for (const [i, input] of this.#latency.entries()) {
      input.disabled = bounds.length === 0;
      input.value = String(bounds[i] ?? "");
    }
  }

  #complain(error: string | null): void {
    this.#error.hidden = error === null;
    setText(this.#error, error ?? "");
  }

  #run(side: Side): void {
    const scenario = this.#refresh();
    if (scenario === null) return;
    const seed = this.#seed.value.trim() === "" ? "1" : this.#seed.value.trim();
    this.#app.open(this.#source(scenario, seed), side);
    this.handOver();
  }

  /** An unchanged built-in scenario is referenced by name; a changed one is included in full. */
  #source(scenario: ScenarioJson, seed: string): Source {
    if (this.#ownText !== null || [...this.#typed].some((input) => input !== this.#nodes))
      return { type: "run", scenario, seed, nodes: null };
    const builtIn = findBuiltIn(this.#name.value);
    const nodes = Number(this.#nodes.value);
    return {
      type: "run",
      scenario: this.#name.value,
      seed,
      nodes: nodes === builtIn?.nodes ? null : nodes,
    };
  }
}

/** @throws RangeError in the field's own name and unit, which are not the scenario's */
function numberIn(input: HTMLInputElement): number {
  const { min, max, step, validity, value } = input;
  if (value !== "" && validity.valid) return Number(value);
  const what = step === "any" ? "a number" : "a whole number";
  const range = max === "" ? `of at least ${min}` : `from ${min} to ${max}`;
  throw new RangeError(`“${input.getAttribute("aria-label")}” must be ${what} ${range}.`);
}

function parsedOrThrown(text: string): Scenario {
  const parsed = parseScenarioText(text, "scenario");
  if (!parsed.ok) throw new Error(parsed.error);
  return parsed.scenario;
}
