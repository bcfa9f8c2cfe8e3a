/** All mutants, in the order in which they are hunted. */
import { bookMutants, gossipMutants, storeMutants, syncMutants } from "./list-data.ts";
import { agreementMutants } from "./list-agreement.ts";
import { catalogMutants } from "./list-catalog.ts";
import { purgeMutants } from "./list-purge.ts";
import { fleetMutants } from "./list-fleet.ts";
import { generationMutants } from "./list-generations.ts";
import { mergeMutants } from "./list-merge.ts";
import { regionMutants } from "./list-regions.ts";
import { swimMutants } from "./list-swim.ts";
import { schemaMutants } from "./list-schema.ts";
import { sequenceMutants } from "./list-sequences.ts";
import { tableMutants } from "./list-tables.ts";
import { snapshotMutants, waitMutants } from "./list-waits.ts";
import { clockMutants, wireMutants } from "./list-wire-clock.ts";
import type { Mutant } from "./mutant.ts";
import { revokeMutants } from "./list-revoke.ts";
import { orderMutants } from "./list-order.ts";
import { watchMutants } from "./list-watch.ts";
import { migrationLockMutants } from "./list-migration-lock.ts";

export const mutants: readonly Mutant[] = [
  ...mergeMutants,
  ...generationMutants,
  ...clockMutants,
  ...storeMutants,
  ...schemaMutants,
  ...tableMutants,
  ...purgeMutants,
  ...fleetMutants,
  ...revokeMutants,
  ...bookMutants,
  ...syncMutants,
  ...orderMutants,
  ...watchMutants,
  ...migrationLockMutants,
  ...gossipMutants,
  ...regionMutants,
  ...waitMutants,
  ...sequenceMutants,
  ...snapshotMutants,
  ...catalogMutants,
  ...agreementMutants,
  ...swimMutants,
  ...wireMutants,
];
