/**
 * The main thread's side of consensus on locks and agreed keys. It passes on clients' commands, learns the group (the set of
 * voters) from the catalog, and, while this node leads, writes the mirror (the copy of the agreed keys in `catalog_keys`).
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type Command, failure, isForNode, type Result } from "../../../core/agreement/commands.ts";
import { unlessThrown } from "../../../core/base/unless-thrown.ts";
import type { Head } from "../../../core/wire/migration-messages.ts";
import { checkpointKey, groupKey, parseCheckpoint } from "../../../core/agreement/checkpoint.ts";
import { concernsHolders } from "../../../core/agreement/holders.ts";
import { Mirror, type MirrorBatch, parseGroup } from "../../../core/agreement/mirror.ts";
import { type Group, isNewerGroup, isRelated } from "../../../core/agreement/state.ts";
import { endsWithin } from "../../base/process/ends-within.ts";
import type { Catalog } from "../catalog/catalog.ts";
import type { TableReader } from "../catalog/state/table-reader.ts";
import { putKey, removeKey } from "../catalog/statements.ts";
import type { Logger } from "../observe/logger.ts";
import { AgreementCaller, type AskOptions } from "../service/agreement-service.ts";
import type { HostInput, HostOutput } from "./agreement-host.ts";
import { HolderWrites, type WritingNode } from "./holder-writes.ts";

/** Each write of the mirror is a version that the whole fleet stores, so changes are gathered for this long. */
const gatherMs = 50;
const retryMs = 1000;
const warnEveryMs = 10_000;
/** The catalog follows the database within milliseconds, unless the writer is stuck in a later transaction. */
const followMs = 1000;

/** Longer than a node that restarts alone takes to become ready. */
const apartMs = 7000;

/** Waits up to `timeoutMs` for the node to become ready. @returns why it is not, unless it has met another member */
type WhyApart = (timeoutMs: number) => Promise<string | null>;

export class NodeAgreement extends AgreementCaller {
  readonly #send: (input: HostInput) => void;
  readonly #whyApart: WhyApart;
  readonly #log: Logger;
  readonly #holderWrites: HolderWrites;
  #isWrittenDue = false;
  /** Null without `[catalog]`, and while the node starts or stops. */
  catalog: Catalog | null = null;
  /** Set while the node knows that it has missed a reseed (RD16). Its group's locks and keys are then not the cluster's. */
  missedReseed: string | null = null;
  /** The group as the consensus state machine knows it. Unlike the table's, it survives a restore of the database. */
  #known: Group | null = null;
  readonly #table = {
    group: null as Group | null,
    keys: () => this.#storedKeys(),
    get: (key: string) => {
      const row = this.#read((reader) => reader.key(key));
      return row ? { value: row.value, flags: String(row.flags) } : undefined;
    },
  };
  readonly #mirror = new Mirror(this.#table);
  #hasCheckpoint = false;
  #isLeader = false;
  #isWriting = false;
  #repairs = 0;
  #warnedMs = -Infinity;

  constructor(
    send: (input: HostInput) => void,
    whyApart: WhyApart,
    node: WritingNode,
    log: Logger,
  ) {
    super(send);
    const ask: AgreementCaller["ask"] = async (command, options) => {
      // The holder may read the writes through Consul's API or DNS.
      if ("carried" in command && command.carried?.caughtUp !== undefined && this.catalog !== null)
        await endsWithin(this.catalog.shown(), followMs);
      return await super.ask(command, options);
    };
    this.#holderWrites = new HolderWrites(node, ask, log);
    this.#send = send;
    this.#whyApart = whyApart;
    this.#log = log;
  }

  get counters(): Record<string, number> {
    if (this.group === null) return {};
    return {
      agreement_mirror_backlog: this.#mirror.backlog,
      agreement_mirror_repairs_total: this.#repairs,
    };
  }

  follow(catalog: Catalog): void {
    this.catalog = catalog;
    const { state } = catalog;
    const changed = (keys: Iterable<string>): void => {
      if (this.#isLeader) this.#mirror.changed(keys);
      void this.#write();
    };
    state.onChange(({ keys }) => changed(keys.keys()));
    state.groupChanged = () => {
      const group = (this.#table.group = parseGroup(state.groupText));
      if (group !== null) this.#send({ type: "group", group });
      this.#chooseGroup();
      void this.#write();
    };
    state.reservedChanged = (key) => {
      if (key === checkpointKey || key === null) this.#tellCheckpoint();
      changed(key === null ? this.#mirror.allKeys() : [key]);
    };
    state.groupChanged();
    state.reservedChanged(null);
  }

  #tellCheckpoint(): void {
    const row = this.#table.get(checkpointKey);
    if (row === undefined && !this.#hasCheckpoint) return;
    this.#hasCheckpoint = row !== undefined;
    this.#send({ type: "mirror", at: parseCheckpoint(row) ?? undefined });
  }

  /** The keys in `catalog_keys` that may belong to the mirror. */
  #storedKeys(): string[] {
    const sql = "SELECT key FROM catalog_keys WHERE key <> ?";
    return (
      this.#read((reader) => reader.all<{ key: string }>(sql, groupKey))?.map(({ key }) => key) ??
      []
    );
  }

  /** Undefined if the table cannot be read. The catalog reports that, and then that any key may have changed. */
  #read<T>(work: (reader: TableReader) => T): T | undefined {
    const reader = this.catalog?.state.file.reader;
    return unlessThrown(() => reader?.snapshot(() => work(reader)), undefined);
  }

  take(output: HostOutput): void {
    if (output.type === "answer") this.answered(output);
    else if (output.type === "group") {
      // A group with id 0 is the claim of an unfinished `init`. It may be withdrawn, which only the table shows.
      if (output.group.id > 0) this.#known = output.group;
      this.#chooseGroup();
    } else {
      this.#isLeader = output.type === "committed";
      this.#mirror.handle(output);
      void this.#write();
    }
  }

  override async ask(command: Command, options?: AskOptions): Promise<Result> {
    if (this.missedReseed !== null && !isForNode(command))
      return failure("unavailable", `not ready: ${this.missedReseed}`);
    if (this.group === null && !isForNode(command)) {
      const unready = this.catalog?.unready ?? null;
      if (unready !== null) return failure("unavailable", `not ready: ${unready}`);
      await this.catalog?.completing();
      if (this.group === null) return failure("noGroup", "the cluster has no agreement group");
    }
    // AG28. A sole voter needs no other node's answer, so only this check stops it from serving apart from its cluster.
    if (this.group?.voters.length === 1 && !isForNode(command)) {
      const why = await this.#whyApart(apartMs);
      if (why !== null) return failure("unavailable", `not ready: ${why}`);
    }
    if (concernsHolders(command)) return await this.#holderWrites.run(command, options);
    return await super.ask(command, options);
  }

  /** Call before a client learns that this version is committed. The next holder of the client's locks will wait for it. */
  wrote(head: Head): void {
    this.#holderWrites.wrote(head);
    if (this.group === null || this.#isWrittenDue) return;
    this.#isWrittenDue = true;
    setImmediate(() => {
      this.#isWrittenDue = false;
      this.#send({ type: "written", heads: this.#holderWrites.own });
    });
  }

  resign(): void {
    this.#send({ type: "resign" });
  }

  #chooseGroup(): void {
    const { group } = this.#table;
    if (group !== null && !isRelated(group, this.#known ?? group))
      this.#warn(
        { voters: group.voters.map(({ address }) => address) },
        "ignored a group of voters from another init; stop the unwanted group's voters, delete their voter's files, and restart the nodes that used it",
      );
    this.group = group !== null && isNewerGroup(group, this.#known) ? group : this.#known;
  }

  async #write(): Promise<void> {
    if (this.#isWriting || !this.#isLeader) return;
    this.#isWriting = true;
    for (;;) {
      await sleep(gatherMs);
      if (this.catalog === null) break;
      // A database that is catching up would get all keys a second time.
      if (this.catalog.unready !== null) continue;
      const batch = this.#mirror.next();
      if (batch === null) break;
      await this.#commit(this.catalog, batch).catch(async (error: Error) => {
        this.#warn({ why: error.message }, "could not copy agreed keys to catalog_keys; retrying");
        await sleep(retryMs);
      });
      this.#mirror.ended(batch);
    }
    this.#isWriting = false;
  }

  async #commit(catalog: Catalog, { group, rows, repaired }: MirrorBatch): Promise<void> {
    const statements = [...rows].map(([key, row]) =>
      row
        ? putKey({ key, value: Buffer.from(row.value), flags: BigInt(row.flags) })
        : removeKey(key),
    );
    if (group !== null)
      statements.push(
        putKey({ key: groupKey, value: Buffer.from(JSON.stringify(group)), flags: 0n }),
      );
    await catalog.write(statements, { writesMirror: true });
    this.#repairs += repaired.length;
    if (repaired.length > 0)
      this.#warn(
        { keys: repaired.slice(0, 10) },
        "undid writes to agreed keys that bypassed the voters",
      );
  }

  #warn(fields: object, message: string): void {
    if (performance.now() - this.#warnedMs < warnEveryMs) return;
    this.#warnedMs = performance.now();
    this.#log.warn(fields, message);
  }
}
