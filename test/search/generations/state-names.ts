/** Gives equal states the same short name, so that a search visits each once. */
import type { Cluster, Database } from "./cluster.ts";
import type { Store } from "./store.ts";
import type { Log } from "./twin.ts";

export class StateNames {
  readonly #byText = new Map<string, number>();
  /** Successive states share most of their parts, which must not change once they have been named. */
  readonly #byPart = new WeakMap<object, number>();

  of({ nodes, written, twin, listed }: Cluster): string {
    const databases = nodes.flatMap((node) => [node, node.snapshot]);
    const numbers = databases.map((database) => this.#ofDatabase(database));
    return [...numbers, this.#ofLog(written), this.#ofLog(twin), ...[...listed].sort()].join();
  }

  #ofDatabase(database: Database | null): string {
    if (database === null) return "";
    return `${this.#ofStore(database.shared)} ${this.#ofStore(database.regional)}`;
  }

  #ofStore(store: Store): number {
    return this.#number(store, () => {
      const { actor, era, isOld, lacksSchema, proposal } = store;
      const parts = [...store.held.values(), ...store.slots.values()];
      const numbers = parts.map((part) => this.#number(part, () => JSON.stringify(part)));
      const sets = [
        store.stable,
        store.quarantine,
        store.censuses.keys(),
        store.restsOn,
        store.baseline,
      ];
      const lists = [numbers.sort((a, b) => a - b), ...sets.map((set) => [...set].sort())];
      return [actor, era, isOld, lacksSchema, proposal, ...lists].join("|");
    });
  }

  #ofLog(log: Log): number {
    return this.#number(log, () => JSON.stringify([...log].sort(([a], [b]) => (a < b ? -1 : 1))));
  }

  #number(part: object, textOf: () => string): number {
    const known = this.#byPart.get(part);
    if (known !== undefined) return known;
    const text = textOf();
    const number = this.#byText.get(text) ?? this.#byText.size;
    this.#byText.set(text, number);
    this.#byPart.set(part, number);
    return number;
  }
}
