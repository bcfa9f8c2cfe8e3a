/**
 * Checks the final rows against the clients' history: an acknowledged write must be on all hosts, unless a concurrent or later
 * write has replaced it, or its only copy was lost ("excused"). It knows nothing of timestamps, causal lengths or purges; only
 * what clients have read, and which hosts have the version that a write was answered with.
 */
import type { Store, VersionRange } from "../../core/node/store.ts";
import { VersionSet } from "../../core/sync/version-set.ts";
import type { Check } from "../host/check.ts";
import type { SimNode } from "../host/node.ts";
import type { DiskFate } from "../scenario/scenario.ts";
import type { Fleet } from "./fleet.ts";

/** A row that only nodes of other clusters write. */
export const strangersKey = "stranger";

export interface Request {
  /** Also the value that it writes. */
  readonly id: number;
  readonly key: string;
  /** An update sets the first column only. */
  readonly kind: "upsert" | "update" | "delete";
  /** The row's values just before, in the same transaction. */
  readonly read: readonly number[];
}

interface Write extends Request {
  readonly text: string;
  /** The writes of the same row that happened before it. */
  readonly past: ReadonlySet<Write>;
  readonly version: VersionRange;
  isExcused: boolean;
}

export class WriteHistory implements Check {
  readonly #fleet: Fleet;
  readonly #writes: Write[] = [];
  /** What each host held when it last went down. */
  readonly #disks = new Map<SimNode, VersionSet>();
  /** The writes that all hosts had before this one was added. No write of its own is concurrent with them. */
  readonly #settled = new Map<SimNode, Set<Write>>();

  /** What each host held when it got SIGTERM. It acknowledges no copy that arrives later (WT02). */
  readonly #owed = new Map<SimNode, VersionSet>();

  constructor(fleet: Fleet) {
    this.#fleet = fleet;
  }

  acknowledged(node: SimNode, request: Request, version: VersionRange): void {
    const { id, key, kind, read } = request;
    const [held, settled] = [this.#heldBy(node), this.#settled.get(node)];
    const seen = this.#writes.filter(
      (one) =>
        one.key === key &&
        (read.includes(one.id) || (!one.isExcused && (has(held, one) || settled?.has(one)))),
    );
    // A delete leaves an insert that has not reached its host, even if a later update by another actor has.
    const passesOn = (one: Write) => kind !== "delete" || one.kind === "delete";
    const past = new Set(seen.flatMap((one) => (passesOn(one) ? [one, ...one.past] : one)));
    const text = `${kind} ${id} at ${node.name} (${Math.round(this.#fleet.nowMs)} ms)`;
    this.#writes.push({ ...request, text, past, version, isExcused: false });
  }

  /** Call before the host is among the fleet's. */
  added(node: SimNode): void {
    // After a reseed, the first host is the cluster.
    if (this.#fleet.hosts.size === 0) return;
    const disks = [...this.#fleet.hosts].map((host) => {
      const [held, settled] = [this.#heldBy(host), this.#settled.get(host)];
      return (one: Write) => has(held, one) || settled?.has(one);
    });
    this.#settled.set(node, new Set(this.#writes.filter((one) => disks.every((on) => on(one)))));
  }

  stopping(node: SimNode): void {
    this.#owed.set(node, this.#heldBy(node));
  }

  /** Excuses the writes of which this host had the only copy. */
  lost(node: SimNode, before = this.#heldBy(node)): void {
    // A host that is stopping no longer answers for what it has handed over to this one.
    const hasHandedOver = (host: SimNode) =>
      this.#owed.has(host) &&
      host.replica?.peerHoldings.reports.get(node.address)?.isLeaving === false;
    const disks = [...this.#fleet.hosts]
      .filter((host) => !hasHandedOver(host))
      .map((host) => this.#owed.get(host) ?? this.#heldBy(host));
    for (const one of this.#writes)
      one.isExcused ||= has(before, one) && !disks.some((held) => has(held, one));
  }

  dying(node: SimNode, _fate: DiskFate | "left", isRebuild = false): void {
    if (isRebuild) this.#disks.delete(node);
    else this.#disks.set(node, this.#heldBy(node));
  }

  booted(node: SimNode): void {
    this.#owed.delete(node);
    if (this.#disks.has(node)) this.lost(node, this.#disks.get(node));
  }

  atEnd(): void {
    for (const { store, name } of this.#fleet.running) {
      const rows = rowsOf(store as Store);
      if (rows.has(strangersKey)) this.#fleet.report(`${name} has a row of another cluster`);
      for (const [key, writes] of Map.groupBy(this.#writes, (one) => one.key)) {
        const row = rows.get(key);
        const lost = writes.findLast((one) => !one.isExcused && !explains(writes, one, row));
        if (lost === undefined) continue;
        const all = writes.map(({ text }) => text).join(", ");
        this.#fleet.report(
          `${lost.text} is lost: ${name} has ${row?.join(", ") ?? "no row"} for ${key}, after ${all}`,
        );
      }
    }
  }

  #heldBy(node: SimNode): VersionSet {
    return node.store === null
      ? (this.#disks.get(node) ?? new VersionSet())
      : VersionSet.heldIn(node.store.holdings());
  }
}

/** Whether the row shows this write, or others that did not happen before it. */
function explains(writes: readonly Write[], write: Write, row?: readonly number[]): boolean {
  const rivals = writes.filter((one) => !write.past.has(one));
  if (row === undefined) return rivals.some(({ kind }) => kind === "delete");
  // A delete beats a concurrent update.
  const mayOutlive = (one: Write) => one.read.length === 0;
  if (write.kind === "delete" && !rivals.some(mayOutlive)) return false;
  const values = write.kind === "update" ? row.slice(0, 1) : row;
  if (values.every((value) => rivals.some(({ id }) => id === value))) return true;
  // An update goes with the generation that a delete ends, and the row remains through an insert that the delete has not seen.
  return rivals.some((one) => mayTakeAlong(one, write) && explains(writes, one, row));
}

function mayTakeAlong(rival: Write, write: Write): boolean {
  const isUpdate = write.kind !== "delete" && write.read.length > 0;
  return isUpdate && rival.kind === "delete" && [...rival.past].some((one) => write.past.has(one));
}

function rowsOf(store: Store): Map<unknown, number[]> {
  return new Map(Array.from(store.rows("kv"), ([key, ...values]) => [key, values.map(Number)]));
}

function has(held: VersionSet, { version }: Write): boolean {
  return held.hasAll(version);
}
