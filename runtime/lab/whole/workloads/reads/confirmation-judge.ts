/** Checks a node's claims that peers have applied a write, as for `wait=all` (guarantee 13), by querying those peers at once. */
import { Outages } from "../../application/outages.ts";
import type { Stage } from "../../application/stage.ts";
import type { HostedNode } from "../../nodes/hosted-node.ts";
import { notesAt, shows } from "./order-judge.ts";
import type { Note, Waited } from "./reads-report.ts";

/** After this long, a member that is away stops counting for the majority. */
const countedMs = 60_000;

interface Put {
  readonly node: HostedNode;
  readonly number: number;
}

/** The state when a program began a call: each node's boot count, and the writes that the call may be required to see. */
interface Beginning {
  readonly boots: ReadonlyMap<HostedNode, number>;
  readonly wasInMinority: boolean;
  readonly puts: ReadonlyMap<string, Put>;
  /** What each node's own transactions had seen. */
  readonly seen: ReadonlyMap<HostedNode, readonly Note[]>;
}

export class ConfirmationJudge {
  readonly #stage: Stage;
  readonly #outages: Outages;
  readonly #puts = new Map<string, Put>();
  readonly #seen = new Map<HostedNode, readonly Note[]>();
  readonly #writes = new Map<HostedNode, Beginning>();
  readonly #reads = new Map<HostedNode, Beginning>();

  constructor(stage: Stage) {
    this.#stage = stage;
    this.#outages = new Outages(stage.now);
  }

  booted(node: HostedNode): void {
    this.#outages.booted(node);
  }

  beginsWrite(node: HostedNode): void {
    this.#writes.set(node, this.#beginning(node));
  }

  /** Records those of the rows (`notes`) that a transaction has seen which its own host has inserted since it booted. */
  saw(node: HostedNode, notes: readonly Note[]): void {
    this.#seen.set(
      node,
      notes.filter(([id]) => id.includes(` ${node.name}.${node.boot}.`)),
    );
  }

  async waited(node: HostedNode, waited: Waited): Promise<void> {
    const { way, wait, isConfirmed, peers, seen } = waited;
    const { now } = this.#stage;
    const begun = this.#writes.get(node) as Beginning;
    const applied = peers?.applied ?? 1;
    const call = `wait=${wait} through ${way} was ${isConfirmed ? "confirmed" : "answered"} with ${applied} of ${peers?.wanted ?? 1} peers`;
    const report = (kind: string, text: string): void =>
      this.#report(kind, node, `${call}, ${text}`);
    const least = typeof wait === "number" ? wait : this.#leastPeers;
    if (isConfirmed && applied < Math.max(least, peers?.wanted ?? 0))
      return report(typeof wait === "number" ? "confirmation" : "majority", "which are too few");
    const others = now.nodes.filter((other) => other !== node);
    const awaited = isConfirmed ? others.filter((other) => this.#isAwaited(other, waited)) : [];
    const lacking = await Promise.all(others.map((other) => this.#lacking(other, seen, begun)));
    const texts = lacking.filter((text) => text !== null);
    const passedOver = lacking.find(
      (text, i) => text !== null && awaited.includes(others[i] as HostedNode),
    );
    if (others.length - texts.length < applied)
      report("confirmation", `but ${texts.join(", and ")}`);
    else if (passedOver) report("confirmation", `but ${passedOver}`);
    if (wait !== "decided") return;
    const earlier = awaited
      .filter(({ lostDiskAfter }) => lostDiskAfter === null)
      .flatMap((other) => begun.seen.get(other) ?? []);
    const own = earlier.length === 0 ? null : await this.#lacking(node, earlier, begun);
    if (own !== null) report("decided", `but ${own}, which a member had acknowledged before`);
  }

  /** Whether this wait cannot be confirmed without the member. */
  #isAwaited(member: HostedNode, { wait }: Waited): boolean {
    const { now, nowMs } = this.#stage;
    if (!this.#founders.includes(member) || nowMs >= countedMs) return false;
    if (wait === "decided") return !now.hasHad("leave");
    return wait === "all" && this.#isCalm;
  }

  /** Says which of the notes a node lacks. Null if it has all, does not answer, or may have lost some since. */
  async #lacking(
    node: HostedNode,
    wanted: readonly Note[],
    { boots }: Beginning,
  ): Promise<string | null> {
    const notes = await notesAt(node);
    if (notes === null || node.boot !== boots.get(node) || node.wasRebuilt) return null;
    const note = wanted.find(([id, number]) => !shows(notes, id, number));
    return note === undefined ? null : `${node.name} lacks write ${note[1]} (${note[0]})`;
  }

  put(node: HostedNode, key: string, number: number): void {
    this.#puts.set(key, { node, number });
  }

  beginsRead(node: HostedNode): void {
    this.#reads.set(node, this.#beginning(node));
  }

  readConsistently(node: HostedNode, numbers: Readonly<Record<string, number>>): void {
    const { wasInMinority, puts } = this.#reads.get(node) as Beginning;
    if (wasInMinority && this.isInMinority(node))
      return this.#report("majority", node, "a consistent read has succeeded in a minority");
    if (!this.#isCalm) return;
    for (const [key, { node: writer, number }] of puts) {
      if (writer.isRemoved || (numbers[key] ?? 0) >= number) continue;
      const text = `a consistent read has given ${numbers[key]} for ${key}, after ${writer.name} had acknowledged ${number}`;
      return this.#report("consistent", node, text);
    }
  }

  /** Whether a partition keeps the node with less than half of the members. */
  isInMinority(node: HostedNode): boolean {
    const { now } = this.#stage;
    const reached = now.nodes.filter((other) => other !== node && now.reaches(node, other));
    return now.has("partition") && !now.has("link") && reached.length < this.#leastPeers;
  }

  /** Whether every node has known all along that every other one runs. */
  get #isCalm(): boolean {
    return this.#outages.areNone && !this.#stage.now.hasHad("join");
  }

  /** The fewest peers that can complete a majority. Half of the members may suffice, and members that join may not be known yet. */
  get #leastPeers(): number {
    const counted = this.#stage.nowMs < countedMs ? this.#founders.length : 0;
    return Math.ceil(counted / 2) - 1;
  }

  get #founders(): HostedNode[] {
    const { nodes, bridge } = this.#stage.now;
    return nodes.slice(0, bridge.world.scenario.nodes.length).filter(({ isRemoved }) => !isRemoved);
  }

  #beginning(node: HostedNode): Beginning {
    return {
      boots: new Map(this.#stage.now.nodes.map((one) => [one, one.boot])),
      wasInMinority: this.isInMinority(node),
      puts: new Map(this.#puts),
      seen: new Map(this.#seen),
    };
  }

  #report(kind: string, node: HostedNode, text: string): void {
    this.#stage.report("waits", kind, node, text);
  }
}
