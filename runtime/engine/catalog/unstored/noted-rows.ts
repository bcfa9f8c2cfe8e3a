/**
 * Finds the catalog rows that this node's database lacks, but that their nodes have announced in notes. Notes (`core/stall`) carry
 * changes from memory to memory while a node is stalled and cannot store them.
 */
import { isDeepStrictEqual } from "node:util";
import { settleMs } from "../../../../core/stall/stall.ts";
import { TimeSlice } from "../../../base/process/time-slice.ts";
import type { Notes } from "./notes.ts";
import type { MemberInfo, NodeService, TableChange } from "../../service/node-service.ts";
import { nodeKey, splitKey } from "../own/definitions.ts";
import { agrees, type AnyRecord } from "../records.ts";
import { storedRemoval } from "../../../../core/catalog/removals.ts";
import type { TableReader } from "../state/table-reader.ts";
import { recordIn } from "./note.ts";

/** The rows of one node, by the keys of their notes; null for a deleted row. */
export type Rows = ReadonlyMap<string, AnyRecord | null>;

export interface NotedRowsOptions {
  readonly node: Pick<NodeService, "onChange">;
  readonly notes: Notes;
  /** This node's address. */
  readonly self: string;
  readonly members: ReadonlyMap<string, MemberInfo>;
  readonly reader: TableReader;
  /** These keys of a node have entered `lacking`, changed in it or left it. */
  changed(node: string, keys: readonly string[]): void;
}

const tables = new Set([
  "catalog_nodes",
  "catalog_instances",
  "catalog_checks",
  "catalog_removals",
]);
/** Changes are batched for this long, because each change of the overlay (these rows as SQL sees them) costs every reader work. */
const gatherMs = 100;

export class NotedRows {
  /** The result: the announced rows that the file lacks, by the name of their node. */
  readonly lacking = new Map<string, { readonly addr: string; readonly rows: Rows }>();
  readonly #options: NotedRowsOptions;
  readonly #unsubscribe: () => void;
  /** The notes that were last compared with the file, by address. Dropped when the file's rows of that node change. */
  readonly #compared = new Map<string, ReadonlyMap<string, string>>();
  readonly #stale = new Set<string>();
  #timer: NodeJS.Timeout | null = null;
  /**
   * Whether a note counts even if the file agrees with it. After a stall, the file goes through the changes that it has
   * missed, so it may yet show a failure that is long over.
   */
  #distrustsFile = false;
  #settling: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(options: NotedRowsOptions) {
    this.#options = options;
    options.notes.changed = (addr) => this.#mark(addr);
    this.#unsubscribe = options.node.onChange((changes) => this.#fileChanged(changes), { tables });
    this.#fileChanged(null);
  }

  memberChanged(addr: string): void {
    const { self, members } = this.#options;
    if (addr === self && members.get(self)?.stall) this.#distrust(true);
    else if (addr === self && this.#distrustsFile)
      this.#settling ??= setTimeout(() => this.#distrust(false), settleMs).unref();
    this.#compareAgain(addr);
  }

  #distrust(distrustsFile: boolean): void {
    clearTimeout(this.#settling);
    this.#settling = undefined;
    if (distrustsFile === this.#distrustsFile) return;
    this.#distrustsFile = distrustsFile;
    this.#fileChanged(null);
  }

  #compareAgain(addr: string): void {
    if (!this.#options.notes.heard.has(addr)) return;
    this.#compared.delete(addr);
    this.#mark(addr);
  }

  close(): void {
    this.#isClosed = true;
    this.#unsubscribe();
    clearTimeout(this.#timer ?? undefined);
  }

  #fileChanged(changes: readonly TableChange[] | null): void {
    const { notes, members } = this.#options;
    if (notes.heard.size === 0 || changes?.length === 0) return;
    const isAny = changes?.some(({ keys }) => keys === null) ?? true;
    const nodes = new Set(changes?.flatMap(({ keys }) => keys?.map(([node]) => node) ?? []));
    for (const addr of notes.heard.keys())
      if (isAny || nodes.has(members.get(addr)?.name)) this.#compareAgain(addr);
  }

  #mark(addr: string): void {
    this.#stale.add(addr);
    if (!this.#isClosed) this.#timer ??= setTimeout(() => void this.#compareStale(), gatherMs);
  }

  async #compareStale(): Promise<void> {
    const slice = new TimeSlice();
    // The loop also visits those that are marked meanwhile.
    for (const addr of this.#stale) {
      this.#stale.delete(addr);
      // The follower reports tables that cannot be read.
      const rows = await this.#compare(addr, slice).catch((): Rows => new Map());
      if (this.#isClosed) return;
      const name = this.#options.members.get(addr)?.name;
      for (const [other, entry] of this.lacking)
        if (entry.addr === addr && (other !== name || rows.size === 0)) this.#set(other, addr);
      if (name !== undefined && rows.size > 0) this.#set(name, addr, rows);
    }
    this.#timer = null;
  }

  #set(name: string, addr: string, rows: Rows = new Map()): void {
    const before: Rows = this.lacking.get(name)?.rows ?? new Map();
    if (rows.size === 0) this.lacking.delete(name);
    else this.lacking.set(name, { addr, rows });
    const keys = [...new Set([...before.keys(), ...rows.keys()])];
    const changed = keys.filter((key) => !isDeepStrictEqual(before.get(key), rows.get(key)));
    if (changed.length > 0) this.#options.changed(name, changed);
  }

  async #compare(addr: string, slice: TimeSlice): Promise<Rows> {
    const { notes, members, reader } = this.#options;
    const [member, values] = [members.get(addr), notes.heard.get(addr)];
    const compared = this.#compared.get(addr);
    const rows = new Map<string, AnyRecord | null>();
    this.#compared.delete(addr);
    if (values === undefined || (member?.state !== "alive" && member?.state !== "suspect"))
      return rows;
    const { name } = member;
    // A name belongs to one machine (CA04), which announces its own row only once it has the name.
    const holder = reader.snapshot(() => reader.node(name))?.member;
    if (holder !== addr && !values.has(nodeKey)) return rows;
    this.#compared.set(addr, values);
    for (const [key, value] of values) {
      const record =
        compared?.get(key) === value
          ? this.lacking.get(name)?.rows.get(key)
          : reader.snapshot(() => this.#ifLacking(name, key, value));
      if (record !== undefined) rows.set(key, record);
      if (slice.isOver) await slice.next();
      if (this.#isClosed) break;
    }
    return rows;
  }

  /** The row that a note describes (null if deleted); undefined if the file already has it or an operator has removed it. */
  #ifLacking(node: string, key: string, value: string): AnyRecord | null | undefined {
    const { reader } = this.#options;
    const record = recordIn(node, key, value);
    if (record === undefined) return undefined;
    const [kind, id] = splitKey(key);
    const row = key === nodeKey ? reader.node(node) : reader[kind](node, id);
    const ifAgreed = this.#distrustsFile ? row : undefined;
    if (record === null) return row === null ? ifAgreed : null;
    if ("node" in record && reader.isRemoved(node, storedRemoval(record.registration)))
      return undefined;
    const hasForeignTags = "service" in record && record.tagOverride && row && "service" in row;
    return agrees(row, hasForeignTags ? { ...record, tags: row.tags } : record) ? ifAgreed : record;
  }
}
