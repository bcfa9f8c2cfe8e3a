/**
 * Simulated disks that hold memory stores. A crash keeps the store, rolls it back to its last checkpoint, or loses it. A rollback
 * does not affect the saved epoch of the node's identity, which is lost only with the whole disk.
 */
import { assert } from "../../core/base/assert.ts";
import type { NodeId } from "../../core/base/ids.ts";
import type { Disk, StoreFactory } from "./store-factory.ts";
import { MemoryStore, type MemoryStoreOptions } from "./memory-store.ts";

/** Options for every store created, except those that `open` supplies. */
export type MemoryDiskOptions = Omit<MemoryStoreOptions, "actor" | "schema">;

/** Returns a `storeFactory` whose stores keep their rows in memory and run no SQL. */
export function memoryStores(options: MemoryDiskOptions = {}): StoreFactory {
  return {
    name: "memory",
    disk: () => new MemoryDisk(options),
    copy: (_node, of, wallMs, lies) => {
      assert(of instanceof MemoryDisk, "disks of one run are of one kind");
      return of.image(wallMs, lies);
    },
  };
}

interface Contents {
  store: MemoryStore;
  nodeId: NodeId;
  schema: readonly string[];
  epoch: number;
}

class MemoryDisk implements Disk {
  readonly #options: MemoryDiskOptions;
  #contents: Contents | null = null;
  #torn = false;
  #open = false;
  #aside: MemoryStore | null = null;

  constructor(options: MemoryDiskOptions) {
    this.#options = options;
  }

  open(options: Parameters<Disk["open"]>[0]): ReturnType<Disk["open"]> {
    const { schema, freshActor, freshNodeId, wallMs, region = "", name = "" } = options;
    assert(!this.#open, "a disk is not opened twice");
    this.#open = true;
    const held = this.#contents;
    if (held === null) {
      const store = new MemoryStore({ ...this.#options, actor: freshActor, schema, region });
      store.nodeName = name;
      this.#contents = { store, nodeId: freshNodeId, schema, epoch: 0 };
      return { store, nodeId: freshNodeId, lastEpoch: 0, fresh: true, aside: null };
    }
    if (this.#torn) {
      held.store = held.store.afterPowerLoss(wallMs, freshActor, held.schema);
      this.#torn = false;
    }
    held.store.nodeName = name;
    if (schema.join("\0") !== held.schema.join("\0")) {
      held.store.migrate(wallMs, schema);
      held.schema = schema;
    }
    if (held.store.region !== region && held.store.summary().regional === undefined)
      held.store.enterRegion(region);
    const aside = this.#aside;
    this.#aside = null;
    if (aside !== null) {
      held.store.adopt(freshActor);
      held.nodeId = freshNodeId;
    }
    return { store: held.store, nodeId: held.nodeId, lastEpoch: held.epoch, fresh: false, aside };
  }

  adopt(image: Disk): void {
    assert(!this.#open && image instanceof MemoryDisk, "a closed disk takes an image of its kind");
    const [own, other] = [this.#contents, image.#contents];
    assert(own !== null && other !== null, "both disks were in use");
    this.#aside = own.store;
    this.#torn = false;
    this.#contents = { ...other, epoch: own.epoch };
  }

  image(wallMs: number, lies = false): MemoryDisk {
    const disk = new MemoryDisk(this.#options);
    const held = this.#contents;
    // The image of a lost disk is empty.
    if (held !== null) {
      disk.#contents = { ...held, store: held.store.copy(wallMs, held.schema, lies) };
    }
    return disk;
  }

  saveEpoch(epoch: number): void {
    assert(this.#contents !== null, "an epoch is saved on a disk that was opened");
    assert(epoch >= this.#contents.epoch, "identity epochs rise");
    this.#contents.epoch = epoch;
  }

  crash(disk: "kept" | "torn" | "lost"): void {
    assert(this.#open, "only an open disk can crash");
    this.#open = false;
    if (disk === "lost") this.#contents = null;
    if (disk === "torn") this.#torn = true;
  }
}
