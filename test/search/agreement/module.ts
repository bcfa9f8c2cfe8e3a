/** Agreement as a protocol of one's own: `patina sim --use test/search/agreement/module.ts --runs 100`. */
import { checkLinearizable, defineModule, type Sim } from "../../../packaging/exports/sim.ts";
import { chaser, holder, reader, watcher, writer } from "./clients.ts";
import { checkHolds, checkIndexes, historiesOf } from "./history.ts";
import { Host, params } from "./host.ts";
import { model } from "../../../runtime/lab/whole/workloads/agreed-keys/model.ts";
import { operator } from "./operator.ts";
import { author, checkBook, checkEphemeral } from "./recoveries.ts";
import { situations, Witness } from "./witness.ts";

/** Small enough that a history is called undecided before the simulator's watchdog ends the whole search. */
const budget = 3_000_000;

export default defineModule({
  params,
  state: () => new Witness(),
  protocol: (node) => new Host(node),
  clients: {
    operator: { count: 1, finish: true, run: operator },
    writer: { count: 3, run: writer },
    holder: { count: 3, run: holder },
    reader,
    watcher,
    chaser,
    author,
  },
  always: { invariants: ({ state }) => state.broken ?? true },
  finally: {
    "one-holder": ({ state }) => checkHolds(state.holds),
    linearizable({ history, state }) {
      // Without a group no call has succeeded, which the run reports as untested.
      for (const part of state.group === undefined ? [] : historiesOf(history, state)) {
        const found = checkLinearizable(model, part, { budget });
        if (found.verdict !== "ok") return { text: found.text, kind: found.verdict };
      }
      return true;
    },
    recovered: ({ history, state }) => checkBook(history, state),
    ephemeral: ({ history }) => checkEphemeral(history),
    indexes: ({ history }) => checkIndexes(history),
    progress: ({ state }) => state.stuck ?? true,
  },
  sometimes: Object.fromEntries(
    situations.map((name) => [name, ({ state }: Sim<unknown, Witness>) => state.seen.has(name)]),
  ),
  metrics: {
    holds: ({ state }) => state.holds.length,
    viable: ({ state }) => Number(state.isViable),
  },
});
