/** Keeps the local table `catalog_members` equal to the members in memory, for the view `catalog_health`. */
import { isDeepStrictEqual } from "node:util";
import { unlessThrown } from "../../../../core/base/unless-thrown.ts";
import type { OverlaidTable } from "../../readers/overlay.ts";
import type { Logger } from "../../observe/logger.ts";
import type { MemberInfo, NodeService, Statement } from "../../service/node-service.ts";
import { WriteBehind } from "../write-behind.ts";
import type { TableReader } from "./table-reader.ts";

const tables = new Set(["catalog_members"]);
/** Passed to `mark` instead of an address to compare the whole table, which may hold rows of the last run or rows that SQL wrote. */
const anyRow = "*";
/** The node's own writes are reported too, so comparing at once would read the table for each of them. */
const compareAfterMs = 1000;
const lateMs = 200;

function stateOf({ state, silence }: MemberInfo): string {
  return silence ? "silent" : state;
}

export class MembersTable {
  readonly #members: ReadonlyMap<string, MemberInfo>;
  readonly #reader: TableReader;
  readonly #writes: WriteBehind;
  readonly #unsubscribe: () => void;
  readonly #lateChanged: () => void;
  #timer: NodeJS.Timeout | undefined;
  #lateTimer: NodeJS.Timeout | undefined;
  /** Changes that are still unwritten after `lateMs`, which SQL sees through an overlay instead; null if there are none. */
  late: OverlaidTable | null = null;

  constructor(
    node: Pick<NodeService, "transact" | "onChange">,
    reader: TableReader,
    members: ReadonlyMap<string, MemberInfo>,
    log: Logger,
    lateChanged: () => void,
  ) {
    this.#lateChanged = lateChanged;
    this.#members = members;
    this.#reader = reader;
    this.#writes = new WriteBehind(node, log, {
      statements: (addrs) =>
        (addrs.includes(anyRow) ? this.#differing() : addrs).map((addr) => this.#statement(addr)),
      stored: () => this.late !== null && this.#findLate(),
    });
    const compare = (): void => {
      this.#timer = undefined;
      this.mark(anyRow);
    };
    compare();
    this.#unsubscribe = node.onChange(
      (changes) => {
        if (changes?.some(({ table }) => tables.has(table)) !== false)
          this.#timer ??= setTimeout(compare, compareAfterMs);
      },
      { tables },
    );
  }

  mark(addr: string): void {
    this.#writes.mark(addr);
    this.#lateTimer ??= setTimeout(() => {
      this.#lateTimer = undefined;
      if (this.#writes.hasUnwritten) this.#findLate();
    }, lateMs);
  }

  #findLate(): void {
    // If the read fails, the write fails too, and says why.
    const addrs = unlessThrown(() => this.#differing(), []);
    const rows = addrs
      .flatMap((addr) => this.#members.get(addr) ?? [])
      .map((member) => ({ addr: member.addr, name: member.name, state: stateOf(member) }));
    const hidden = addrs.map((addr) => [addr]);
    const table = { name: "catalog_members", keyColumns: ["addr"], hidden, rows };
    const late = addrs.length === 0 ? null : table;
    if (isDeepStrictEqual(late, this.late)) return;
    this.late = late;
    this.#lateChanged();
  }

  close(): void {
    this.#unsubscribe();
    clearTimeout(this.#timer);
    clearTimeout(this.#lateTimer);
    this.#writes.close();
  }

  #differing(): string[] {
    const sql = "SELECT addr, name, state FROM catalog_members";
    const rows = this.#reader.snapshot(() => this.#reader.all<MemberInfo>(sql));
    const addrs = new Set(this.#members.keys());
    for (const { addr, name, state } of rows) {
      const member = this.#members.get(addr);
      if (member?.name === name && stateOf(member) === state) addrs.delete(addr);
      else addrs.add(addr);
    }
    return [...addrs];
  }

  #statement(addr: string): Statement {
    const member = this.#members.get(addr);
    if (member === undefined)
      return { sql: "DELETE FROM catalog_members WHERE addr = ?", parameters: [addr] };
    const sql = "REPLACE INTO catalog_members (addr, name, state) VALUES (?, ?, ?)";
    return { sql, parameters: [addr, member.name, stateOf(member)] };
  }
}
