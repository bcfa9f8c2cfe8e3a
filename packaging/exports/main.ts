/** `patina`: a node inside another program, and the store alone. The program `patina` is beside it. */
export {
  type Agent,
  AgentError,
  type AgentOptions,
  startAgent,
} from "../../runtime/node/agent.ts";
export type {
  CanaryInfo,
  CanaryOrder,
  ChangeFilter,
  LoggedStatement,
  MemberInfo,
  NodeProblem,
  NodeService,
  NodeStatus,
  Parameters,
  PeerLag,
  PeersWanted,
  QueryRequest,
  QueryResult,
  Replay,
  ReplayReport,
  SchemaChangeOptions,
  SchemaInfo,
  SchemaPlan,
  SchemaUndoOptions,
  ServiceError,
  ServiceErrorCode,
  Statement,
  StatementRecord,
  StatementResult,
  TableChange,
  TransactRequest,
  TransactResult,
  WholeResult,
  Withdrawal,
} from "../../runtime/engine/service/node-service.ts";
export type { OperatorCommand } from "../../runtime/engine/service/operator-command.ts";
export { type LoadedConfig, loadConfig } from "../../runtime/engine/config/load-config.ts";
export type { NodeConfig } from "../../runtime/engine/config/node-config.ts";
export { startLog, type NodeLog } from "../../runtime/engine/observe/logger.ts";
export { SqliteStore } from "../../runtime/engine/store/sqlite-store.ts";
export type { SqliteStoreOptions } from "../../runtime/engine/store/store-options.ts";
