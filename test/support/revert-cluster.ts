/** Stores with a history that revert as members do, in one thread. The test decides when their versions arrive. */
import { join } from "node:path";
import { vi } from "vitest";
import { actorId } from "../../core/base/ids.ts";
import type { Value } from "../../core/crdt/value.ts";
import type { Chunk, CommitOutcome } from "../../core/node/store.ts";
import { fromValueJson, toValueJson } from "../../runtime/base/value-json.ts";
import type { RevertAnswer } from "../../runtime/client/wire/revert.ts";
import { RevertMember } from "../../runtime/engine/revert/revert-member.ts";
import type { AskMembers } from "../../runtime/engine/service/member-questions.ts";
import { errorOf, plainError } from "../../runtime/engine/service/result.ts";
import type { RevertRequest } from "../../runtime/engine/service/revert/questions.ts";
import { HistoryReader } from "../../runtime/engine/store/history/history-reader.ts";
import { SqliteStore } from "../../runtime/engine/store/sqlite-store.ts";
import { runRevertJob } from "../../runtime/engine/writer/process/revert-job.ts";
import { testFolder } from "./folders.ts";

export interface Written {
  readonly id: string;
  /** How many rows its last statement changed. */
  readonly changes: number;
}

export class RevertCluster {
  nodes: readonly RevertNode[];
  /** All versions, in the order in which they were written. */
  readonly log: { readonly from: RevertNode; readonly chunks: readonly Chunk[] }[] = [];
  /** The node that reaches no other. */
  cutOff: RevertNode | null = null;

  /** @param regions one for each node */
  constructor(schema: string, regions: readonly string[] = ["", "", ""]) {
    vi.useFakeTimers({ toFake: ["Date"], now: Date.UTC(2026, 0, 1) });
    const folder = testFolder();
    this.nodes = regions.map(
      (region, i) => new RevertNode(this, "abcde"[i] as string, region, folder, schema),
    );
  }

  reaches(a: RevertNode, b: RevertNode): boolean {
    return a === b || (a !== this.cutOff && b !== this.cutOff);
  }

  /** The others keep what it has sent. */
  remove(node: RevertNode): void {
    this.nodes = this.nodes.filter((one) => one !== node);
    node.store.close();
  }

  sync(): void {
    for (const node of this.nodes) node.receive();
  }

  [Symbol.dispose](): void {
    for (const { store } of this.nodes) store.close();
    vi.useRealTimers();
  }
}

export class RevertNode {
  readonly name: string;
  readonly store: SqliteStore;
  unreadable: string | null = null;
  readonly #cluster: RevertCluster;
  readonly #member: RevertMember;
  readonly #received = new Set<unknown>();

  constructor(
    cluster: RevertCluster,
    name: string,
    region: string,
    folder: string,
    schema: string,
  ) {
    const path = join(folder, `${name}.db`);
    const history = { keptMs: 86_400_000, maxBytes: 2 ** 28 };
    const actor = actorId(name.repeat(32));
    const options = { path, actor, name, region, history, schema: [schema] };
    this.#cluster = cluster;
    this.name = name;
    this.store = new SqliteStore({ ...options, synchronous: "normal" });
    this.#member = new RevertMember({
      askMembers: this.#ask as AskMembers,
      history: () => new HistoryReader(path),
      idOf: (one) =>
        `${name}:${one.version}${[actor, this.store.actor].includes(one.actor) ? "" : "@regional"}`,
      region: () => region,
      actor: () => this.store.actor,
      unreadable: () => this.unreadable,
      waitApplied: async (actor, version) => {
        this.receive();
        return (this.store.engine.actors.find(actorId(actor))?.head ?? 0) >= version;
      },
      run: async (job) => {
        const { result, versions } = runRevertJob(this.store, job);
        if ("failure" in result) throw errorOf(result.failure);
        cluster.log.push({ from: this, chunks: versions.flatMap(({ chunks }) => chunks) });
        return result;
      },
    });
  }

  /** @returns null if it fails, or changes nothing */
  tryWrite(token: string, ...statements: string[]): Written | null {
    let changes = 0;
    vi.setSystemTime(Date.now() + 10);
    const outcome = this.store.transact(Date.now(), (transaction) => {
      this.store.engine.source = { token, statements: [] };
      for (const sql of statements) changes = transaction.run(sql);
    });
    const [chunk] = outcome.type === "failed" ? [] : this.send(outcome);
    if (chunk === undefined) return null;
    const suffix = chunk.actor === this.store.actor ? "" : "@regional";
    return { id: `${this.name}:${chunk.version}${suffix}`, changes };
  }

  /** Writes, and has all nodes that it reaches receive that. @returns the transaction's id */
  write(token: string, ...statements: string[]): string {
    const written = this.tryWrite(token, ...statements);
    if (written === null) throw new Error(`nothing was written by ${statements.join("; ")}`);
    this.#cluster.sync();
    return written.id;
  }

  send(outcome: CommitOutcome): readonly Chunk[] {
    if (outcome.type === "failed") throw new Error(outcome.error);
    this.#cluster.log.push({ from: this, chunks: outcome.chunks });
    return outcome.chunks;
  }

  /** Merges the oldest versions that it lacks and can get. */
  receive(most = Infinity): void {
    const news = this.#cluster.log
      .filter((one) => one.from !== this && !this.#received.has(one))
      .filter(({ from }) => this.#cluster.reaches(from, this))
      .slice(0, most);
    for (const one of news) {
      const { from, chunks } = one;
      const isHere = from.store.region === this.store.region;
      const mine = chunks.filter(({ actor }) => isHere || actor === from.store.actor);
      if (mine.length > 0) this.store.receive(Date.now(), mine, []);
      this.#received.add(one);
    }
  }

  rows(query: string): (readonly Value[])[] {
    let rows: (readonly Value[])[] = [];
    const outcome = this.store.transact(Date.now(), (one) => void (rows = [...one.all(query)]));
    if (outcome.type === "failed") throw new Error(outcome.error);
    return rows;
  }

  /** @param what ids, or the token whose writes are reverted */
  async revert(
    what: readonly string[] | { readonly token: string; readonly sinceMs?: number },
    options: Partial<RevertRequest> = {},
  ): Promise<RevertAnswer> {
    vi.setSystemTime(Date.now() + 10);
    const target =
      "token" in what
        ? ({ type: "period", node: null, sinceMs: 0, untilMs: Date.now(), ...what } as const)
        : ({ type: "named", ids: what } as const);
    const request = { applies: true, allowsIncomplete: false, limit: 100, token: "ops" };
    const answer = await this.#member.revert({ ...request, target, command: "revert", ...options });
    this.#cluster.sync();
    return answer;
  }

  readonly #ask = (kind: string, request: unknown, { only }: { only?: string[] } = {}) =>
    Promise.all(
      this.#cluster.nodes
        .filter(({ name }) => only?.includes(name) ?? true)
        .map(async (node) => {
          const { name, store } = node;
          const { region, actor } = store;
          const member = { name, addr: name, region, actorId: actor, isSelf: node === this };
          if (!this.#cluster.reaches(this, node))
            return { member, failure: { reason: "down", message: "is down" } };
          try {
            return {
              member,
              answer: sent(await node.#answer(kind, sent(request), this.store.region)),
            };
          } catch (thrown) {
            const error = plainError(thrown);
            if (error.code === "internal") throw thrown;
            return { member, failure: { reason: "failed", message: error.message, error } };
          }
        }),
    );

  #answer(kind: string, request: never, region: string): unknown {
    if (kind === "revert") return this.#member.revert(request);
    if (kind === "revertProbe") return null;
    if (kind === "revertSearch") return this.#member.search(request, region);
    return kind === "revertPage" ? this.#member.nextPage(request) : this.#member.takeBack(request);
  }
}

const sent = (data: unknown): never => fromValueJson(toValueJson(data)) as never;
