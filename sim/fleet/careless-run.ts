/** A run in which a careless operator works on the hosts, under writes, purges and a sequence. */
import type { Rng } from "../../core/base/rng.ts";
import type { Faults } from "../faults/faults.ts";
import type { Check } from "../host/check.ts";
import { pick } from "../kernel/rng.ts";
import type { SimWorld } from "../world/world.ts";
import { CarelessOperator } from "./careless-operator.ts";
import { Fleet, isReady, type Script } from "./fleet.ts";
import { Handshakes } from "./handshakes.ts";
import { KeptRows } from "./kept-rows.ts";
import { Numbers } from "./numbers.ts";

/** Starts the operator and the clients. The run must pass its events to `checks`, and go on until the fleet `isOver`. */
export function runCareless(
  world: SimWorld,
  faults: Faults,
  ratePerSec: number,
  rng: Rng,
): { readonly fleet: Fleet; readonly checks: readonly Check[] } {
  const fleet = new Fleet(world);
  const handshakes: Handshakes = new Handshakes(fleet, () => numbers);
  const numbers = new Numbers(fleet, handshakes, rng.fork("numbers"));
  const rows = new KeptRows(fleet, rng.fork("rows"));
  const operator = new CarelessOperator(
    fleet,
    faults,
    { rows, handshakes, numbers },
    rng.fork("operator"),
  );
  // Without a sequence, sides that were founded apart merge instead of refusing each other.
  const sequence = rng.below(4) > 0 ? numbers : null;
  // If clients stay away while the operator works, bootstrap nodes that found a second cluster remain empty.
  const hasWindows = rng.fork("window").below(3) === 0;
  world.hasClients = true;
  world.services = {
    takes: (node, packet) => !handshakes.passes(packet, node) || fleet.takes(node, packet),
  };
  function* clients(): Script {
    while (fleet.nowMs < world.scenario.durationMs) {
      const { running } = fleet;
      if (running.length > 0 && (!hasWindows || operator.isIdle))
        rows.write(pick(rng, running), sequence);
      yield (2000 / ratePerSec) * rng.unit();
    }
  }
  function* main(): Script {
    if (sequence !== null) fleet.run(sequence.script(false));
    fleet.run(clients());
    fleet.run(operator.remedies());
    yield* operator.actions();
    yield* demandOneCluster(fleet, operator, sequence);
    fleet.isOver = true;
  }
  fleet.run(main());
  return { fleet, checks: [rows, handshakes, numbers, operator] };
}

/** The remedies must be enough to bring all hosts back into service. */
function* demandOneCluster(
  fleet: Fleet,
  operator: CarelessOperator,
  numbers: Numbers | null,
): Script {
  const amiss = (): string | null => {
    const hosts = [...fleet.hosts];
    if (!operator.isIdle) return "hosts refuse each other";
    for (const host of hosts) {
      if (!isReady(host)) return `${host.name} is not ready (${host.waits?.lifeCycle.state.why})`;
      const unmet = hosts.find(({ address, nodeId }) => {
        const member = host.replica?.membership.memberOf(address);
        return member?.state !== "alive" || member.nodeId !== nodeId;
      });
      if (unmet !== undefined) return `${host.name} does not find ${unmet.name}`;
    }
    const [short] = hosts.filter((host) => numbers?.take(host) === null);
    return short === undefined ? null : `${short.name} gives no sequence number`;
  };
  if (!(yield* fleet.until(() => amiss() === null, fleet.world.scenario.expect.convergeWithinMs)))
    fleet.report(`${amiss()} after the operator has followed every remedy`);
}
