/** The stores that simulated nodes can keep their data in, by the name that `--store` takes. */
import { nearest } from "../../../core/base/nearest.ts";
import type { StoreFactory } from "../../../sim/store/store-factory.ts";
import { memoryStores } from "../../../sim/store/memory-disk.ts";
import { allowAwait } from "../../lab/run/allow-await.ts";
import { usageError } from "../common/exit-codes.ts";
import type { Scenario } from "../../../sim/scenario/scenario.ts";

interface OpenStores {
  readonly factory: StoreFactory;
  /** Closes the stores made so far. */
  clear(): void;
  /** Removes the stores' files from the real disk. */
  dispose(): void;
}

const openers: Readonly<Record<string, () => Promise<OpenStores>>> = {
  memory: () => Promise.resolve({ factory: memoryStores(), clear() {}, dispose() {} }),
  async sqlite() {
    // Imported lazily, because it loads a native library.
    const { sqliteStores } = await import("../../lab/disk/sqlite-disk.ts");
    const factory = sqliteStores();
    return { factory, clear: () => factory.clear(), dispose: () => factory.dispose() };
  },
};

/** @throws CliError (exit 2) unless there is such a store. */
export function checkStoreName(name: string): void {
  if (Object.hasOwn(openers, name)) return;
  const names = Object.keys(openers);
  const near = nearest(name, names);
  const remedy =
    near === null ? `valid stores are ${names.join(" and ")}` : `did you mean ${near}?`;
  throw usageError(`--store: unknown store ${name}: ${remedy}`);
}

/** Does `work` with fresh stores: no run ever sees the disks of another. */
export async function withStores<T>(
  name: string,
  { wholeNodes }: Scenario,
  work: (factory: StoreFactory, clear: () => void) => T,
): Promise<T> {
  checkStoreName(name);
  if (wholeNodes === true) {
    const { loadWholeNodes, withWholeStores } = await import("../../lab/whole/stores.ts");
    await loadWholeNodes();
    return await allowAwait(() => withWholeStores(work));
  }
  const stores = await (openers[name] as () => Promise<OpenStores>)();
  try {
    return await allowAwait(() => work(stores.factory, () => stores.clear()));
  } finally {
    stores.dispose();
  }
}
