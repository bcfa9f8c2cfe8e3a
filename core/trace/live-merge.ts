/**
 * Merges live traces into one: from one node over successive connections, and from several nodes at once. Each
 * connection has its own node numbers, message numbers and clock. Here nodes are identified by actor and name, and time
 * runs from the first connection, by the reader's clock. Lines are delayed by the network between node and reader, so
 * lines of several nodes are sorted within a window of `patienceUs`. If both ends of a message are traced, the
 * receiver's event is kept, since it proves that the message arrived. Messages to a traced node that never arrived are
 * not shown.
 */
import { isObject } from "../base/is-object.ts";

type JsonObject = Readonly<Record<string, unknown>>;

/** How long a line waits for earlier ones of other nodes. */
const patienceUs = 250_000;
/** Message numbers of different connections are kept apart by this factor. */
const connectionsApart = 64;

/** The error for a line that is not valid in a live trace. */
export class LiveError extends Error {}

interface Connection {
  readonly source: number;
  readonly id: number;
  /** The offset added to the connection's times. */
  offset: number;
  /** The merged time of its last event. */
  last: number;
  /** Maps the connection's node numbers to those of the merged trace. */
  readonly numbers: Map<number, number>;
  /** The reporting node's number in the merged trace; −1 before the header. */
  self: number;
}

interface Waiting {
  /** The event's time; −1 for the header. */
  readonly t: number;
  readonly event: Readonly<Record<string, unknown>>;
}

export class LiveMerge {
  readonly #several: boolean;
  readonly #byActor = new Map<string, number>();
  readonly #byName = new Map<string, number>();
  readonly #open: (Connection | undefined)[] = [];
  /** By node: the region that it last reported. */
  readonly #regions = new Map<unknown, unknown>();
  /** Nodes that have announced that they are stopping. */
  readonly #stopped = new Set<unknown>();
  /** By node: the hash of its last state. */
  readonly #hashes = new Map<unknown, unknown>();
  /** By node: the members that it takes for silent. */
  readonly #silent = new Map<unknown, Set<unknown>>();
  #nodes = 0;
  #connections = 0;
  #beganUs = -1;
  #lastT = 0;
  #waiting: Waiting[] = [];

  constructor(sources: number) {
    this.#several = sources > 1;
  }

  /** Call when `source` connects. Resets the state of its previous connection. */
  connect(source: number): void {
    const id = this.#connections++;
    this.#open[source] = { source, id, offset: 0, last: 0, numbers: new Map(), self: -1 };
  }

  disconnect(source: number): void {
    this.#open[source] = undefined;
  }

  /**
   * Takes a complete line, without its newline.
   * @throws LiveError
   * @param nowUs the time on the reader's clock, which never goes back.
   */
  take(source: number, text: string, nowUs: number): void {
    const connection = this.#open[source];
    if (connection === undefined || text.trim() === "") return;
    const line = parse(text);
    if (connection.self < 0) this.#header(connection, line, nowUs);
    else this.#event(connection, line);
  }

  /** Adds a note on the node of `source`, if it has sent its header. */
  note(source: number, text: string, nowUs: number): void {
    const { self: n = -1, last = 0 } = this.#open[source] ?? {};
    // If its header was slow to arrive, a node's times run ahead of the reader's clock.
    const t = Math.max(last, Math.round(nowUs - this.#beganUs));
    if (n >= 0) this.#write(t, { k: "note", n, text });
  }

  /** All remaining lines, and an `end` that says whether the connected nodes have the same state hash. */
  end(nowUs: number): string {
    const hashes = new Set(
      this.#open.flatMap((open) =>
        open === undefined || open.self < 0 ? [] : [this.#hashes.get(open.self)],
      ),
    );
    const [hash] = hashes;
    const converged = hashes.size === 1 && typeof hash === "string";
    const rest = this.ready(Infinity);
    this.#write(Math.round(nowUs - this.#beganUs), {
      k: "end",
      converged,
      hash: converged ? hash : "",
    });
    return rest + this.ready(Infinity);
  }

  /** The lines, each with its newline, that no earlier line is expected to precede. */
  ready(nowUs: number): string {
    const until = this.#several ? nowUs - this.#beganUs - patienceUs : Infinity;
    if (this.#several) this.#waiting.sort((a, b) => a.t - b.t);
    let text = "";
    let taken = 0;
    for (const { t, event } of this.#waiting) {
      if (t > until) break;
      taken++;
      // A line that arrives after the window gets the latest time so far: time never runs backwards.
      this.#lastT = Math.max(this.#lastT, t);
      text += `${JSON.stringify(t < 0 ? event : { ...event, t: this.#lastT })}\n`;
    }
    this.#waiting.splice(0, taken);
    return text;
  }

  #header(connection: Connection, line: JsonObject, nowUs: number): void {
    const { trace, nodes, schema } = line;
    if (trace !== 1) throw new LiveError("the first line is not a trace header");
    const list = Array.isArray(nodes) ? nodes.filter(isObject) : [];
    const first = this.#beganUs < 0;
    if (first) this.#beganUs = nowUs;
    connection.offset = Math.round(nowUs - this.#beganUs);
    const known = this.#nodes;
    const described = list.map((node) => ({ ...node, n: this.#meet(connection, node) }));
    connection.self = connection.numbers.get(0) ?? 0;
    if (first) this.#write(-1, { trace: 1, source: "live", options: {}, nodes: described, schema });
    else
      for (const node of described)
        if (node.n >= known) this.#write(connection.offset, { k: "join", ...node });
    // A move to another region begins with a restart, and may be over before the reader has connected again.
    const { region, actor } = list.find(({ n }) => n === 0) ?? {};
    const { self: n, offset } = connection;
    if (this.#regions.has(n) && this.#regions.get(n) !== region)
      this.#write(offset, { k: "move", n, region, actor });
    this.#regions.set(n, region);
    // The node repeats the failure reports that still hold.
    for (const about of this.#silent.get(n) ?? []) this.#write(offset, { k: "cleared", n, about });
    this.#silent.set(n, new Set());
    if (this.#stopped.delete(n)) this.#write(offset, { k: "restart", n, actor });
  }

  /** The merged number of a node that a connection describes. */
  #meet(connection: Connection, { n, name, actor }: JsonObject): number {
    const byActor = typeof actor === "string" && actor !== "" ? actor : null;
    const byName = typeof name === "string" && name !== "" ? name : null;
    let number =
      (byActor === null ? undefined : this.#byActor.get(byActor)) ??
      (byName === null ? undefined : this.#byName.get(byName));
    number ??= this.#nodes++;
    if (byActor !== null) this.#byActor.set(byActor, number);
    if (byName !== null) this.#byName.set(byName, number);
    if (typeof n === "number") connection.numbers.set(n, number);
    return number;
  }

  #event(connection: Connection, line: JsonObject): void {
    const { k, t, m } = line;
    // A node's final line says that it is stopping, or that the reader is too slow.
    if (typeof k !== "string" || k === "error") {
      const { error } = line;
      throw new LiveError(typeof error === "string" ? error : "a line is not a trace event");
    }
    const known = this.#nodes;
    const event: Record<string, unknown> = { ...line };
    if (k === "join") {
      event["n"] = this.#meet(connection, line);
      // The node is already known from another connection.
      if (this.#nodes === known) return;
    } else for (const key of nodeFields(k)) event[key] = this.#number(connection, line[key]);
    if (k === "move") this.#regions.set(event["n"], line["region"]);
    if (k === "leave") this.#stopped.add(event["n"]);
    if (k === "silent") this.#silent.get(event["n"])?.add(event["about"]);
    if (k === "cleared") this.#silent.get(event["n"])?.delete(event["about"]);
    if (k === "state") this.#hashes.set(event["n"], line["hash"]);
    if (k === "send" && this.#tells(connection, event["n"], event["to"])) return;
    if (typeof m === "number")
      event["m"] = m * connectionsApart + (connection.id % connectionsApart);
    connection.last = connection.offset + (typeof t === "number" ? t : 0);
    this.#write(connection.last, event);
  }

  /** True for a message from the node of this connection to a node that reports the arrival itself. */
  #tells({ self }: Connection, from: unknown, to: unknown): boolean {
    return from === self && this.#open.some((other) => other?.self === to && to !== self);
  }

  #number({ numbers }: Connection, n: unknown): unknown {
    return typeof n === "number" ? (numbers.get(n) ?? n) : n;
  }

  #write(t: number, event: Readonly<Record<string, unknown>>): void {
    this.#waiting.push({ t, event });
  }
}

function parse(text: string): JsonObject {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    throw new LiveError("a line is not valid JSON");
  }
  if (!isObject(value)) throw new LiveError("a line is not a trace event");
  return value;
}

/** The fields that hold node numbers, by kind of event. */
function nodeFields(kind: string): readonly string[] {
  switch (kind) {
    case "send":
    case "drop":
      return ["n", "to"];
    case "recv":
    case "snapshot":
      return ["n", "from"];
    case "silent":
      return ["n", "about", "watcher", "witness"];
    case "member":
    case "cleared":
      return ["n", "about"];
    default:
      return ["n"];
  }
}
