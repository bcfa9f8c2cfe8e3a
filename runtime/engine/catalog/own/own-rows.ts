/**
 * Writes this node's service registrations to the local table and to the replicated catalog tables, in one transaction. Each
 * change is also reported as a note (`core/stall`), through which other members can see it while it is not stored yet.
 */
import type { OwnNote } from "../../../../core/stall/own-notes.ts";
import type { Entry } from "../../../../core/catalog/view.ts";
import type { Logger } from "../../observe/logger.ts";
import type { NodeService, Statement } from "../../service/node-service.ts";
import {
  agrees,
  type AnyRecord,
  type CheckRecord,
  type InstanceRecord,
  type NodeRecord,
  worse,
} from "../records.ts";
import type { CatalogState } from "../state/catalog-state.ts";
import { writeRow } from "../statements.ts";
import { noteOf } from "../unstored/note.ts";
import type { TellNotes } from "../unstored/notes.ts";
import { WriteBehind } from "../write-behind.ts";
import {
  type Kind,
  nodeKey,
  type Own,
  type OwnCheck,
  type OwnInstance,
  splitKey,
} from "./definitions.ts";
import { storeHeartbeat, storeRow } from "./stored.ts";

export interface OwnOptions {
  readonly self: NodeRecord;
  readonly node: Pick<NodeService, "transact">;
  readonly state: CatalogState;
  readonly log: Logger;
  /** Hears of each change of a row, and again when it is stored. */
  readonly tell?: TellNotes;
  /** Called when a write has ended with rows that are stored or refused. */
  readonly wrote?: () => void;
}

/** Keys are "KIND:ID". */
interface Registrations {
  readonly instances: ReadonlyMap<string, OwnInstance>;
  readonly checks: ReadonlyMap<string, OwnCheck>;
  /** Also finds one that was removed for good. */
  find(kind: Kind, id: string): Own | undefined;
  /** The keys of each change that a client waits for. */
  awaited(): Iterable<readonly string[]>;
  /** Takes back the awaited changes of these keys. @returns whether there were any */
  undo(keys: readonly string[], why: Error): boolean;
}

export class OwnRows {
  /** Rises with each change that must be written. */
  changes = 0;
  readonly #tell: TellNotes | undefined;
  readonly #unnoted: string[] = [];
  readonly #self: NodeRecord;
  readonly #state: CatalogState;
  readonly #own: Registrations;
  readonly #writes: WriteBehind;
  /** Nobody waits for these: if one is lost, the check only expires sooner after a restart. */
  readonly #heartbeats: WriteBehind;
  /** Rows held back until this node knows that no other member uses its name. Null once it may write under that name. */
  #held: Set<string> | null = new Set([nodeKey]);

  constructor({ self, node, state, log, tell, wrote }: OwnOptions, own: Registrations) {
    this.#tell = tell;
    this.#self = self;
    this.#state = state;
    this.#own = own;
    this.#writes = new WriteBehind(node, log, {
      statements: (keys) => keys.flatMap((key) => this.#statements(key)),
      ties: (keys) => [...own.awaited(), ...keys.map((key) => [key, this.#ownerOf(key)])],
      undo: (keys, why) => own.undo(keys, why),
      fallback: (keys) =>
        keys.flatMap((key) => [...this.#local(key), ...this.#replicated(key, this.#worsened(key))]),
      stored: (keys, version) => {
        this.#note(keys, version ?? 0);
        wrote?.();
      },
      refused: (keys) => {
        this.#note(keys, 0);
        wrote?.();
      },
    });
    this.#heartbeats = new WriteBehind(node, log, {
      statements: (ids) => ids.flatMap((id) => own.checks.get(id) ?? []).map(storeHeartbeat),
    });
  }

  get failure(): string | null {
    return this.#writes.failure;
  }

  get hasUnwritten(): boolean {
    return this.#writes.hasUnwritten;
  }

  /** Writes a row as it is registered, or deletes it if it is not. */
  mark(kind: Kind, id: string): void {
    this.#mark(`${kind}:${id}`);
  }

  markHeartbeat(id: string): void {
    this.#heartbeats.mark(id);
  }

  /** Like `mark`, but leaves a refused row to its next retry. @param key the node's own row if absent */
  repair(key = nodeKey): void {
    if (!this.#writes.isRefused(key)) this.#mark(key);
  }

  /** While `holds` is set, as it is at first, changes go only to the local table, except for checks that get worse. */
  hold(holds: boolean): void {
    if (holds) this.#held ??= new Set();
    else if (this.#held !== null) {
      for (const key of this.#held) this.#mark(key);
      this.#held = null;
      // A stalled member may still show the notes of this node's last run.
      const instances = Array.from(this.#own.instances.keys(), (id) => `instance:${id}`);
      const checks = Array.from(this.#own.checks.keys(), (id) => `check:${id}`);
      this.#note([...instances, ...checks], 0);
    }
  }

  /** Compares a registration with its row in the catalog. */
  compare(key: string): Entry {
    const [kind, id] = splitKey(key);
    const row = (kind === "instance" ? this.#shown.instances : this.#shown.checks).get(id);
    const own = this.#record(kind, id);
    return {
      own: own?.registration ?? null,
      row: row?.registration ?? null,
      isCurrent: own === undefined ? row === undefined : agrees(row, own),
    };
  }

  isNodeCurrent(): boolean {
    return agrees(this.#shownNode, this.#self);
  }

  /** The instance's row. With `tagOverride`, it keeps the tags that others have written since the instance was registered. */
  instanceRecord({ definition, registration }: OwnInstance): InstanceRecord {
    const row = this.#shown.instances.get(definition.id);
    const { tags } =
      definition.tagOverride && row?.registration === registration ? row : definition;
    return { ...definition, tags, node: this.#self.name, registration };
  }

  checkRecord({ definition, registration, status, output }: OwnCheck): CheckRecord {
    const { id, instance, name, notes, probe } = definition;
    const node = this.#self.name;
    return { node, id, instance, name, type: probe.type, status, output, notes, registration };
  }

  /** Resolves when all changes so far are committed or refused. @throws ServiceError; the write is then retried */
  written(): Promise<void> {
    return this.#writes.written();
  }

  close(): void {
    this.#writes.close();
    this.#heartbeats.close();
  }

  get #shown(): CatalogState["own"] {
    return this.#state.own;
  }

  get #shownNode(): NodeRecord | null {
    return this.#state.nodes.get(this.#self.name)?.record ?? null;
  }

  #record(kind: Kind, id: string): InstanceRecord | CheckRecord | undefined {
    const own = this.#own.find(kind, id);
    if (own === undefined || own.source === "removed") return undefined;
    return "status" in own ? this.checkRecord(own) : this.instanceRecord(own);
  }

  /** Ties a check to its instance's key, because an instance that is written without its checks would count as passing. */
  #ownerOf(key: string): string {
    const [kind, id] = splitKey(key);
    const check = this.#own.checks.get(id)?.definition ?? this.#shown.checks.get(id);
    return kind === "check" && check?.instance ? `instance:${check.instance}` : key;
  }

  #statements(key: string): Statement[] {
    this.#held?.add(key);
    return [...this.#local(key), ...this.#replicated(key, this.#published(key))];
  }

  #local(key: string): Statement[] {
    const [kind, id] = splitKey(key);
    return key === nodeKey ? [] : [storeRow(this.#self.name, kind, id, this.#own.find(kind, id))];
  }

  #replicated(key: string, record: AnyRecord | null | undefined): Statement[] {
    return record === undefined ? [] : writeRow(this.#self.name, key, record);
  }

  /** What the catalog's row is to be: null if it is to be deleted, undefined if it is to stay as it is. */
  #published(key: string): AnyRecord | null | undefined {
    if (this.#held !== null) return this.#worsened(key);
    return key === nodeKey ? this.#self : (this.#record(...splitKey(key)) ?? null);
  }

  /** The check's row, if its status got worse. That cannot be held back: peers use this node's rows once they see it alive. */
  #worsened(key: string): CheckRecord | undefined {
    const [kind, id] = splitKey(key);
    if (kind !== "check" || this.#shownNode?.member !== this.#self.member) return undefined;
    const [own, row] = [this.#own.checks.get(id), this.#shown.checks.get(id)];
    if (!own || !row || own.status === "passing") return undefined;
    // What is shown may be this node's own note, which is still to be written.
    if (row.status === own.status) return row;
    const { status, output } = own;
    return worse(row.status, status) === status ? { ...row, status, output } : undefined;
  }

  #mark(key: string): void {
    this.changes++;
    this.#writes.mark(key);
    // Report the notes in a microtask, once the caller has made all its changes.
    if (this.#unnoted.push(key) === 1)
      queueMicrotask(() => this.#note(this.#unnoted.splice(0), null));
  }

  /** @param version null while the rows are not stored */
  #note(keys: readonly string[], version: number | null): void {
    if (this.#tell === undefined || keys.length === 0) return;
    const notes: OwnNote[] = [];
    const withdrawn: string[] = [];
    for (const key of new Set(keys)) {
      const record = this.#writes.isRefused(key) ? this.#worsened(key) : this.#published(key);
      if (record === undefined) withdrawn.push(key);
      else notes.push(noteOf(key, record, version));
    }
    this.#tell(notes, withdrawn);
  }
}
