/** `patina/sim` in a browser: the simulator without SQLite. */
export {
  type Answer,
  type BegunFault,
  type Call,
  type Client,
  type Copies,
  type CustomPolicy,
  defineModule,
  type Dissemination,
  type Failure,
  type Fate,
  type FaultInput,
  type Gossiper,
  type Message,
  type ModuleDefinition,
  type NodeRef,
  type NodeView,
  type Observer,
  type PolicyValue,
  type Property,
  type ReadOptions,
  type Reply,
  type RequestOptions,
  type Script,
  type Sim,
  type SimModule,
  type SqlParams,
  type SqlRow,
  type SqlValue,
  type Statement,
  type StatementResult,
  type Steps,
  type Success,
  type Update,
  type WriteOptions,
  type Written,
} from "../../sim/module/api.ts";
export type {
  Program,
  ProgramCode,
  ProgramExit,
  ProgramHost,
  ProgramLine,
  ProgramOptions,
} from "../../sim/module/programs.ts";
export type {
  Any,
  CallFailure,
  CallResult,
  FullProtocolNode,
  KeyValueStore,
  PeerCallOptions,
  Protocol,
  ProtocolDisk,
  ProtocolMessage,
  ProtocolNode,
  Quorum,
  QuorumOptions,
  Random,
  SendOptions,
  Topology,
} from "../../sim/protocol/api.ts";
export { refusal, unknownOutcome } from "../../sim/protocol/replies.ts";
export { createRun, Run, type RunOptions, runScenario } from "../../sim/run/run.ts";
export type {
  CallCounts,
  ErrorReport,
  OperationCounts,
  PartitionReport,
  PlaneTraffic,
  reproCommand,
  reproLine,
  RunResult,
  TimerCount,
  Times,
  ViolationReport,
  WindowReport,
  WorkloadReport,
} from "../../sim/measure/result.ts";
export { ScenarioError } from "../../sim/scenario/json-reader.ts";
export { defineScenario, parseScenario, parseScenarioText } from "../../sim/scenario/parse.ts";
export type { HostFault, HostFaultKind } from "../../sim/scenario/host-faults.ts";
export type {
  CatalogSpec,
  CollectSpec,
  CpuCosts,
  CpuSpec,
  defaultSchema,
  DiskFate,
  diskFates,
  Fault,
  FaultKind,
  lateActions,
  LatencyMatrix,
  maxCopies,
  maxNodes,
  messageActions,
  NemesisKind,
  nemesisKinds,
  NetworkSpec,
  NodeSpec,
  OfFile,
  OpJson,
  PlannedCall,
  regionalTable,
  Row,
  RowJson,
  Scenario,
  ScenarioFile,
  Settings,
  Shares,
  StepKind,
  stepKinds,
  Swarm,
  CallFault,
  Trigger,
  TriggerAction,
  triggerActions,
  UntestedReason,
  untestedReasons,
  usualKinds,
  WindowSpec,
  Workload,
} from "../../sim/scenario/scenario.ts";
export { shrink, type ShrinkOptions, type Shrunk } from "../../sim/shrink/shrink.ts";
export type {
  ClientStore,
  Disk,
  EachResult,
  FileLook,
  SchemaEdit,
  SimStore,
  SqlRows,
  SqlStore,
  StoreFactory,
  takesClients,
  takesSql,
} from "../../sim/store/store-factory.ts";
export { memoryStores } from "../../sim/store/memory-disk.ts";
export {
  checkConvergence,
  checkMonotonicReads,
  checkReadYourWrites,
} from "../../sim/history/eventual.ts";
export { checkLinearizable, type LinearizableOptions } from "../../sim/history/linearizable.ts";
export type { Model, Transition } from "../../sim/history/model.ts";
export type { ModelName } from "../../sim/history/models.ts";
export type { Finding, Operation, Verdict } from "../../sim/history/operation.ts";
export { operationsOf } from "../../sim/module/operations.ts";
export type { WorkloadName, WorkloadOptions } from "../../sim/workloads/workload.ts";
export type { LastingFault, Tolerance } from "../../sim/module/tolerance.ts";
export { strategies } from "../../sim/search/strategies.ts";
export type { Situation, Strategy } from "../../sim/search/strategy.ts";
export type { Arena, Blow, Moment, StepSort, Tactic } from "../../sim/faults/tactic.ts";
