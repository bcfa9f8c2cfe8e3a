/** A run that once failed, and how to tell that its schedule still leads to the same situation. */
import { mutants } from "../../search/mutants/list.ts";
import type { Mutation } from "../../search/mutants/mutant.ts";

export interface Regression {
  readonly title: string;
  /** Undoes the mend, within one function. The schedule's file has its name. */
  readonly mutant: Mutation;
  /**
   * How the run fails with the mutant. `another trace` demands only that the mend has decided something, and so suits
   * only a mutant that has no effect outside the situation.
   */
  readonly symptom: RegExp | "another trace";
  /** Limits for harm that the simulator's checks do not report. */
  readonly atMost?: { readonly rebuilds?: number; readonly convergedAfterMs?: number };
}

/** A mutant of `npm run sim:mutants`. */
export function listed(name: string): Mutation {
  const mutant = mutants.find((one) => one.name === name);
  if (mutant === undefined) throw new Error(`no mutant is called ${name}`);
  return mutant;
}
