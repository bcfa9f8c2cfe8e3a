import { describe, expect, test } from "vitest";
import { checkLinearizable } from "../../../sim/history/linearizable.ts";
import { type ModelName, models } from "../../../sim/history/models.ts";
import { randomHistory } from "../../../bench/check/histories.ts";
import { skipFor } from "../../support/needs.ts";
import { porcupine, whyNoPorcupine } from "../../../bench/check/porcupine/run.ts";

const depth = Number(process.env["PATINA_TEST_DEPTH"] ?? 1);

describe("beside Porcupine", skipFor(whyNoPorcupine()), () => {
  test.each(Object.keys(models) as ModelName[])("the verdicts on a %s are equal", (model) => {
    const histories = Array.from({ length: 300 * depth }, (_, seed) =>
      randomHistory(seed, {
        model,
        // Porcupine tries every order of a queue's elements, and of appends.
        calls: { queue: 24, kv: 50, set: 100, register: 120, lock: 120 }[model],
        clients: 2 + (seed % 3),
        keys: 2,
        unknown: (seed % 5) * 0.03,
        rollbacks: seed % 4,
        casFails: seed % 11 < 5,
        ...(seed % 7 < 3 ? { values: 3 } : {}),
      }),
    );
    const verdicts = histories.map(
      (history) => checkLinearizable(model, history, { explain: false }).verdict,
    );
    expect(verdicts).toEqual(porcupine(histories).map(({ verdict }) => verdict));
    for (const kind of ["ok", "violation"])
      expect(verdicts.filter((verdict) => verdict === kind).length).toBeGreaterThan(40);
  });
});
