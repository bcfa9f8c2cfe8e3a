/** One run of agreement under the faults that a seed draws. */
import { createRun, defineScenario, type Scenario } from "../../../packaging/exports/sim.ts";
import { createRng, pick } from "../../../sim/kernel/rng.ts";
import { historiesOf } from "./history.ts";
import { params } from "./host.ts";
import agreement from "./module.ts";
import { Witness } from "./witness.ts";

export function agreementScenario(seed: string): Scenario {
  const rng = createRng(seed).fork("agreement");
  const replacesHosts = rng.fork("hosts").below(4) === 0;
  const [fromMs, toMs] = [pick(rng, [0, 400, 400, 400, 400]), replacesHosts ? 16_000 : 9000];
  // Disks are lost by the operator, who must know when to recover.
  const disks = ["torn", "kept"] as const;
  const swarm = { kind: "swarm", atMs: fromMs, toMs, disks } as const;
  const kinds = ["partition", "link", "crash", "pause", "block", "slow"] as const;
  const random = {
    kind: "random",
    fromMs,
    toMs,
    everyMs: pick(rng, [300, 800, 2500]),
    kinds,
    disks,
  } as const;
  const costs = { startUs: 20_000, handshakeUs: 2000 };
  return defineScenario({
    name: "agreement",
    nodes: pick(rng, [3, 4, 4, 5, 6]),
    durationMs: replacesHosts ? 25_000 : 10_000,
    network: {
      latencyMs: pick(rng, [
        { min: 0.2, max: 1 },
        { min: 1, max: 5 },
        { min: 1, max: 30 },
        { median: 4, p99: 100 },
      ]),
      loss: pick(rng, [0, 0, 0.02, 0.1]),
      duplicate: pick(rng, [0, 0, 0.1]),
    },
    clocks: { timerDriftPpmMax: pick(rng, [0, 100_000, 100_000]) },
    ...(rng.below(5) === 0 && { cpu: { cores: 1, nodesPerMachine: pick(rng, [1, 3]), costs } }),
    faults: pick(rng, [[swarm], [swarm], [swarm], [random], [random], [swarm, random]]),
    params: {
      syncMs: pick(rng, [0.5, 3, 15]),
      batchBytes: pick(rng, [600, 1500, params.batchBytes]),
      recentBytes: pick(rng, [1000, 5000, params.recentBytes]),
      operatorMs: pick(rng, [0, 200, 1000]),
      holdsByRead: rng.below(3) === 0,
      lateTicksUntilMs: pick(rng, [0, 0, 0, toMs]),
      chasesUntilMs: pick(rng, [0, 0, 0, 4000]),
      losesDisks: rng.below(2) === 0,
      ...(replacesHosts && { replacesHosts, operatorMs: 600, holdsByRead: false }),
    },
    expect: { convergeWithinMs: 15_000 },
  });
}

export function runAgreement(seed: string) {
  const witness = new Witness();
  // The witness has all situations at the end, which is cheaper than to ask for each after every event.
  const use = { ...agreement, state: () => witness, sometimes: {} };
  const run = createRun(agreementScenario(seed), { seed, use });
  run.step(Infinity);
  const result = run.result();
  run.close();
  return { result, witness, histories: historiesOf(run.history, witness) };
}
