/** `patina/testing`: an application's schema and transactions on simulated clusters, drawn by fast-check 4 or 5. */
import { catalogSchema as source } from "../../runtime/engine/catalog/schema.ts";

/** The `CREATE` statements of the service catalog, for a test's `schema`. The test writes their rows itself. */
export const catalogSchema: string = source.text;
export {
  type ClusterConstraints,
  clusters,
  type FaultConstraints,
  type FaultName,
  faults,
  type Network,
  networks,
} from "../../runtime/lab/run/arbitraries.ts";
export {
  assertCluster,
  type ClusterProperty,
  clusterProperty,
} from "../../runtime/lab/run/cluster-property.ts";
export type { ClusterTest, ProtocolTest } from "../../runtime/lab/run/cluster-test.ts";
export type { ClusterCase, Transaction } from "../../runtime/lab/run/transactions.ts";
export type {
  Answer,
  BegunFault,
  Call,
  Client,
  Copies,
  CustomPolicy,
  defineModule,
  Dissemination,
  Failure,
  Fate,
  FaultInput,
  Gossiper,
  Message,
  ModuleDefinition,
  NodeRef,
  NodeView,
  Observer,
  PolicyValue,
  Property,
  ReadOptions,
  Reply,
  RequestOptions,
  Script,
  Sim,
  SimModule,
  SqlParams,
  SqlRow,
  SqlValue,
  Statement,
  StatementResult,
  Steps,
  Success,
  Update,
  WriteOptions,
  Written,
} from "../../sim/module/api.ts";
export type {
  Program,
  ProgramCode,
  ProgramExit,
  ProgramHost,
  ProgramLine,
  ProgramOptions,
} from "../../sim/module/programs.ts";
export type { Any, Random } from "../../sim/protocol/api.ts";
export { assertLaws } from "../../runtime/lab/run/policy-laws.ts";
