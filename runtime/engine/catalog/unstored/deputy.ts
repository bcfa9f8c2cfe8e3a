/**
 * Writes catalog rows on behalf of a stalled member, which has announced them in notes (`core/stall`) but cannot store them
 * (ST05). Otherwise programs that read the database file directly would not see these changes.
 */
import { deputyDelayMs } from "../../../../core/stall/deputy.ts";
import type { Logger } from "../../observe/logger.ts";
import type { MemberInfo, NodeService, Statement } from "../../service/node-service.ts";
import type { AnyRecord } from "../records.ts";
import { writeRow } from "../statements.ts";
import { WriteBehind } from "../write-behind.ts";
import type { NotedRows } from "./noted-rows.ts";

export interface DeputyOptions {
  readonly node: Pick<NodeService, "transact" | "unready">;
  /** This node's address. */
  readonly self: string;
  readonly members: ReadonlyMap<string, MemberInfo>;
  readonly lacking: NotedRows["lacking"];
  readonly log: Logger;
}

export class Deputy {
  readonly #options: DeputyOptions;
  /** Each entry is a node's name and a note's key, as JSON. */
  readonly #writes: WriteBehind;
  /** By the node's name. */
  readonly #waiting = new Map<string, NodeJS.Timeout>();

  constructor(options: DeputyOptions) {
    this.#options = options;
    this.#writes = new WriteBehind(options.node, options.log, {
      statements: (entries) => entries.flatMap((entry) => this.#statements(entry)),
      // An instance that is written without its checks would count as passing.
      ties: (entries) => entries.map((entry) => [entry, this.#instanceOf(entry)]),
    });
  }

  /** Schedules or cancels the write for a node. Call it when the node's unstored rows change, or its stall begins or ends. */
  review(name: string): void {
    const delayMs = this.#delayMs(name);
    if (delayMs === Infinity) {
      clearTimeout(this.#waiting.get(name));
      this.#waiting.delete(name);
    } else if (!this.#waiting.has(name))
      this.#waiting.set(name, setTimeout(() => this.#write(name), delayMs).unref());
  }

  close(): void {
    for (const timer of this.#waiting.values()) clearTimeout(timer);
    this.#writes.close();
  }

  /** How long this node waits before it writes for the stalled node; Infinity if it must not write. */
  #delayMs(name: string): number {
    const { node, self, members, lacking } = this.#options;
    const owner = members.get(lacking.get(name)?.addr ?? "");
    if (!owner?.stall || members.get(self)?.stall || node.unready !== null) return Infinity;
    const able = members
      .values()
      .filter((one) => one.state === "alive" && !one.silence && !one.stall);
    return deputyDelayMs(
      self,
      owner.addr,
      Array.from(able, ({ addr }) => addr),
    );
  }

  #write(name: string): void {
    this.#waiting.delete(name);
    if (this.#delayMs(name) === Infinity) return;
    for (const key of this.#options.lacking.get(name)?.rows.keys() ?? [])
      this.#writes.mark(JSON.stringify([name, key]));
  }

  #find(entry: string): [node: string, key: string, record: AnyRecord | null | undefined] {
    const [node, key] = JSON.parse(entry) as [string, string];
    return [node, key, this.#options.lacking.get(node)?.rows.get(key)];
  }

  #statements(entry: string): Statement[] {
    const [node, key, record] = this.#find(entry);
    return record === undefined ? [] : writeRow(node, key, record);
  }

  #instanceOf(entry: string): string {
    const [node, , record] = this.#find(entry);
    const instance = record && "status" in record ? record.instance : "";
    return instance === "" ? entry : JSON.stringify([node, `instance:${instance}`]);
  }
}
