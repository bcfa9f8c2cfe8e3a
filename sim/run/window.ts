/** Measures a time window of a simulated run: what is sent in it, and how long the writes and calls that begin in it take. */
import type { ActorId } from "../../core/base/ids.ts";
import type { StoreRequest, StoreResponse } from "../../core/node/event.ts";
import type { Chunk } from "../../core/node/store.ts";
import type { Check } from "../host/check.ts";
import type { SimNode } from "../host/node.ts";
import type { Call } from "../module/api.ts";
import type { Packet } from "../network/packet.ts";
import type { WindowReport } from "../measure/result.ts";
import { timesOf } from "../measure/times.ts";
import type { WindowSpec } from "../scenario/scenario.ts";
import { Traffic } from "../network/traffic.ts";
import type { SimWorld } from "../world/world.ts";

interface Write {
  readonly atUs: number;
  /**
   * 1 for each node that has received the version. A node that joins later, or gets it again after losing its disk,
   * does not count.
   */
  readonly had: Uint8Array;
  /** When the latest node received the version; −1 until a node other than its actor has it. */
  lastUs: number;
}

export class WindowMeter implements Check {
  readonly #world: SimWorld;
  readonly #span: WindowSpec;
  readonly #traffic = new Traffic();
  readonly #writes = new Map<ActorId, Map<number, Write>>();

  constructor(world: SimWorld, span: WindowSpec) {
    this.#world = world;
    this.#span = span;
  }

  #contains(atMs: number): boolean {
    return atMs >= this.#span.fromMs && atMs < this.#span.toMs;
  }

  sent({ plane, kind, bytes }: Packet): void {
    if (this.#contains(this.#world.kernel.nowUs / 1000))
      this.#traffic.count(plane, kind, bytes.length);
  }

  committed(node: SimNode, chunks: readonly Chunk[], again = false): void {
    const atUs = this.#world.kernel.nowUs;
    if (again || !this.#contains(atUs / 1000)) return;
    const { actor, version } = chunks[0] as Chunk;
    const had = new Uint8Array(this.#world.nodes.length);
    had[node.n] = 1;
    if (!this.#writes.has(actor)) this.#writes.set(actor, new Map());
    this.#writes.get(actor)?.set(version, { atUs, had, lastUs: -1 });
  }

  stored(node: SimNode, request: StoreRequest, response: StoreResponse): void {
    if (request.type !== "receive" || response.type !== "receive") return;
    for (const { type, actor, version } of [...response.versions, ...(response.late ?? [])]) {
      if (type === "applied") this.#arrived(node, actor, version);
    }
    for (const { actor, from, to } of request.overwritten) {
      for (let version = from; version <= to; version++) this.#arrived(node, actor, version);
    }
  }

  #arrived({ n }: SimNode, actor: ActorId, version: number): void {
    const write = this.#writes.get(actor)?.get(version);
    if (write?.had[n] !== 0) return;
    write.had[n] = 1;
    write.lastUs = this.#world.kernel.nowUs;
  }

  /** @param calls null if the run has no clients */
  report(calls: readonly Call[] | null): WindowReport {
    const { fromMs, toMs } = this.#span;
    const traffic = this.#traffic;
    const writes = [...this.#writes.values()].flatMap((versions) => [...versions.values()]);
    const nodeSeconds = (this.#world.scenario.nodes.length * (toMs - fromMs)) / 1000;
    const made = calls?.filter(({ startMs }) => this.#contains(startMs));
    const ok = made?.filter(({ answer }) => answer?.ok === true) ?? [];
    const callUs = ok.map(({ startMs, endMs }) => Math.round(((endMs as number) - startMs) * 1000));
    return {
      fromMs,
      toMs,
      messages: traffic.totalMessages,
      bytes: traffic.totalBytes,
      bytesPerNodeSec: Math.round((traffic.totalBytes / nodeSeconds) * 10) / 10,
      planes: traffic.planes,
      writes: writes.length,
      spread: timesOf(writes.flatMap(({ atUs, lastUs }) => (lastUs < 0 ? [] : [lastUs - atUs]))),
      ...(made && { calls: { made: made.length, ok: ok.length, ...timesOf(callUs) } }),
    };
  }
}
