/**
 * For reverse DNS lookups, finds the service of an instance that has an IP address of its own. The table has no index for that, so
 * the first query reads all such addresses. They are kept current from then on, until nobody has asked for a while.
 */
import { TimeSlice } from "../../base/process/time-slice.ts";
import { pageRows } from "../../engine/catalog/state/catalog-file.ts";
import type { CatalogChange, CatalogState } from "../../engine/catalog/state/catalog-state.ts";
import { addressData, hexOf } from "./packets.ts";
import { StillReading } from "./still-reading.ts";

const keptMs = 15 * 60_000;

export class InstanceAddresses {
  readonly #state: CatalogState;
  /** Service names, by IP address in hex, and then by the primary key of the instance that has the address. */
  readonly #services = new Map<string, Map<string, string>>();
  readonly #addressOf = new Map<string, string>();
  /** Null while the addresses are not followed. */
  #following: { readonly timer: NodeJS.Timeout; readonly unsubscribe: () => void } | null = null;
  #reading: Promise<void> | null = null;

  constructor(state: CatalogState) {
    this.#state = state;
  }

  /** @throws StillReading */
  serviceAt(hex: string): string | undefined {
    if (this.#following === null) this.#follow();
    this.#following?.timer.refresh();
    if (this.#reading !== null) throw new StillReading(this.#reading);
    return this.#services.get(hex)?.values().next().value;
  }

  discard(): void {
    clearTimeout(this.#following?.timer);
    this.#following?.unsubscribe();
    this.#following = this.#reading = null;
    this.#services.clear();
    this.#addressOf.clear();
  }

  #follow(): void {
    const pages = this.#pages();
    // A small catalog is read at once. The second page only shows whether there is one.
    const isWhole = pages.next().done === true || pages.next().done === true;
    this.#following = {
      timer: setTimeout(() => this.discard(), keptMs).unref(),
      unsubscribe: this.#state.onChange((change) => this.#changed(change), {
        wantsInstancesOn: () => true,
      }),
    };
    if (!isWhole) this.#reading = this.#readRest(pages);
  }

  async #readRest(pages: Iterator<void>): Promise<void> {
    const following = this.#following;
    const slice = new TimeSlice();
    try {
      do await slice.next();
      while (this.#following === following && pages.next().done !== true);
      if (this.#following === following) this.#reading = null;
    } catch {
      // The next query meets the error itself.
      this.discard();
    }
  }

  *#pages(): Generator<void> {
    const { reader } = this.#state.file;
    this.discard();
    for (const keys of reader.instancesOn(null, pageRows)) {
      reader.snapshot(() => {
        for (const [node, id] of keys) this.#set(node, id, reader.instance(node, id));
      });
      yield;
    }
  }

  #changed({ isWhole, read }: CatalogChange): void {
    if (isWhole) return this.discard();
    for (const { node, id, placed } of read) this.#set(node, id, placed?.instance ?? null);
  }

  #set(node: string, id: string, instance: { address: string; service: string } | null): void {
    const key = JSON.stringify([node, id]);
    const before = this.#addressOf.get(key) ?? "";
    const others = this.#services.get(before);
    if (others?.delete(key) === true && others.size === 0) this.#services.delete(before);
    this.#addressOf.delete(key);
    const address = instance && addressData(instance.address, 0);
    if (instance === null || address === null) return;
    const hex = hexOf(address);
    this.#services.set(hex, (this.#services.get(hex) ?? new Map()).set(key, instance.service));
    this.#addressOf.set(key, hex);
  }
}
