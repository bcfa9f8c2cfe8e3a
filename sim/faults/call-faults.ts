/** Carries out the faults of the kind `call`, which strike while a client's call is in flight. */
import type { CallFault, Fault } from "../scenario/scenario.ts";
import type { SimWorld } from "../world/world.ts";

/** A point in a call at which a fault can strike: its request, its answer, or a change sent to a live query. */
export interface CallMoment {
  readonly on: CallFault["on"];
  readonly id: number;
  /** The node that is asked. */
  readonly node: number;
  readonly client: string;
  readonly op: string;
  /** The call's route and SQL. */
  readonly text: string;
  /** The same for all calls that one place in a program makes. */
  readonly shape: string;
  /** Absent if the client is not a simulated program with its own process. */
  readonly program?: { readonly name: string; readonly host: number };
  readonly holdsLock?: boolean;
}

/** What can become of a request or an answer. Exactly one is called, at once or in a later event. */
export interface Passage {
  pass(): void;
  lose(): void;
}

interface FaultsPort {
  inject(fault: Fault): number | null;
  /** Puts the fault itself in force. @returns the id that lifts it */
  begin(fault: CallFault, lifted: () => void): number;
  lift(id: number): void;
  struck(): void;
}

interface Armed {
  readonly fault: CallFault;
  readonly shapes: Set<string>;
  passed: number;
  strikes: number;
}

export class CallFaults {
  readonly #world: SimWorld;
  readonly #faults: FaultsPort;
  readonly #armed = new Map<number, Armed>();
  /** The moments at which a `drop` that is still in force has struck. */
  readonly #dropped = new Set<CallMoment>();

  constructor(world: SimWorld, faults: FaultsPort) {
    this.#world = world;
    this.#faults = faults;
  }

  /** Whether `reach` can do anything but let a call pass. */
  get isWaiting(): boolean {
    return this.#armed.size + this.#dropped.size > 0;
  }

  arm(id: number, fault: CallFault): void {
    this.#armed.set(id, { fault, shapes: new Set(), passed: 0, strikes: 0 });
  }

  disarm(id: number): void {
    this.#armed.delete(id);
  }

  /** Call when the faults end. */
  stop(): void {
    this.#armed.clear();
  }

  /** Decides the fate of a request or an answer. Call it only in a simulator event in which a fault may begin. */
  reach(moment: CallMoment, passage: Passage): void {
    if (this.#dropped.values().some((earlier) => isLike(earlier, moment))) return passage.lose();
    for (const [id, armed] of this.#armed) {
      if (!isDue(armed, moment) || !this.#strike(armed.fault, moment, passage)) continue;
      if (++armed.strikes === (armed.fault.times ?? 1)) this.#armed.delete(id);
      return;
    }
    passage.pass();
  }

  /** Returns false if the action does not apply now, and has left the passage alone. */
  #strike(fault: CallFault, moment: CallMoment, passage: Passage): boolean {
    const world = this.#world;
    const { action, forMs } = fault;
    // A client without a process cannot be paused, but delaying its answer has the same effect.
    const isStandIn = action === "pause-program" && moment.program === undefined;
    if (isStandIn && moment.on === "request") return false;
    const isHeld = action === "delay" || isStandIn;
    let id: number | null;
    if (isHeld) id = this.#faults.begin(fault, () => world.after(0, () => passage.pass()));
    else if (action === "drop") {
      this.#dropped.add(moment);
      id = this.#faults.begin(fault, () => this.#dropped.delete(moment));
    } else {
      const plain = plainFault(fault, moment, world);
      id = plain === null ? null : this.#faults.inject(plain);
      if (id !== null) this.#faults.struck();
    }
    if (id === null) return false;
    const text = strikeText(fault, moment, world);
    const { node: n, id: call } = moment;
    world.trace.write({ t: world.kernel.nowUs, k: "note", n, client: "trigger", text, call });
    world.after(forMs * 1000, () => this.#faults.lift(id));
    const isUnheard = action === "kill-program" && moment.on !== "request";
    if (action === "drop" || action === "crash" || isUnheard) passage.lose();
    else if (!isHeld) passage.pass();
    return true;
  }
}

/** A statement or a route without its literals and ids. */
export function shapeOf(text: string): string {
  return text.replace(/'(?:[^']|'')*'|\b[\da-f-]*\d[\da-f-]*\b/g, "?");
}

function isLike(a: CallMoment, b: CallMoment): boolean {
  return a.on === b.on && a.node === b.node && a.client === b.client && a.shape === b.shape;
}

/** Counts the call if it is one that the fault waits for. */
function isDue(armed: Armed, moment: CallMoment): boolean {
  const { on, op = moment.op, match = "", client, nodes, distinct, skip = 0 } = armed.fault;
  if (on !== moment.on || op !== moment.op) return false;
  if (!moment.text.includes(match) || nodes?.includes(moment.node) === false) return false;
  if (armed.fault.holdsLock === true && moment.holdsLock !== true) return false;
  // Copies of a client are named as in `buyer/2`, and programs as in `worker@n0`.
  const names = [moment.client, moment.program?.name ?? moment.client.replace(/\/\d+$/, "")];
  if (client !== undefined && !names.includes(client)) return false;
  if (distinct === true) {
    if (armed.shapes.has(moment.shape)) return false;
    armed.shapes.add(moment.shape);
  }
  return ++armed.passed > skip;
}

function plainFault(
  { action, disk = "kept" }: CallFault,
  { node, program }: CallMoment,
  { nodes, kernel }: SimWorld,
): Fault | null {
  const atMs = kernel.nowUs / 1000;
  switch (action) {
    case "crash":
      return { kind: action, atMs, node, disk };
    case "pause":
      return { kind: action, atMs, node };
    case "isolate": {
      const others = nodes.flatMap(({ n }) => (n === node ? [] : n));
      if (others.length === 0) return null;
      return { kind: "partition", atMs, groups: [[node], others], oneway: false, untilMs: null };
    }
    case "pause-program":
    case "kill-program": {
      if (program === undefined) return null;
      const fault = { kind: action, atMs, node: program.host, program: program.name };
      return action === "kill-program" ? fault : { ...fault, untilMs: null };
    }
    case "drop":
    case "delay":
      return null;
  }
}

/** Such as "n0 is about to answer worker@n0, and crashes for 2000 ms". */
function strikeText(
  { action, forMs, disk = "kept" }: CallFault,
  { on, node, client }: CallMoment,
  { nodes, scenario, kernel }: SimWorld,
): string {
  const name = nodes[node]?.name;
  const lastsMs = Math.min(forMs, Math.ceil(scenario.durationMs - kernel.nowUs / 1000));
  const lasts = `for ${lastsMs} ms`;
  const when = {
    request: `${client} sends a request to ${name}`,
    answer: `${name} is about to answer ${client}`,
    change: `${name} is about to send a change to ${client}`,
  }[on];
  const crashes = { kept: "crashes", torn: "loses power", lost: "loses its disk" }[disk];
  const effect = {
    drop: `the ${on} is lost${lastsMs > 0 ? `, as are those like it ${lasts}` : ""}`,
    delay: `the ${on} is delayed ${lasts}`,
    crash: `${name} ${crashes}, and is down ${lasts}`,
    isolate: `${name} is cut off from the other nodes ${lasts}`,
    pause: `${name} is paused ${lasts}`,
    "pause-program": `${client} is paused ${lasts}`,
    "kill-program": `${client} is killed`,
  }[action];
  return `${when}, and ${effect}`;
}
