/** Judges what a reader saw by what the writers sent: the rows of each run must be as they were after one of its steps. */
import type { Row, Step, View } from "./script.ts";

export interface Violation {
  readonly rule: "OR01" | "OR02" | "OR03" | "WT01";
  /** The run whose rows were wrong; null for a migration. */
  readonly run: string | null;
  readonly text: string;
}

interface History {
  steps: number;
  /** For each state, the last step after which the view showed it. */
  readonly states: Record<View, Map<string, number>>;
}

export class Judge {
  readonly #runs = new Map<string, History>();

  /** Call it before the step is sent, since a reader may be faster than the answer. Steps count from 1. */
  sent(run: string, { rows }: Step): void {
    const history = this.#runs.getOrInsertComputed(run, () => ({
      steps: 0,
      states: { all: new Map(), instances: new Map() },
    }));
    history.steps++;
    history.states.all.set(stateText(rows.all), history.steps);
    history.states.instances.set(stateText(rows.instances), history.steps);
  }

  /** One violation for each run whose rows are in a state that never existed. */
  violations(rows: readonly Row[], view: View = "all"): Violation[] {
    const found: Violation[] = [];
    for (const [run, own] of Map.groupBy(rows, ([run]) => run)) {
      const state = stateText(own);
      if (this.#runs.get(run)?.states[view].has(state)) continue;
      const lacksInsert = own.some(([, , round]) => round === 0);
      found.push({
        rule: lacksInsert ? "OR02" : "OR01",
        run,
        text: `run ${run} never had ${state}`,
      });
    }
    return found;
  }

  /** Whether the rows of the view `all` show the run as it was after this step or a later one. */
  covers(rows: readonly Row[], run: string, step: number): boolean {
    const state = stateText(rows.filter(([owner]) => owner === run));
    return (this.#runs.get(run)?.states.all.get(state) ?? 0) >= step;
  }
}

function stateText(rows: readonly Row[]): string {
  return rows
    .map(([, name, ...values]) => `${name} (${values.join(" ")})`)
    .sort()
    .join(", ");
}
