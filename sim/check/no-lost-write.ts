/**
 * Checks that no acknowledged write is lost. A version that is on no disk is excused only if its last copy went with a power loss
 * ("torn") or a lost disk; it then counts as `lostWithDisk`. The disk of a node that has left still counts.
 */
import type { ActorId } from "../../core/base/ids.ts";
import type { StoreRequest, StoreResponse } from "../../core/node/event.ts";
import type { Chunk, Store, VersionRange } from "../../core/node/store.ts";
import { VersionSet } from "../../core/sync/version-set.ts";
import type { SimNode } from "../host/node.ts";
import type { DiskFate } from "../scenario/scenario.ts";
import type { Check, CheckContext } from "../host/check.ts";

export class NoLostWrite implements Check {
  lost = 0;
  lostWithDisk = 0;
  readonly #context: CheckContext;
  /** Per node, the versions stored since its last checkpoint, which a power loss would take. */
  readonly #unsafe: VersionRange[][] = [];
  /** Per node that is down, what its disk holds. */
  readonly #onDisk: (VersionSet | null)[] = [];
  readonly #wentWithDisk = new Set<string>();

  constructor(context: CheckContext) {
    this.#context = context;
  }

  committed(node: SimNode, chunks: readonly Chunk[]): void {
    const { actor, version } = chunks[0] as Chunk;
    this.#unsafeOf(node).push({ actor, from: version, to: version });
  }

  stored(node: SimNode, request: StoreRequest, response: StoreResponse): void {
    if (request.type !== "receive" || response.type !== "receive") return;
    const unsafe = this.#unsafeOf(node);
    for (const outcome of [...response.versions, ...(response.late ?? [])]) {
      if (outcome.type !== "applied" && outcome.type !== "quarantined") continue;
      unsafe.push({ actor: outcome.actor, from: outcome.version, to: outcome.version });
    }
    for (const range of request.overwritten) unsafe.push(range);
  }

  checkpointed(node: SimNode): void {
    this.#unsafe[node.n] = [];
  }

  booted(node: SimNode): void {
    // `#unsafe` is kept: a crashed process gets all its data back, but that data is still not checkpointed.
    this.#onDisk[node.n] = null;
  }

  dying(node: SimNode, fate: DiskFate | "left"): void {
    const before = heldBy(node);
    if (fate === "kept") {
      this.#onDisk[node.n] = before;
      return;
    }
    const unsafe = this.#unsafeOf(node);
    this.#unsafe[node.n] = [];
    if (fate === "left") {
      this.#onDisk[node.n] = before;
      return;
    }
    const after = fate === "lost" ? new VersionSet() : heldBy(node);
    if (fate === "torn") for (const range of unsafe) after.remove(range);
    this.#onDisk[node.n] = after;
    const disks = this.#disks();
    for (const { actor, from, to } of before.without(after).ranges()) {
      for (let version = from; version <= to; version++) {
        if (disks.some((held) => held.has(actor, version))) continue;
        this.#wentWithDisk.add(key(actor, version));
      }
    }
  }

  /** `dying` counted the rebuild as a lost disk. This withdraws that excuse, since a rebuild must copy all versions (CT24). */
  rebuilding(_node: SimNode, former: Store, snapshot: Store): () => void {
    const inSnapshot = VersionSet.heldIn(snapshot.holdings());
    const unseen = VersionSet.heldIn(former.holdings()).without(inSnapshot);
    return () => {
      for (const { actor, from, to } of unseen.ranges())
        for (let version = from; version <= to; version++)
          this.#wentWithDisk.delete(key(actor, version));
    };
  }

  #unsafeOf(node: SimNode): VersionRange[] {
    return (this.#unsafe[node.n] ??= []);
  }

  /** The versions that each disk holds at this moment. */
  #disks(): VersionSet[] {
    return this.#context.nodes.map((node) => this.#onDisk[node.n] ?? heldBy(node));
  }

  atEnd(): void {
    const disks = this.#disks();
    let example = "";
    for (const { actor, version, node } of this.#context.history.all) {
      if (disks.some((held) => held.has(actor, version))) continue;
      if (this.#wentWithDisk.has(key(actor, version))) {
        this.lostWithDisk++;
        continue;
      }
      this.lost++;
      example ||= `version ${version} of ${actor.slice(0, 8)}, committed by ${this.#context.nodes[node]?.name}`;
    }
    if (this.lost > 0) {
      this.#context.report(
        "no-lost-write",
        null,
        `${this.lost} acknowledged transactions are held by no node: ${example}`,
      );
    }
  }
}

function heldBy(node: SimNode): VersionSet {
  return VersionSet.heldIn(node.store?.holdings() ?? []);
}

function key(actor: ActorId, version: number): string {
  return `${actor}:${version}`;
}
