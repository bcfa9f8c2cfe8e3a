/** Turns the action of a trigger (a fault that strikes when a node takes a given protocol step) into plain faults, and into text. */
import type { Packet } from "../network/packet.ts";
import type { Fault, Trigger } from "../scenario/scenario.ts";
import type { NodeStep, SimWorld } from "../world/world.ts";

/** How many late messages a text names. */
const maxNamed = 3;

export function faultsOf(trigger: Trigger, { n, peer }: NodeStep, world: SimWorld): Fault[] {
  const { action, disk = "torn", spare = [] } = trigger;
  const struck = (trigger.nodes ?? [n]).filter((node) => !spare.includes(node));
  const atMs = world.kernel.nowUs / 1000;
  // The other end of the message comes first, then the nodes that follow it.
  const others = world.nodes
    .map((_, i) => ((peer ?? n) + i) % world.nodes.length)
    .filter((other) => !struck.includes(other) && !spare.includes(other));
  const cut = (a: number[], b: number[], oneway = false): Fault[] =>
    a.length === 0 || b.length === 0
      ? []
      : [{ kind: "partition", atMs, groups: [a, b], oneway, untilMs: null }];
  switch (action) {
    case "crash":
      return struck.map((node) => ({ kind: "crash", atMs, node, disk }));
    case "blackout":
      return [n, ...others].map((node) => ({ kind: "crash", atMs, node, disk }));
    case "pause":
    case "block":
      return struck.map((node) => ({ kind: action, atMs, node }));
    case "clock":
      return struck.map((node) => ({
        kind: "clock",
        atMs,
        node,
        jumpMs: trigger.forMs,
        untilMs: null,
      }));
    case "isolate":
      return cut(struck, others);
    case "mute":
      return cut(struck, others, true);
    case "deafen":
      return cut(others, struck, true);
    case "split": {
      const companions = Math.min(others.length - 1, Math.max(1, (others.length - 1) >> 1));
      return cut([n, ...others.slice(0, companions)], others.slice(companions));
    }
    case "unlink":
      return cut([n], others.slice(0, 1));
    case "drop":
    case "delay":
    case "duplicate":
    case "hold":
    case "release":
    case "replay":
      return [];
  }
}

/** Such as "n1 sends ack to n0, and loses power for 20 ms". */
export function strikeText(
  { action, forMs, afterMs = 0, disk = "torn", heals, nodes: struck, message }: Trigger,
  { n, on, name, peer = n }: NodeStep,
  [fault]: readonly Fault[],
  late: readonly Packet[],
  { nodes, scenario, kernel }: SimWorld,
): string {
  const names = (...group: number[]): string => group.map((i) => nodes[i]?.name).join(" ");
  const [near = [], far = []] = fault?.kind === "partition" ? fault.groups : [];
  const step = {
    receive: `${afterMs > 0 ? "receives" : "is about to receive"} ${name} from ${names(peer)}`,
    request: `is asked to ${name || "serve a request"}`,
    send: `sends ${name} to ${names(peer)}`,
    reply: name === "refusal" ? "refuses a request" : `replies to ${name || "a request"}`,
    write: `writes ${name || "to its disk"}`,
    sync: "has synced its disk",
    state: name.includes("=") ? `reaches ${name}` : `changes its ${name || "state"}`,
  }[on];
  const crashes = { kept: "crashes", torn: "loses power", lost: "loses its disk and is down" }[
    disk
  ];
  const lateText = late
    .slice(0, maxNamed)
    .map(({ kind, from, sentUs }) => `${names(from)}'s ${kind} of ${Math.round(sentUs / 1000)} ms`)
    .concat(late.length > maxNamed ? `${late.length - maxNamed} more` : [])
    .join(", ");
  const effect = {
    crash: crashes,
    blackout: `every node ${crashes}`,
    pause: "is paused",
    block: "its network freezes",
    clock: `its wall clock is ${forMs} ms ahead`,
    isolate: "is cut off",
    mute: "cannot send",
    deafen: "cannot receive",
    split: `the network is cut into ${names(...near)} | ${names(...far)}`,
    unlink: `is cut off from ${names(...far)}`,
    drop: "loses such messages",
    delay: "such messages are delayed",
    duplicate: "copies of such messages stay in the network",
    hold: `has its ${message === undefined ? "" : `${message} `}messages held`,
    release: `at last receives ${lateText}`,
    replay: `again receives ${lateText}`,
  }[action];
  const lastsMs = Math.min(forMs, Math.ceil(scenario.durationMs - kernel.nowUs / 1000));
  const later = afterMs > 0 ? `${afterMs} ms later ` : "";
  const group = struck && (struck.length > 1 ? `the group ${names(...struck)}` : names(...struck));
  const whose = group === undefined ? effect : group + ` ${effect}`.replace(/^ its /, "'s ");
  const lasts = late.length > 0 ? "" : ` for ${lastsMs} ms`;
  return `${names(n)} ${step}, and ${later}${whose}${lasts}${heals ? "; earlier faults end" : ""}`;
}
