import { expect, test } from "vitest";
import { buildScenario, type BuiltIn, findBuiltIn } from "../../sim/built-in/built-in.ts";
import { runScenario } from "../../sim/run/run.ts";

test.each([
  ["SQ08: newcomers that became witnesses stay so when they are rebuilt", "336", 3],
  [
    "SQ12: a restored host does not claim the numbers of a seed that joined after its backup",
    "mutant-364",
    3,
  ],
  ["SQ03: a minority does not claim after most of the majority is forgotten", "sweep/781", 5],
  [
    "RD06: new hosts go on when the former address of the only host with data is forgotten",
    "sweep/8594",
    4,
  ],
  ["RD06: restored and empty hosts that are cut off do not purge", "sweep/4941", 3],
  ["SW39: a host that is rebuilt and moves is not left listed as down", "292", 4],
  ["CT16: a delete holds after both sides have purged", "mutant-7", 3],
  ["CT20: an inferred delete does not end a reinserted row in silence", "mutant-373", 3],
  ["CT17: a transaction that a lost host has sent in part does not stop purging", "mutant-8", 3],
  ["CT18: a backup taken during a round does not delete a newer row", "sweep/9760", 4],
  [
    "SW20: a node whose seeds are all gone joins through the peers that gave it the data",
    "sweep/768",
    4,
  ],
  ["CT12: a delete needs no tombstone if its insert has a receipt", "sweep/1029", 3],
])("%s (seed %s)", (_title, seed, nodes) => {
  const scenario = buildScenario(findBuiltIn("replaced-nodes") as BuiltIn, nodes);
  expect(runScenario(scenario, { seed })).toMatchObject({ ok: true, violations: [] });
});
