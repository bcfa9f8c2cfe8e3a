/** The recipe of docs/develop/only-once.md under faults. Seats go on sale one after the other. */
import { defineModule } from "../../../sim/module/api.ts";

export const seats = 24;
const seatEveryMs = 500;
export const take = "UPDATE seat SET buyer = ? WHERE id = ? AND buyer IS NULL";
const look = "SELECT buyer FROM seat WHERE id = ?";

export default defineModule({
  schema: ["CREATE TABLE seat (id INTEGER PRIMARY KEY, buyer TEXT)"],
  setup: [
    `INSERT INTO seat (id) VALUES ${Array.from({ length: seats }, (_, id) => `(${id})`).join()}`,
  ],
  params: { wait: "decided" as "decided" | "all" | number },
  state: () => ({ sold: new Map<number, string>(), twice: "", outbid: false, deaf: -1 }),
  clients: {
    buyer: {
      count: 4,
      *run(client) {
        const { rng, state, params } = client;
        for (let turn = 0; ; turn++) {
          // All try at about the moment when a seat goes on sale; some want an earlier one.
          yield* client.sleep(seatEveryMs - (client.nowMs % seatEveryMs) + rng.below(100));
          const latest = Math.floor(client.nowMs / seatEveryMs);
          const seat = Math.max(0, latest - (rng.chance(0.6) ? 0 : rng.below(12)));
          const ready = client.nodes.filter((node) => node.ready);
          if (ready.length === 0) continue;
          const [node, name] = [rng.pick(ready), `${client.name}#${turn}`];
          const options = { mustChange: true, wait: params.wait, waitTimeoutMs: 1500 };
          const sale = yield* client.execute(node, take, [name, seat], options);
          if (sale.status !== 200) continue;
          const row = yield* client.query(node, look, [seat]);
          if (!row.ok) continue;
          if (row.rows[0]?.["buyer"] !== name) state.outbid = true;
          else if (state.sold.has(seat))
            state.twice = `seat ${seat}: ${state.sold.get(seat)} and ${name}`;
          else state.sold.set(seat, name);
        }
      },
    },
  },
  faults: {
    /** The nemesis never brings back a node that has left, and seldom restarts one inside a partition. */
    *restarts(sim) {
      const { rng } = sim;
      for (;;) {
        yield* sim.sleep(rng.between(300, 3000));
        if (sim.live.length < 2) continue;
        const { n: node } = rng.pick(sim.live);
        const stop = sim.fault(
          rng.chance(0.6) ? { kind: "leave", node } : { kind: "crash", node, disk: "kept" },
        );
        if (!stop.begun) continue;
        yield* sim.sleep(rng.between(100, 2000));
        const others = sim.nodes.map(({ n }) => n).filter((n) => n !== node);
        const cut = rng.chance(0.5)
          ? sim.fault({ kind: "partition", groups: [[node], others] })
          : null;
        sim.fault({ kind: "restart", node });
        yield* sim.sleep(cut === null ? 0 : rng.between(3000, 7000));
        cut?.lift();
      }
    },
    /** One node hears nothing of membership for a while, and so misses who joins or returns. */
    *deafness(sim) {
      for (;;) {
        yield* sim.sleep(sim.rng.between(500, 6000));
        sim.state.deaf = sim.rng.below(sim.nodes.length);
        yield* sim.sleep(sim.rng.between(1000, 4000));
        sim.state.deaf = -1;
      }
    },
  },
  filters: {
    deafness: ({ to, plane }, { state }) =>
      to === state.deaf && plane === "swim" ? "drop" : undefined,
  },
  always: { "sold-once": ({ state }) => state.twice === "" || state.twice },
  sometimes: {
    outbid: ({ state }) => state.outbid,
    undecided: ({ history }) => history.at(-1)?.answer?.status === 202,
  },
  metrics: { sold: ({ state }) => state.sold.size },
});
