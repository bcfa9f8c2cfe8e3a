import { actorId } from "../../core/base/ids.ts";
import { Fences } from "../../runtime/engine/service/migration-lock/fences.ts";
import { NodeMigrationLock } from "../../runtime/engine/service/migration-lock/node-migration-lock.ts";

/** The migration lock for a service without a network, which always has it and sets no fence. */
export function loneMigrationLock(): NodeMigrationLock {
  const network = {
    hold: async () => ({ absent: [], isCutOff: false, hasMajority: true, undecided: [] }),
    release() {},
    terminate() {},
    async ready() {},
    hasOtherRegions: () => false,
  };
  return new NodeMigrationLock(new Fences(null as never, "n0"), network, () =>
    actorId("1".repeat(32)),
  );
}
