/** Implements `Sim` and `NodeView`, the read-only views through which a user's module sees a simulated run and its nodes. */
import type { Rng } from "../../core/base/rng.ts";
import type { SimNode } from "../host/node.ts";
import { OwnNode } from "../protocol/node.ts";
import { readOneOf, readString, ScenarioError } from "../scenario/json-reader.ts";
import { readNodeNumber } from "../scenario/parse-workload.ts";
import type { Scenario } from "../scenario/scenario.ts";
import { type ClientStore, type SimStore, takesClients } from "../store/store-factory.ts";
import type { SimWorld } from "../world/world.ts";
import type { Call, NodeRef, NodeView, Sim, SqlParams } from "./api.ts";
import type { Random } from "../protocol/api.ts";
import { randomOf } from "../protocol/random.ts";
import type { ProgramExit, ProgramLine } from "./programs.ts";
import { frozenCopy, type GrowingList } from "./read-only.ts";
import { objectsOf, readStatement, storeForm } from "./statements.ts";
import { WholeNode } from "./whole-node.ts";

/** What all views of one run have in common. */
export interface Seen {
  readonly world: SimWorld;
  readonly views: GrowingList<NodeView>;
  readonly history: GrowingList<Call>;
  readonly output: GrowingList<ProgramLine>;
  readonly exits: GrowingList<ProgramExit>;
  /** A frozen copy, made when it is first asked for. */
  scenario?: Scenario;
  state: unknown;
}

export class SimView implements Sim {
  readonly rng: Random;
  readonly #seen: Seen;
  readonly #client: string | null;

  constructor(seen: Seen, rng: Rng, client: string | null = null) {
    this.#seen = seen;
    this.#client = client;
    this.rng = randomOf(rng);
  }

  get nowMs(): number {
    return this.#seen.world.kernel.nowUs / 1000;
  }

  get scenario(): Scenario {
    this.#seen.scenario ??= frozenCopy(this.#seen.world.scenario);
    return this.#seen.scenario;
  }

  get params(): unknown {
    return this.#seen.world.scenario.params;
  }

  get state(): unknown {
    return this.#seen.state;
  }

  get nodes(): readonly NodeView[] {
    const { world, views } = this.#seen;
    while (views.items.length < world.nodes.length) {
      views.add(new ViewOfNode(world, world.nodes[views.items.length] as SimNode));
    }
    return views.shown;
  }

  get live(): readonly NodeView[] {
    return this.nodes.filter((node) => node.live);
  }

  get history(): readonly Call[] {
    return this.#seen.history.shown;
  }

  get output(): readonly ProgramLine[] {
    return this.#seen.output.shown;
  }

  get exits(): readonly ProgramExit[] {
    return this.#seen.exits.shown;
  }

  log(text: string): void {
    const { trace, kernel } = this.#seen.world;
    const note = { t: kernel.nowUs, k: "note", text: readString(text, "log") } as const;
    trace.write(this.#client === null ? note : { ...note, client: this.#client });
  }
}

class ViewOfNode implements NodeView {
  readonly n: number;
  readonly name: string;
  readonly #world: SimWorld;
  readonly #node: SimNode;

  constructor(world: SimWorld, node: SimNode) {
    this.n = node.n;
    this.name = node.name;
    this.#world = world;
    this.#node = node;
  }

  get region(): string {
    return this.#node.region;
  }

  get live(): boolean {
    return this.#node.live;
  }

  get state(): unknown {
    const node = this.#node;
    if (!(node instanceof OwnNode)) {
      throw new ScenarioError(
        "state",
        "only the nodes of a module's protocol have one; use sim.state",
      );
    }
    if (!node.up) throw this.#down("state");
    if (node.state !== undefined) return node.state;
    throw new ScenarioError("state", "the protocol has no handler state() that returns it");
  }

  get ready(): boolean {
    const node = this.#node;
    return node.live && (node instanceof WholeNode ? node.isReady : (node.waits?.isReady ?? true));
  }

  query<R>(sql: string, params?: SqlParams): R[] {
    const statement = storeForm(readStatement(sql, params, "query"));
    const wallMs = this.#node.clock.read(this.#world.kernel.nowUs);
    const outcome =
      this.#whole?.query(statement) ?? sqlStoreOf(this.#store("query")).query(wallMs, statement);
    if (outcome.type === "failed") throw new ScenarioError("query", outcome.error);
    return objectsOf(outcome) as R[];
  }

  rows<R>(table: string): R[] {
    const whole = this.#whole;
    if (whole !== null)
      return objectsOf(whole.rowsOf(readOneOf(table, "rows", whole.tableNames()))) as R[];
    const store = this.#store("rows");
    const names = store.tables.map(({ name }) => name);
    const schema = store.tables[names.indexOf(readOneOf(table, "rows", names))];
    const columns = schema?.columns.map(({ name }) => name) ?? [];
    // Like an SQL query, this omits the rows that a merge has put aside.
    if (takesClients(store)) {
      const quoted = (name = ""): string => `"${name.replaceAll('"', '""')}"`;
      const key = schema?.keyColumns.map((i) => quoted(columns[i])).join(", ");
      return this.query(`SELECT * FROM ${quoted(table)} ORDER BY ${key}`);
    }
    return objectsOf({ columns, rows: [...store.rows(table)] }) as R[];
  }

  /** Null unless it is a whole node, and has opened its file. */
  get #whole(): WholeNode | null {
    return this.#node instanceof WholeNode && this.#node.live ? this.#node : null;
  }

  #store(path: string): SimStore {
    const { store } = this.#node;
    if (store !== null) return store;
    if (this.#node instanceof OwnNode) {
      throw new ScenarioError(path, "the module's protocol has no database; use node.state");
    }
    throw this.#down(path);
  }

  #down(path: string): ScenarioError {
    return new ScenarioError(path, `${this.name} is down; sim.live lists the nodes that are up`);
  }
}

/** @throws ScenarioError */
export function sqlStoreOf(store: SimStore): ClientStore {
  if (takesClients(store)) return store;
  throw new ScenarioError("", "the memory store does not take SQL: use --store sqlite");
}

/** @throws ScenarioError */
export function nodeOf({ nodes }: SimWorld, ref: NodeRef, path: string): SimNode {
  const n: unknown = typeof ref === "object" ? ref?.n : ref;
  if (typeof n !== "number") {
    throw new ScenarioError(path, "the first argument is a node, or its number");
  }
  return nodes[readNodeNumber(n, path, nodes.length)] as SimNode;
}

/** A copy of a fault with node views replaced by node numbers. */
export function withNodeNumbers(value: unknown): unknown {
  if (value instanceof ViewOfNode) return value.n;
  if (Array.isArray(value)) return value.map(withNodeNumbers);
  if ((value as object | null | undefined)?.constructor !== Object) return value;
  return Object.fromEntries(
    Object.entries(value as object).map(([key, inner]) => [key, withNodeNumbers(inner)]),
  );
}
