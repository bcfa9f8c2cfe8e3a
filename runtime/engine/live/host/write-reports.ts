/** Reports written rows to the live query process, for the tables that its queries read. */
import type { ChangeFilter, NodeService, TableChange } from "../../service/node-service.ts";
import type { LiveCommand, ActorVersions } from "../messages.ts";

type Report = Extract<LiveCommand, { type: "changed" }>;

export class WriteReports {
  readonly #node: Pick<NodeService, "onChange">;
  readonly #send: (report: Report) => void;
  /** The versions last reported. */
  #versions: ActorVersions = {};
  #unwatch: (() => void) | null = null;
  #tables: ReadonlySet<string> | null = new Set();

  constructor(node: Pick<NodeService, "onChange">, send: (report: Report) => void) {
    this.#node = node;
    this.#send = send;
  }

  /** Call when the process has ended. The next one is sent all versions. */
  stop(): void {
    this.watch(new Set());
    this.#versions = {};
  }

  /**
   * Sets the tables to watch (null for all), and the columns whose old values are needed. The engine re-runs the queries that read
   * a newly added table.
   */
  watch(tables: ReadonlySet<string> | null, former: ChangeFilter["former"] = new Map()): void {
    const before = this.#unwatch;
    const known = this.#tables;
    this.#tables = tables;
    if (tables?.size === 0) {
      this.#unwatch = null;
      before?.();
      return;
    }
    let began = false;
    const changed = (
      changes: readonly TableChange[] | null,
      versions: ActorVersions,
      commit: number | null,
    ): void => {
      // Until the new watcher has started, the previous one reports changes to its tables.
      if (changes !== null && !began) return;
      const news = { versions: this.#changedVersions(versions), commit };
      if (changes !== null) {
        this.#send({ type: "changed", changes, ...news });
        return;
      }
      if (!began && before !== null && known !== null && tables !== null) {
        const added = [...tables].filter((table) => !known.has(table));
        const all = added.map((table) => ({ table, keys: null }));
        this.#send({ type: "changed", changes: all, ...news });
      } else this.#send({ type: "changed", changes: null, ...news });
      if (!began) before?.();
      began = true;
    };
    const stop = this.#node.onChange(changed, { tables, former });
    this.#unwatch = () => {
      stop();
      if (!began) before?.();
    };
  }

  #changedVersions(versions: ActorVersions): ActorVersions {
    const known = this.#versions;
    this.#versions = versions;
    return Object.fromEntries(
      Object.entries(versions).filter(([actor, version]) => known[actor] !== version),
    );
  }
}
