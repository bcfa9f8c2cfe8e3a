/** `npm run bench check`: the linearizability checker beside Porcupine, on the same generated histories. */
import { formatTable } from "../../runtime/cli/common/table.ts";
import { checkLinearizable } from "../../sim/history/linearizable.ts";
import { randomHistory, type Shape } from "./histories.ts";
import { porcupine, whyNoPorcupine } from "./porcupine/run.ts";

const limitSeconds = 2;

const shapes: readonly Shape[] = [
  { model: "register", calls: 20_000, clients: 5, values: 5 },
  { model: "register", calls: 2000, clients: 15, values: 5 },
  { model: "register", calls: 2000, clients: 5, values: 5, unknown: 0.1, casFails: true },
  { model: "register", calls: 2000, clients: 5, unknown: 0.1 },
  { model: "kv", calls: 50_000, clients: 10, keys: 100 },
  { model: "kv", calls: 10_000, clients: 30, keys: 10 },
  { model: "set", calls: 2000, clients: 5 },
  { model: "queue", calls: 2000, clients: 3 },
  { model: "lock", calls: 20_000, clients: 5 },
];

export function run(): Promise<void> {
  const why = whyNoPorcupine();
  if (why !== null) throw new Error(why);
  const rows = shapes.flatMap((shape) =>
    [0, 30].map((rollbacks) => {
      const { model, calls, clients, keys = 1, unknown = 0 } = shape;
      const history = randomHistory(1, { ...shape, rollbacks });
      const timed = (explain: boolean) => {
        const began = performance.now();
        return { ...checkLinearizable(model, history, { explain }), ms: performance.now() - began };
      };
      // The first run also warms up the compiler.
      const [explained, own] = [timed(true), timed(false)];
      const [{ verdict, ms } = own] = porcupine([history], limitSeconds);
      const ratio = `${verdict === "unknown" ? "<" : ""}${(own.ms / ms).toFixed(2)}`;
      const explanation =
        "calls" in explained ? [explained.ms.toFixed(0), explained.calls.length] : [];
      return [
        model,
        calls,
        clients,
        keys,
        unknown,
        own.verdict,
        own.ms.toFixed(0),
        verdict,
        ms.toFixed(0),
        ratio,
        ...explanation,
      ].map(String);
    }),
  );
  const head =
    "model,calls,clients,keys,unknown,Patina,ms,Porcupine,ms,ratio,explained ms,calls named".split(
      ",",
    );
  process.stdout.write(
    `${formatTable(
      [head, ...rows],
      head.map(() => "right"),
    ).join("\n")}\n`,
  );
  return Promise.resolve();
}
