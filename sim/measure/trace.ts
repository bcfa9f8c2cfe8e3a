/**
 * Writes the trace of a run and keeps its hash. The hash always covers the fields of every event; the text lines are
 * built only if there is a sink.
 */
import { formatHlc } from "../../core/clock/hlc.ts";
import type { MemberState } from "../../core/node/event.ts";
import { hashOfSummary } from "../../core/crdt/state-summary.ts";
import type { Chunk, StoreSummary } from "../../core/node/store.ts";
import type { VersionTracker } from "../../core/sync/version-tracker.ts";
import { messageKinds } from "../../core/wire/kinds.ts";
import { traceCensus, traceChanges } from "../../core/trace/changes.ts";
import { RunningHash } from "../../core/trace/running-hash.ts";
import type {
  DropReason,
  TraceEvent,
  TraceHeader,
  TraceResult,
} from "../../core/trace/trace-event.ts";
import { traceLine } from "../../core/trace/trace-event.ts";
import { type Packet, Payload, planes } from "../network/packet.ts";
import { shortened, traced } from "../scenario/json-values.ts";

/** First word of each kind of event in the hash. */
const codes = {
  send: 1,
  recv: 2,
  drop: 3,
  member: 4,
  commit: 5,
  apply: 6,
  buffer: 7,
  need: 8,
  state: 9,
  other: 10,
} as const;

const dropCodes: Readonly<Record<DropReason, number>> = {
  loss: 1,
  partition: 2,
  cut: 3,
  dead: 4,
  corrupt: 5,
  overflow: 6,
  filter: 7,
};

const memberCodes: Readonly<Record<MemberState, number>> = {
  alive: 1,
  suspect: 2,
  down: 3,
  left: 4,
};

/** The number of each message kind. Anything else hashes as 255. */
const kindCodes = new Map<string, number>(Object.entries(messageKinds));

/** A node's version bookkeeping. */
interface Books {
  /** The version trackers of the tables that all regions replicate, and of the node's regional tables. */
  readonly trackers: readonly VersionTracker[];
  /** Whether some held versions are not applied yet. */
  readonly waiting: boolean;
}

export class SimTrace {
  readonly hash = new RunningHash();
  #sink: ((line: string) => void) | null;
  readonly #actors = new Map<string, number>();

  constructor(sink: ((line: string) => void) | null) {
    this.#sink = sink;
  }

  get written(): boolean {
    return this.#sink !== null;
  }

  /** Adds a reader of all further lines. */
  listen(listener: (line: string) => void): void {
    const sink = this.#sink;
    this.#sink = (line) => {
      sink?.(line);
      listener(line);
    };
  }

  /** Writes a line that only a traced run has. It stays out of the hash, which must not depend on tracing. */
  annotate(event: TraceEvent): void {
    this.#sink?.(traceLine(event));
  }

  header(header: TraceHeader): void {
    const line = traceLine(header);
    this.hash.text(line);
    this.#sink?.(line);
  }

  send(t: number, packet: Packet): void {
    const { hash } = this;
    hash.word(codes.send);
    hash.integer(t);
    hash.word(packet.m);
    hash.word(packet.from);
    hash.word(packet.to * 4 + packet.plane);
    hash.word((kindCodes.get(packet.kind) ?? 255) ^ (packet.bytes.length << 8));
    const json = packet.bytes instanceof Payload ? packet.bytes.json : null;
    if (json !== null) hash.text(json);
    this.#sink?.(
      traceLine({
        t,
        k: "send",
        n: packet.from,
        m: packet.m,
        to: packet.to,
        plane: planes[packet.plane] ?? "swim",
        msg: packet.kind,
        bytes: packet.bytes.length,
        ...(json === null ? {} : { data: traced(json) }),
      }),
    );
  }

  recv(t: number, packet: Packet): void {
    const { hash } = this;
    hash.word(codes.recv);
    hash.integer(t);
    hash.word(packet.m);
    this.#sink?.(
      traceLine({
        t,
        k: "recv",
        n: packet.to,
        m: packet.m,
        from: packet.from,
        plane: planes[packet.plane] ?? "swim",
        msg: packet.kind,
      }),
    );
  }

  drop(t: number, packet: Packet, why: DropReason): void {
    const { hash } = this;
    hash.word(codes.drop);
    hash.integer(t);
    hash.word(packet.m);
    hash.word(dropCodes[why]);
    this.#sink?.(traceLine({ t, k: "drop", n: packet.from, m: packet.m, to: packet.to, why }));
  }

  member(
    t: number,
    n: number,
    about: number,
    state: MemberState,
    inc: number,
    epoch: number,
  ): void {
    const { hash } = this;
    hash.word(codes.member);
    hash.integer(t);
    hash.word(n);
    hash.word(about);
    hash.word(memberCodes[state]);
    hash.integer(inc);
    hash.integer(epoch);
    this.#sink?.(traceLine({ t, k: "member", n, about, state, inc, epoch }));
  }

  commit(t: number, n: number, chunks: readonly Chunk[]): void {
    const first = chunks[0];
    if (first === undefined) return;
    const { hash } = this;
    const { actor, version } = first;
    hash.word(codes.commit);
    hash.integer(t);
    hash.word(n);
    this.#hashActor(actor);
    hash.integer(version);
    hash.integer(first.hlc.ms);
    hash.word(first.hlc.counter);
    for (const chunk of chunks) hash.bytes(chunk.payload);
    if (this.#sink === null) return;
    const hlc = formatHlc(first.hlc);
    const changes = traceChanges(chunks);
    this.#sink(
      traceLine({ t, k: "commit", n, actor, version, hlc, changes, ...traceCensus(chunks) }),
    );
  }

  apply(
    t: number,
    n: number,
    actor: string,
    version: number,
    via: "gossip" | "sync",
    won: number,
    lost: number,
  ): void {
    const { hash } = this;
    hash.word(codes.apply);
    hash.integer(t);
    hash.word(n);
    this.#hashActor(actor);
    hash.integer(version);
    hash.word(via === "gossip" ? 1 : 2);
    hash.word(won);
    hash.word(lost);
    this.#sink?.(traceLine({ t, k: "apply", n, actor, version, via, won, lost }));
  }

  buffer(t: number, n: number, actor: string, version: number, have: number, of: number): void {
    const { hash } = this;
    hash.word(codes.buffer);
    hash.integer(t);
    hash.word(n);
    this.#hashActor(actor);
    hash.integer(version);
    hash.word(have);
    hash.word(of);
    this.#sink?.(traceLine({ t, k: "buffer", n, actor, version, have, of }));
  }

  need(t: number, n: number, actor: string, from: number, to: number): void {
    const { hash } = this;
    hash.word(codes.need);
    hash.integer(t);
    hash.word(n);
    this.#hashActor(actor);
    hash.integer(from);
    hash.integer(to);
    this.#sink?.(traceLine({ t, k: "need", n, actor, from, to }));
  }

  /** Hashes the version tracker's own hash in place of heads and gaps: walking all actors is slow. */
  state(t: number, n: number, summary: StoreSummary, books: Books): void {
    const { hash } = this;
    const { rows } = summary;
    const data = hashOfSummary(summary);
    hash.word(codes.state);
    hash.integer(t);
    hash.word(n);
    hash.word(data.hi);
    hash.word(data.lo);
    hash.word(rows);
    for (const tracker of books.trackers) {
      hash.word(tracker.hash.hi);
      hash.word(tracker.hash.lo);
    }
    if (books.waiting) hash.word(1);
    if (this.#sink === null) return;
    const heads: Record<string, number> = {};
    let gaps = 0;
    for (const { actor, held } of books.trackers.flatMap((tracker) => [...tracker.actors()])) {
      if (held.max === undefined) continue;
      heads[actor] = held.max;
      gaps += held.max - held.count;
    }
    const state = { t, k: "state", n, hash: summary.hash, heads, gaps, rows } as const;
    this.#sink(traceLine(books.waiting ? { ...state, waiting: 1 } : state));
  }

  /** Hashes an actor's full id the first time, and only its number after that. */
  #hashActor(actor: string): void {
    let number = this.#actors.get(actor);
    if (number === undefined) {
      number = this.#actors.size;
      this.#actors.set(actor, number);
      this.hash.text(actor);
    }
    this.hash.word(number);
  }

  /** A new state of a module's protocol. The line is put together as text, since `json` is text already. */
  local(t: number, n: number, json: string): void {
    const short = shortened(json);
    this.#line(
      `{"t":${t},"k":"local","n":${n},"state":${short === json ? json : JSON.stringify(short)}}\n`,
    );
  }

  /** Writes any other event. These are rare enough to be hashed as text. */
  write(event: TraceEvent): void {
    this.#line(traceLine(event));
  }

  /** Writes the last line. Its `result` stays out of the hash, since it depends on who watches the run. */
  end(event: Extract<TraceEvent, { k: "end" }>, result: () => TraceResult): void {
    this.hash.word(codes.other);
    this.hash.text(traceLine(event));
    this.#sink?.(traceLine({ ...event, result: result() }));
  }

  #line(line: string): void {
    this.hash.word(codes.other);
    this.hash.text(line);
    this.#sink?.(line);
  }
}
