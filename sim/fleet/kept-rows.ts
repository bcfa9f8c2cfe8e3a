/**
 * Simulates clients that insert rows, and checks that whatever an operator does, a row that a surviving disk holds is not lost. No
 * client updates a row or inserts a key again, so no write has a rival to lose to.
 */
import type { Rng } from "../../core/base/rng.ts";
import type { Notice } from "../../core/node/event.ts";
import type { Op } from "../../core/node/store.ts";
import type { Check } from "../host/check.ts";
import type { SimNode } from "../host/node.ts";
import { pick } from "../kernel/rng.ts";
import { type DiskFate, regionalTable } from "../scenario/scenario.ts";
import { type Fleet, isReady } from "./fleet.ts";
import type { Numbers } from "./numbers.ts";

interface Row {
  readonly table: "kv" | "near";
  readonly key: string;
  readonly actor: SimNode;
  readonly text: string;
  /** Whether a disk that has been wiped held it. */
  wasOnLostDisk: boolean;
}

export class KeptRows implements Check {
  readonly #fleet: Fleet;
  readonly #rng: Rng;
  /** The rows that must be kept, by their unique values. */
  readonly #rows = new Map<string, Row>();
  /** The values on the disks of the hosts that are down. */
  readonly #disks = new Map<SimNode, ReadonlySet<string>>();
  /** The hosts that each has seen alive since it got its disk, unless they were forgotten. */
  readonly #met = new Map<SimNode, Set<SimNode>>();
  /** For each host that has taken no write since it got its disk: the values of the rows that it must hold before its first. */
  readonly #owed = new Map<SimNode, string[]>();
  readonly #complete = new Set<SimNode>();
  #lastValue = 0;

  constructor(fleet: Fleet, rng: Rng) {
    this.#fleet = fleet;
    this.#rng = rng;
  }

  /** @param numbers where keys come from; null if the schema has no sequence */
  write(node: SimNode, numbers: Numbers | null): void {
    const wish = pick(this.#rng, ["order", "order", "plain", "near", "near", "delete"] as const);
    const ops = (): Op[] => {
      if (!isReady(node)) return [];
      this.#checkArrival(node);
      if (wish === "delete") return this.#delete(node);
      const v = `${++this.#lastValue}`;
      const k = wish === "order" && numbers !== null ? numbers.take(node)?.toString() : `row ${v}`;
      if (k === undefined) return [];
      const table = wish === "near" && this.#hasRegions ? "near" : "kv";
      // An INSERT fails if the node has the key.
      if (Array.from(node.store?.rows(table) ?? []).some(([key]) => key === k)) return [];
      const text = `the row "${k}" of ${table} (${node.name}, ${Math.round(this.#fleet.nowMs)} ms)`;
      this.#rows.set(v, { table, key: k, actor: node, text, wasOnLostDisk: false });
      return [["upsert", table, { k, v }]];
    };
    node.submit({ type: "work", ops, done: () => {} });
  }

  /** Deletes bring about purges, and so rebuilds. */
  #delete(node: SimNode): Op[] {
    const [value = ""] = this.#valuesOn(node);
    const row = this.#rows.get(value);
    this.#rows.delete(value);
    return row === undefined ? [] : [["delete", row.table, { k: row.key }]];
  }

  /** Call when a host starts on an empty or copied disk. */
  arrives(node: SimNode): void {
    this.#owed.set(node, this.#obtainable(node, [...this.#rows.keys()]));
  }

  /** Selects the rows that a new host is sure to get, whichever complete host (one with a full copy of the data) it fetches from. */
  #obtainable(node: SimNode, values: readonly string[], lost?: SimNode): string[] {
    if (node.waits?.lifeCycle.foundedWithout != null) return [];
    const sources = [...this.#fleet.hosts]
      .filter((host) => host !== node && host !== lost && host.isComplete)
      .map((host) => ({ host, held: this.#valuesOn(host) }))
      .filter(({ host, held }) => host.up || held.size > 0);
    // Nobody can wait for a member of which it cannot have heard.
    const isKnown = (keeper: SimNode) =>
      sources.every(({ host }) => host === keeper || this.#met.get(host)?.has(keeper));
    return values.filter((value) => {
      const row = this.#rows.get(value);
      if (row === undefined || !belongsOn(row, node)) return false;
      const keepers = sources.filter(({ host }) => belongsOn(row, host));
      return (
        keepers.some(({ host }) => isKnown(host)) && keepers.every(({ held }) => held.has(value))
      );
    });
  }

  #sourcesChanged(lost?: SimNode): void {
    for (const [node, owed] of this.#owed) this.#owed.set(node, this.#obtainable(node, owed, lost));
  }

  /** A host that has become complete is one more source. A founder may have no rows at all. */
  sending(node: SimNode): void {
    if (node.isComplete === this.#complete.has(node)) return;
    if (this.#complete.delete(node)) return;
    this.#complete.add(node);
    this.#sourcesChanged();
  }

  /** Checks that a new host takes no writes before it has the rows that it could fetch (guarantee 7, first sentence). */
  #checkArrival(node: SimNode): void {
    this.sending(node);
    const owed = this.#owed.get(node);
    if (owed === undefined) return;
    this.#owed.delete(node);
    const held = this.#valuesOn(node);
    const [lacked] = owed.flatMap((value) =>
      held.has(value) ? [] : (this.#rows.get(value) ?? []),
    );
    if (lacked !== undefined)
      this.#fleet.report(`${node.name} takes writes without ${lacked.text}`);
  }

  /**
   * Checks that a host does not stop silently with the only copy of a row (guarantee 7, second sentence). Call when a host is
   * about to exit with 0.
   */
  stopsInSilence(node: SimNode): void {
    const others = [...this.#fleet.hosts].filter((host) => host !== node);
    for (const value of this.#valuesOn(node)) {
      const row = this.#rows.get(value);
      if (row === undefined || row.wasOnLostDisk) continue;
      const hasPeer = this.#met
        .get(node)
        ?.values()
        .some((host) => belongsOn(row, host));
      if (hasPeer === true && !others.some((host) => this.#valuesOn(host).has(value)))
        this.#fleet.report(`${node.name} stops in silence with the only copy of ${row.text}`);
    }
  }

  /** Nobody waits for this host any more, so new hosts may go on without its rows. */
  forgotten(node: SimNode): void {
    for (const met of this.#met.values()) met.delete(node);
    this.#sourcesChanged();
  }

  noticed(node: SimNode, notice: Notice): void {
    if (notice.type !== "member" || notice.state !== "alive") return;
    const peer = this.#fleet.running.find(({ address }) => address === notice.about);
    if (peer !== undefined && peer !== node)
      this.#met.set(node, (this.#met.get(node) ?? new Set()).add(peer));
  }

  dying(node: SimNode, fate: DiskFate | "left", isRebuild = false): void {
    const values = this.#valuesOn(node);
    this.sending(node);
    this.#disks.set(node, fate === "lost" ? new Set() : values);
    if (fate !== "lost" || isRebuild) return;
    this.#met.delete(node);
    // It may have been the source that a new host waits for.
    if (this.#complete.delete(node)) this.#sourcesChanged(node);
    const disks = [...this.#fleet.hosts].flatMap((host) =>
      host === node ? [] : this.#valuesOn(host),
    );
    for (const [value, row] of this.#rows) {
      if (!values.has(value)) continue;
      row.wasOnLostDisk = true;
      if (!disks.some((held) => held.has(value))) this.#rows.delete(value);
    }
  }

  atEnd(): void {
    for (const host of this.#fleet.running) {
      const held = this.#valuesOn(host);
      for (const [value, row] of this.#rows)
        if (belongsOn(row, host) && !held.has(value))
          this.#fleet.report(`${row.text} is lost: ${host.name} lacks it`);
    }
  }

  get #hasRegions(): boolean {
    return this.#fleet.world.scenario.schema.includes(regionalTable);
  }

  #valuesOn(node: SimNode): ReadonlySet<string> {
    const { store } = node;
    if (store === null) return this.#disks.get(node) ?? new Set();
    const tables = this.#hasRegions ? ["kv", "near"] : ["kv"];
    return new Set(
      tables.flatMap((table) => Array.from(store.rows(table), ([, v]) => v as string)),
    );
  }
}

function belongsOn({ table, actor }: Row, host: SimNode): boolean {
  return table === "kv" || actor.region === host.region;
}
