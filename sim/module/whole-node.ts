/** A node that runs the whole of `patina agent`, as modules use it. It needs Node.js, so `runtime/lab/whole` implements it. */
import { SimNode } from "../host/node.ts";
import type { ClientStore, SqlRows } from "../store/store-factory.ts";
import type { Answer, Call } from "./api.ts";

export abstract class WholeNode extends SimNode {
  abstract readonly isReady: boolean;
  /** Whether an operator has begun to take it out of the cluster. */
  abstract readonly isRemoved: boolean;

  /** Sends a call to the node's HTTP API. `answered` is called in a later event. */
  abstract call(
    call: Pick<Call, "op" | "statements" | "options">,
    answered: (answer: Answer) => void,
  ): void;

  /** Reads the node's file, in no time. */
  abstract query(statement: unknown): ReturnType<ClientStore["query"]>;

  /** The names of the tables in its file, without Patina's own. */
  abstract tableNames(): string[];

  /** A table's rows in key order. */
  abstract rowsOf(table: string): SqlRows;
}
