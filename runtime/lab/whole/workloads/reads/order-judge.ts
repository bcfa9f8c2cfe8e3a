/** Checks each read of the workload `reads`: a node's writes appear in order (guarantee 8), and no row is partial (guarantee 9). */
import { getOrAdd } from "../../../../../core/base/get-or-add.ts";
import { timeoutSignal } from "../../../os/builtins/timers.ts";
import type { Stage } from "../../application/stage.ts";
import type { HostedNode } from "../../nodes/hosted-node.ts";
import { allNotes, type Note, type Versions } from "./reads-report.ts";

interface Write {
  readonly id: string;
  readonly number: number;
  /** Set when the write is acknowledged. */
  actor?: string;
  version?: number | null;
}

/** Whether the notes (the rows of the test tables) show this write, or a later one that has overwritten it. */
export function shows(notes: readonly Note[], id: string, number: number): boolean {
  return notes.some((note) => note[0] === id && note[1] >= number);
}

/** The notes at a node, as a client on its host gets them; null if the node does not answer. */
export async function notesAt(node: HostedNode, headers = {}): Promise<Note[] | null> {
  const init = { headers, signal: timeoutSignal(6000) };
  const { status, text } = await node.host.post("/v1/queries", allNotes, init);
  const lines = (status === 200 ? text.trim().split("\n") : []).map((line) => JSON.parse(line));
  return lines.at(-1)?.eoq === undefined ? null : lines.slice(1, -1).map(({ row }) => row[1]);
}

export class OrderJudge {
  readonly #stage: Stage;
  /** All writes that have begun, keyed by the row's id and the write's number. */
  readonly #writes = new Map<string, Write>();
  /** Each actor's acknowledged writes. Each has begun after the one before it was acknowledged. */
  readonly #acknowledged = new Map<string, Write[]>();
  readonly #lastBegun = new Map<HostedNode, Write>();

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  begun(node: HostedNode, id: string, number: number): void {
    const write = { id, number };
    this.#writes.set(`${id} ${number}`, write);
    this.#lastBegun.set(node, write);
  }

  acknowledged(node: HostedNode, actor: string, version: number | null): void {
    const write = Object.assign(this.#lastBegun.get(node) as Write, { actor, version });
    getOrAdd(this.#acknowledged, actor, () => []).push(write);
    if (version !== null) void this.#readElsewhere(node, actor, version);
  }

  /** Reads the write at another node with a minimum version, as a user's next request might, even across a partition. */
  async #readElsewhere(writer: HostedNode, actor: string, version: number): Promise<void> {
    const { now, rng } = this.#stage;
    const others = now.members.filter((node) => node !== writer && now.runs(node));
    const node = others[rng.below(others.length + 1)];
    if (node === undefined) return;
    const notes = await notesAt(node, { "x-patina-min-version": `${actor}:${version}` });
    if (notes !== null) this.read(node, "HTTP", notes, { [actor]: version });
  }

  read(node: HostedNode, way: string, notes: readonly Note[], least: Versions = {}): void {
    const report = (kind: string, text: string): void =>
      this.#stage.report("write-order", kind, node, `${way} has ${text}`);
    const shown = new Set<Write>();
    for (const note of notes) {
      const [id, number, body, reply] = note;
      const write = this.#writes.get(`${id} ${number}`);
      const isReply = reply === null || this.#stage.now.nodes.some(({ name }) => name === reply);
      if (write === undefined || body !== `of ${id}` || !isReply)
        return report("partial-row", `shown a row that nobody wrote: ${JSON.stringify(note)}`);
      shown.add(write);
    }
    for (const [actor, writes] of this.#acknowledged) {
      const missing = writes.findIndex(({ id, number }) => !shows(notes, id, number));
      if (missing < 0) continue;
      const [lacked, later] = [nameOf(writes[missing] as Write), writes.slice(missing)];
      const early = later.find((write) => shown.has(write));
      if (early !== undefined)
        return report("order", `shown ${nameOf(early)} without the same node's earlier ${lacked}`);
      if (later.some(({ version }) => (version ?? Infinity) <= (least[actor] ?? 0)))
        return report(
          "min-version",
          `lacked ${lacked}, although it was to include version ${least[actor]} of its node`,
        );
    }
  }

  /** Call for a read at the node that has taken the program's last write, after that write. */
  readAfterWrite(node: HostedNode, way: string, notes: readonly Note[]): void {
    const write = this.#lastBegun.get(node);
    if (write?.actor === undefined || shows(notes, write.id, write.number)) return;
    this.#stage.report(
      "write-order",
      "own-write",
      node,
      `${way} has lacked the program's own ${nameOf(write)}`,
    );
  }

  booted(node: HostedNode): void {
    this.#lastBegun.delete(node);
  }
}

function nameOf({ id, number }: Write): string {
  return `write ${number} (${id})`;
}
