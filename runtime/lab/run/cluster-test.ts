/** The types with which a user describes a property-based test of a simulated cluster to `assertCluster` or `clusterProperty`. */
import type * as fc from "fast-check";
import type { Client, ModuleDefinition, SimModule, Steps } from "../../../sim/module/api.ts";
import type { Any } from "../../../sim/protocol/api.ts";
import type { RunOptions } from "../../../sim/run/run.ts";
import type { ScenarioFile } from "../../../sim/scenario/scenario.ts";
import type { Transaction } from "./transactions.ts";

/** A simulator module (properties, clients and so on), and the arbitraries from which fast-check draws its test cases. */
export interface ClusterTest<Params, State> extends Omit<SimModule<Params, State>, "schema"> {
  /** `CREATE` statements, or the texts of schema files. Only a test with `programs` may leave it out. */
  readonly schema?: string | readonly string[];
  /** Not needed if the test has `programs` or `clients`. */
  readonly transactions?: fc.Arbitrary<Transaction>;
  /** The maximum number of transactions per test case. Default: 10. */
  readonly maxTransactions?: number;
  /** The cluster, or an arbitrary that draws one. Default: `clusters()`. */
  readonly cluster?: fc.Arbitrary<ScenarioFile> | ScenarioFile;
  /** Which of Patina's own checks run; none by default. */
  readonly checks?: RunOptions["checks"];
  /** Whether each node runs the whole of `patina agent`. Default: only with `programs` or async transactions. */
  readonly wholeNodes?: boolean;
  /** How long a failure is shrunk, in ms of real time. Default: 20,000. */
  readonly shrinkMs?: number;
  /** Where a failure's trace goes; a new temporary folder by default. */
  readonly trace?: string;
}

/** A test of a module with its own `protocol`. */
export interface ProtocolTest<Params, State, Local = Any>
  extends Omit<ModuleDefinition<Params, State, Local>, "schema" | "filters" | "observe">,
    Pick<SimModule<Params, State, Local>, "filters" | "observe">,
    Pick<ClusterTest<Params, State>, "maxTransactions" | "cluster" | "shrinkMs" | "trace"> {
  /** Each is the data of one request, or a client. Not needed if the module has a `workload` or `clients`. */
  readonly transactions?: fc.Arbitrary<
    ((client: Client, node: number) => Steps<unknown>) | object | string | number | boolean | null
  >;
}

export type AnyTest = ClusterTest<Any, Any> | ProtocolTest<Any, Any>;
