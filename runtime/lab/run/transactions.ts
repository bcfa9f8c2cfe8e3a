/** Turns the transactions that fast-check has drawn into the clients of a run. */
import * as fc from "fast-check";
import type {
  Client,
  Copies,
  SqlParams,
  Statement,
  Steps,
  WriteOptions,
} from "../../../sim/module/api.ts";
import { readScript } from "../../../sim/module/read-module.ts";
import { readInteger, required, ScenarioError } from "../../../sim/scenario/json-reader.ts";
import type { ScenarioFile } from "../../../sim/scenario/scenario.ts";
import { steps } from "./arbitraries.ts";

/** What one client does, at a time and on a node that fast-check draws. */
export type Transaction =
  | Statement
  | (WriteOptions & {
      /** Overrides the randomly drawn node; taken modulo the number of nodes. */
      readonly node?: number;
    } & (
        | { readonly sql: string; readonly params?: SqlParams }
        | { readonly statements: readonly Statement[] }
      ))
  // Without the types of `params` and `state`: TypeScript does not infer them into the call of `map`.
  | ((client: Client, node: number) => Steps<unknown>);

/** One test case. If it fails, fast-check prints a summary of its run. */
export interface ClusterCase {
  readonly cluster: ScenarioFile;
  readonly transactions: readonly {
    /** When the transaction starts, in thirtieths of the run's duration. */
    readonly step: number;
    readonly node: number;
    readonly transaction: unknown;
  }[];
}

/** A protocol may lose a request, and never reply. */
const requestTimeoutMs = 5000;

export class TransactionClients {
  readonly scripts: Readonly<Record<string, Copies>>;
  /** Whether a transaction is a function, which may check its own results. */
  readonly mayAssert: boolean;
  finished = 0;
  /** Whether a transaction has rejected the case with `fc.pre`. */
  isSkipped = false;
  readonly #hasProtocol: boolean;

  constructor({ transactions }: ClusterCase, hasProtocol: boolean) {
    this.#hasProtocol = hasProtocol;
    this.mayAssert = transactions.some(({ transaction }) => typeof transaction === "function");
    const sorted = transactions.toSorted((a, b) => a.step - b.step);
    this.scripts = Object.fromEntries(
      sorted.map((one, i): [string, Copies] => [
        `client ${i + 1}`,
        { count: 1, finish: true, run: (client) => this.#run(client, one) },
      ]),
    );
  }

  *#run(client: Client, { step, node, transaction }: ClusterCase["transactions"][number]): Steps {
    const { durationMs, nodes } = client.scenario;
    yield* client.sleep((step * durationMs) / steps);
    try {
      yield* this.#hasProtocol && typeof transaction !== "function"
        ? client.request(node % nodes.length, transaction, { timeoutMs: requestTimeoutMs })
        : carryOut(client, transaction as Transaction, node);
    } catch (error) {
      // fast-check's own test also knows the failures of a second copy of it.
      this.isSkipped ||= fc.PreconditionFailure.isFailure(error);
      throw error;
    }
    this.finished++;
  }
}

function carryOut(client: Client, transaction: Transaction, drawn: number): Steps<unknown> {
  const { length } = client.scenario.nodes;
  if (typeof transaction === "function") return readScript(transaction(client, drawn % length));
  if (typeof transaction !== "object" || transaction === null || Array.isArray(transaction)) {
    return client.transaction(drawn % length, [transaction as Statement]);
  }
  const {
    node = drawn,
    sql,
    params,
    statements,
    ...options
  } = transaction as WriteOptions &
    Partial<{ node: number; sql: string; params: SqlParams; statements: Statement[] }>;
  const at = readInteger(node, "node", 0, Number.MAX_SAFE_INTEGER) % length;
  if (statements === undefined) {
    return client.execute(at, required(sql, "sql") as string, params, options);
  }
  if ((sql ?? params) !== undefined) {
    throw new ScenarioError("statements", 'replaces sql and params: write ["SQL", params] in it');
  }
  return client.transaction(at, statements, options);
}
