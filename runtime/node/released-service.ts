/**
 * `NodeService` as the package exports it. Programs call and implement one method per operator command, so those stay;
 * new commands are reached through `Agent.node.operate`.
 */
import type {
  CanaryOrder,
  NodeService as Service,
  SchemaChangeOptions,
  SchemaUndoOptions,
} from "../engine/service/node-service.ts";
import type { SchemaSource } from "../../core/schema/schema-source.ts";

/**
 * The interface of a running node: transactions, queries, status and administration. The four methods below do what the
 * `OperatorCommand` of the same name does, and return one line per change made.
 */
export interface NodeService extends Omit<Service, "operate" | "agreement" | "orderAgreement"> {
  changeSchema(
    schema: readonly SchemaSource[],
    options: SchemaChangeOptions,
  ): Promise<readonly string[]>;
  undoSchema(options: SchemaUndoOptions): Promise<readonly string[]>;
  adoptRows(): Promise<readonly string[]>;
  orderCanary(order: CanaryOrder): Promise<readonly string[]>;
}
