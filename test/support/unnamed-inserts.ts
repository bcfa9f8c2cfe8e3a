/** Releases up to 0.6.0 could write inserts without a name. Their data is still merged, so tests need such versions. */
import type { ActorId } from "../../core/base/ids.ts";
import type { Store } from "../../core/node/store.ts";
import { VersionSet } from "../../core/sync/version-set.ts";
import { ChunkEncoder, decodeChanges, payloadFormats } from "../../core/wire/changes.ts";
import { GenerationNames } from "../../runtime/engine/store/log/generation-names.ts";
import { SqliteStore } from "../../runtime/engine/store/sqlite-store.ts";
import { Transaction } from "../../sim/store/transaction.ts";

/** Makes all stores of this thread insert into the common slot, until the returned function is called. */
export function stopNamingInserts(): () => void {
  const changes = Reflect.get(Transaction.prototype, "changes");
  const finish = Reflect.get(ChunkEncoder.prototype, "finish");
  const undos = [
    replace(GenerationNames.prototype, "nameIn", { value: () => null }),
    replace(ChunkEncoder.prototype, "finish", {
      value(this: ChunkEncoder) {
        const payloads = finish.call(this);
        for (const payload of payloads)
          if (!hasNamedGeneration(payload)) payload[0] = payloadFormats.common;
        return payloads;
      },
    }),
    // Its local commits do not expect such inserts.
    ...(["commit", "transact"] as const).map((name) => {
      const write = Reflect.get(SqliteStore.prototype, name) as (...args: unknown[]) => unknown;
      return replace(SqliteStore.prototype, name, {
        value(this: SqliteStore, ...args: unknown[]) {
          const outcome = write.apply(this, args);
          upgrade(this);
          return outcome;
        },
      });
    }),
    replace(Transaction.prototype, "changes", {
      value(this: Transaction, ...[actor]: Parameters<typeof changes>) {
        return changes.call(this, actor, null);
      },
    }),
  ];
  return () => undos.forEach((undo) => undo());
}

/** Runs `work`, which must not be asynchronous, with stores that do not name their inserts. */
export function withUnnamedInserts<Result>(work: () => Result): Result {
  const resume = stopNamingInserts();
  try {
    return work();
  } finally {
    resume();
  }
}

/** For `describe.each`: how the rows that a test begins with were inserted. */
export const firstRows: [string, (insert: () => void) => void][] = [
  ["named", (insert) => insert()],
  ["unnamed", withUnnamedInserts],
];

/** Does to a store what this release does when it first opens a file of an earlier one. */
export function upgrade(store: Store): void {
  store.setBaseline(VersionSet.heldIn(store.holdings()).ranges());
}

function hasNamedGeneration(payload: Uint8Array): boolean {
  const by = { actor: "" as ActorId, version: 2 ** 40 };
  return decodeChanges(payload, by).some(({ inserter }) => inserter !== undefined);
}

function replace(prototype: object, name: string, by: PropertyDescriptor): () => void {
  const original = Object.getOwnPropertyDescriptor(prototype, name);
  if (original === undefined) throw new Error(`there is no member ${name} to replace`);
  Object.defineProperty(prototype, name, by);
  return () => Object.defineProperty(prototype, name, original);
}
