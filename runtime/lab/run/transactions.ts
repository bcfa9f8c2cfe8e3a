/** Turns the transactions that fast-check has drawn for a test case into the clients of a simulated run. */
import * as fc from "fast-check";
import { steps } from "../../../sim/built-in/fault-plans.ts";
import type {
  Client,
  Copies,
  SimModule,
  SqlParams,
  Statement,
  Steps,
  WriteOptions,
} from "../../../sim/module/api.ts";
import {
  checkImports,
  type Program,
  type ProgramExit,
  type ProgramHost,
} from "../../../sim/module/programs.ts";
import { readScript } from "../../../sim/module/read-module.ts";
import { readInteger, required, ScenarioError } from "../../../sim/scenario/json-reader.ts";
import type { Scenario, ScenarioFile } from "../../../sim/scenario/scenario.ts";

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
  // One signature for both forms, or TypeScript would infer the parameters of neither. A generator gets a `Client`.
  // An async function gets a `ProgramHost`, and runs once, as a program on the drawn host.
  | ((given: Client & ProgramHost, node: number) => Steps<unknown> | Promise<unknown>);

type AsyncTransaction = (host: ProgramHost, node: number) => Promise<unknown>;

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

export function isAsync(transaction: unknown): transaction is AsyncTransaction {
  return typeof transaction === "function" && transaction.constructor.name === "AsyncFunction";
}

export class TransactionClients {
  /** Whether a transaction is a function, which may check its own results. */
  readonly mayAssert: boolean;
  /** Whether a transaction has rejected the case with `fc.pre`. */
  isSkipped = false;
  readonly #scripts: Record<string, Copies> = {};
  readonly #programs: Record<string, Program> = {};
  readonly #hasProtocol: boolean;
  /** The names of the async transactions that have begun, and have not returned. */
  readonly #running = new Set<string>();
  #finished = 0;
  #returned = 0;

  constructor(
    { transactions }: ClusterCase,
    { nodes, durationMs }: Scenario,
    hasProtocol: boolean,
  ) {
    this.#hasProtocol = hasProtocol;
    this.mayAssert = transactions.some(({ transaction }) => typeof transaction === "function");
    for (const [i, one] of transactions.toSorted((a, b) => a.step - b.step).entries()) {
      const [name, { step, node, transaction }] = [`client ${i + 1}`, one];
      if (isAsync(transaction) && !hasProtocol) {
        checkImports(transaction, "transactions");
        const run = (host: ProgramHost): Promise<void> => this.#await(name, transaction, host);
        const atMs = (step * durationMs) / steps;
        this.#programs[name] = { run, hosts: [node % nodes.length], atMs };
      } else
        this.#scripts[name] = { count: 1, finish: true, run: (client) => this.#run(client, one) };
    }
  }

  /** The names of the programs that are transactions. */
  get programs(): string[] {
    return Object.keys(this.#programs);
  }

  addedTo(module: SimModule): SimModule {
    const programs = { ...module.programs, ...this.#programs };
    const hasPrograms = Object.keys(programs).length > 0;
    return {
      ...module,
      clients: { ...module.clients, ...this.#scripts },
      ...(hasPrograms && { programs }),
    };
  }

  /** `ended` counts the async transactions that a fault has ended. `all` has neither those, nor those that never started. */
  counts(exits: readonly ProgramExit[]): Readonly<Record<"all" | "finished" | "ended", number>> {
    const cutOff = this.#running.difference(new Set(exits.map(({ program }) => program)));
    const all = Object.keys(this.#scripts).length + this.#returned + cutOff.size;
    return {
      all,
      finished: this.#finished + this.#returned,
      ended: this.#running.size - cutOff.size,
    };
  }

  async #await(name: string, transaction: AsyncTransaction, host: ProgramHost): Promise<void> {
    this.#running.add(name);
    try {
      await transaction(host, host.n);
    } catch (error) {
      this.isSkipped ||= fc.PreconditionFailure.isFailure(error);
      throw error;
    }
    this.#running.delete(name);
    this.#returned++;
    // A transaction is over when it returns, whatever connections it has left open.
    process.exit(0);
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
    this.#finished++;
  }
}

function carryOut(client: Client, transaction: Transaction, drawn: number): Steps<unknown> {
  const { length } = client.scenario.nodes;
  if (typeof transaction === "function")
    return readScript(transaction(client as Client & ProgramHost, drawn % length));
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
