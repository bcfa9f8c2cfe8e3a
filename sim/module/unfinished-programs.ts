/** Finds the simulated programs that were meant to end but did not finish, so that their remaining assertions never ran. */
import { exitText } from "./event-text.ts";
import { isOneOff, optionsOf, type Program, type ProgramExit } from "./programs.ts";

export interface OneOff {
  readonly name: string;
  /** Whether it has exited with 0 on some host. */
  readonly hasFinished: boolean;
  /** Describes the first host on which it has not; null if there is none. */
  readonly problem: string | null;
}

/** @param nodes the number of hosts at the start */
export function oneOffsOf(
  programs: Readonly<Record<string, Program>> = {},
  exits: readonly ProgramExit[],
  nodes: number,
): OneOff[] {
  return Object.entries(programs).flatMap(([name, program]) => {
    const options = optionsOf(program);
    if (!isOneOff(options)) return [];
    const { hosts = Array.from({ length: nodes }, (_, n) => n) } = options;
    const own = exits.filter((exit) => exit.program === name);
    const finished = own.filter(({ code }) => code === 0).map(({ node }) => node);
    const host = hosts.find((n) => !finished.includes(n));
    const exit = own.findLast(({ node }) => node === host);
    const why = exit ? exitText(exit) : "is cut off at the end of the run, or never starts";
    const problem = host === undefined ? null : `programs.${name} did not finish: it ${why}`;
    return { name, hasFinished: finished.length > 0, problem };
  });
}
