/** Stores in memory that do one thing wrong, for checks and shrinking to find. */
import type { Chunk } from "../../../core/node/store.ts";
import { memoryStores } from "../../../sim/store/memory-disk.ts";
import type {
  ClientStore,
  Disk,
  SimStore,
  StoreFactory,
} from "../../../sim/store/store-factory.ts";

/** What `break_` makes of a store's methods; the others stay. */
export function faultyStores(break_: (store: SimStore) => Partial<ClientStore>): StoreFactory {
  const stores = memoryStores();
  const whole = new WeakMap<Disk, Disk>();
  const faulty = (disk: Disk): Disk => {
    const made: Disk = {
      open: (options) => {
        const opened = disk.open(options);
        return { ...opened, store: overlay(opened.store, break_(opened.store)) };
      },
      adopt: (image) => disk.adopt(whole.get(image) ?? image),
      saveEpoch: (epoch) => disk.saveEpoch(epoch),
      crash: (fate) => disk.crash(fate),
    };
    whole.set(made, disk);
    return made;
  };
  return {
    name: "memory",
    copy: (n, of, wallMs) => faulty(stores.copy(n, whole.get(of) ?? of, wallMs)),
    disk: (n) => faulty(stores.disk(n)),
  };
}

function overlay(store: SimStore, broken: Partial<ClientStore>): SimStore {
  return new Proxy(store, {
    has: (target, key) => key in broken || key in target,
    get: (target, key) => {
      if (key in broken) return broken[key as keyof ClientStore];
      const value: unknown = Reflect.get(target, key, target);
      return typeof value === "function" ? value.bind(target) : value;
    },
  });
}

/** Says that it applied remote deletes, and does not. */
export function forgetsDeletes(isDelete: (chunk: Chunk) => boolean): StoreFactory {
  return faultyStores((store) => {
    const pretended = new Set<string>();
    return {
      receive: (wallMs, chunks, overwritten) => {
        const kept = chunks.filter((chunk) => !isDelete(chunk));
        const outcome = store.receive(wallMs, kept, overwritten);
        const skipped = chunks.filter(isDelete);
        for (const { actor, version } of skipped) pretended.add(`${actor}:${version}`);
        const versions = skipped.map(({ actor, version }) => ({
          type: "applied" as const,
          actor,
          version,
          won: 1,
          lost: 0,
        }));
        return { ...outcome, versions: [...outcome.versions, ...versions] };
      },
    };
  });
}
