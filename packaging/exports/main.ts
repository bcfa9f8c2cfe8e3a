/** `patina`: a node inside another program, and the store alone. The program `patina` is beside it. */
export {
  type Agent,
  AgentError,
  type AgentOptions,
  startAgent,
} from "../../runtime/node/agent.ts";
export type * from "../../runtime/service/node-service.ts";
export type { NodeService } from "../../runtime/node/released-service.ts";
export type { OperatorCommand } from "../../runtime/service/operator-command.ts";
export { type LoadedConfig, loadConfig } from "../../runtime/config/load-config.ts";
export type { NodeConfig } from "../../runtime/config/node-config.ts";
export { startLog, type NodeLog } from "../../runtime/observe/logger.ts";
export { SqliteStore } from "../../runtime/store/sqlite-store.ts";
export type { SqliteStoreOptions } from "../../runtime/store/store-options.ts";
