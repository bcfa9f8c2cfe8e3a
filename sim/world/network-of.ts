/** Builds the network that a scenario describes. */
import type { Rng } from "../../core/base/rng.ts";
import { createLatencyModel, withMatrix } from "../network/latency.ts";
import { Network } from "../network/network.ts";
import { regionIndex } from "../network/regions.ts";
import type { SimWorld } from "./world.ts";

export function networkOf(world: SimWorld, rng: Rng): Network {
  const { network } = world.scenario;
  const regionOf = (n: number): string => world.nodes[n]?.region ?? "";
  const base = createLatencyModel(network.latencyMs, (n) => regionIndex(regionOf(n)));
  const latency = network.latencyMatrix ? withMatrix(base, network.latencyMatrix, regionOf) : base;
  return new Network(
    world.kernel,
    {
      loss: network.loss,
      duplicate: network.duplicate,
      corrupt: network.corrupt,
      bytesPerSec: network.bandwidthBytesPerSec ?? 0,
      quic: network.connections === "quic",
    },
    latency,
    rng,
    world,
  );
}
