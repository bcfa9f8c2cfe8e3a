/** A backup of a simulated host: its database, with the saved state of its lineage (cluster identity) and its sequence ranges. */
import type { SavedLineage } from "../../core/lineage/lineage.ts";
import type { SavedRanges } from "../../core/sequence/ranges.ts";
import type { SimNode } from "../host/node.ts";
import type { Image } from "../world/rebuilds.ts";
import type { Fleet } from "./fleet.ts";
import type { Handshakes } from "./handshakes.ts";
import type { Numbers } from "./numbers.ts";

export interface Backup extends Image {
  readonly lineage: SavedLineage | undefined;
  readonly ranges: SavedRanges;
}

interface Machines {
  readonly handshakes: Handshakes;
  readonly numbers: Numbers;
}

export function backUp({ world }: Fleet, { handshakes, numbers }: Machines, host: SimNode): Backup {
  // Copying a SQLite store makes a checkpoint, and a store in memory must give the same run (SI15).
  host.store?.checkpoint();
  const lineage = handshakes.lineageOf(host).isInCluster ? handshakes.saved.get(host) : undefined;
  return { ...world.rebuilds.imageOf(host), isBackup: true, lineage, ranges: numbers.backUp(host) };
}

/** @param host has just started with an empty disk */
export function restore(
  { world }: Fleet,
  { handshakes, numbers }: Machines,
  host: SimNode,
  backup: Backup,
): void {
  world.rebuilds.rebuildFrom(host, backup);
  handshakes.saved.set(host, backup.lineage);
  numbers.restore(host, backup.ranges);
}
