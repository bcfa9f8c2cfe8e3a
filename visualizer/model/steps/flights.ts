/** Finds what became of each message in a trace: it arrived in time, late or twice, was lost, or never arrived. */
import { Kind } from "../kinds.ts";
import { sideObject, type Trace } from "../trace.ts";

export interface Flight {
  readonly send: number;
  /** Its receive or drop; −1 if there is none. */
  readonly end: number;
  readonly fate: "arrived" | "late" | "overtaken" | "duplicate" | "lost" | "undelivered";
}

/** A message is late if it takes this many times the median. */
const lateFactor = 10;
/** The steps of a shrunk schedule may be 0.2 ms apart, so a shorter wait is only a place in the queue. */
const minLateUs = 10_000;

export function flightsOf({ count, kind, ref, t, node, peer, labels, label }: Trace): Flight[] {
  const tookUs = (i: number): number => (t[i] as number) - (t[ref[i] as number] as number);
  const times: number[] = [];
  for (let i = 0; i < count; i++) if (kind[i] === Kind.recv && ref[i] !== -1) times.push(tookUs(i));
  const medianUs = times.sort((a, b) => a - b)[(times.length - 1) >> 1] ?? 0;
  const flights: Flight[] = [];
  const received = new Set<number>();
  const newest = new Map<string, number>();
  for (let end = 0; end < count; end++) {
    const send = ref[end] as number;
    if (kind[end] === Kind.send && send < 0)
      flights.push({ send: end, end: -1, fate: "undelivered" });
    if (send < 0) continue;
    if (kind[end] === Kind.drop) flights.push({ send, end, fate: "lost" });
    if (kind[end] !== Kind.recv) continue;
    const link = `${peer[end]} ${node[end]} ${labels[label[end] as number]?.plane}`;
    const before = newest.get(link) ?? -1;
    let fate: Flight["fate"] = "arrived";
    if (received.has(send)) fate = "duplicate";
    else if (tookUs(end) > Math.max(minLateUs, lateFactor * medianUs)) fate = "late";
    else if (send < before) fate = "overtaken";
    flights.push({ send, end, fate });
    received.add(send);
    newest.set(link, Math.max(before, send));
  }
  return flights;
}

/** The message itself, which only the trace of a module's protocol has. */
export function dataOf(trace: Trace, send: number): unknown {
  const line = trace.sendLines.get(send);
  return line === undefined ? undefined : sideObject(trace, line)["data"];
}
