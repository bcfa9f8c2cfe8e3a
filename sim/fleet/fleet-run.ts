/** A run in which every host is replaced several times over, under writes, deletes, purges, locks and sequences. */
import type { Rng } from "../../core/base/rng.ts";
import { newLineage } from "../../core/lineage/lineage.ts";
import type { Faults } from "../faults/faults.ts";
import type { Check } from "../host/check.ts";
import type { SimNode } from "../host/node.ts";
import type { SimWorld } from "../world/world.ts";
import { Fleet, isReady, type Script } from "./fleet.ts";
import { Handshakes } from "./handshakes.ts";
import { Locks } from "./locks.ts";
import { Numbers } from "./numbers.ts";
import { type FleetParts, Operator } from "./operator.ts";
import { WriteHistory } from "./write-history.ts";
import { Writers } from "./writers.ts";
import { Names } from "./names.ts";

/** Starts the operator and the clients. The run must pass its events to `checks`, and go on until the fleet `isOver`. */
export function runFleet(
  world: SimWorld,
  faults: Faults,
  ratePerSec: number,
  rng: Rng,
): { readonly fleet: Fleet; readonly checks: readonly Check[] } {
  const fleet = new Fleet(world);
  const history = new WriteHistory(fleet);
  const writers = new Writers(fleet, history, rng.fork("writers"));
  const locks = new Locks(fleet, rng.fork("locks"));
  const handshakes: Handshakes = new Handshakes(fleet, () => numbers);
  const numbers = new Numbers(fleet, handshakes, rng.fork("numbers"));
  const parts = { history, writers, locks, numbers, handshakes };
  const operator = new Operator(fleet, faults, parts, rng.fork("operator"));
  world.hasClients = true;
  world.services = {
    takes: (node, packet) => !handshakes.passes(packet, node) || fleet.takes(node, packet),
  };
  function* main(): Script {
    for (const node of world.nodes) fleet.hosts.add(node);
    // After a warm start the first hosts are one cluster, although they have exchanged nothing.
    const origins = [(world.nodes[0] as SimNode).nodeId];
    for (const node of world.scenario.start === "warm" ? world.nodes : [])
      handshakes.saved.set(node, { ...newLineage, stage: "member", marks: origins, origins });
    faults.bootstrap = fleet.hosts;
    for (const node of world.nodes) node.bootstrapNodes = faults.seedsOf(node);
    const clients = [writers.script(ratePerSec), numbers.script(), locks.client()];
    for (const script of [
      ...clients,
      locks.ticks(),
      locks.operator(),
      operator.accidents(),
      operator.tidying(),
    ])
      fleet.run(script);
    yield* operator.replacements();
    yield* demandProgress(fleet, parts);
    fleet.isOver = true;
  }
  fleet.run(main());
  return { fleet, checks: [...Object.values(parts), new Names(fleet)] };
}

/** When the faults are over, nothing may go on waiting for a host that is gone. */
function* demandProgress(fleet: Fleet, { locks, numbers }: FleetParts): Script {
  const { expect, collect } = fleet.world.scenario;
  const [hosts, { token }, { era }] = [[...fleet.hosts], locks, fleet.world.history];
  numbers.served.clear();
  const demands: Record<string, (host: SimNode) => boolean> = {
    "is not ready": isReady,
    "does not purge deleted rows": ({ replica }) => collect == null || (replica?.era ?? 0) > era,
    "lists a running host as down": ({ replica }) =>
      !replica?.membership
        .members()
        .some(({ name, state }) => state === "down" && hosts.some((one) => one.name === name)),
    "gives no sequence number": (host) => numbers.served.has(host),
    "grants no lock": () => locks.token !== token && locks.token > 0,
  };
  for (let ms = 0; ; ms += 1000) {
    const [unmet] = Object.entries(demands).flatMap(([what, isMet]) =>
      hosts.flatMap((host) => (!host.live || isMet(host) ? [] : `${host.name} ${what}`)),
    );
    if (unmet === undefined) return;
    if (ms >= expect.convergeWithinMs) return fleet.report(`${unmet} after the faults have ended`);
    if (collect != null) for (const host of fleet.running) host.signal({ type: "collect" });
    yield 1000;
  }
}
