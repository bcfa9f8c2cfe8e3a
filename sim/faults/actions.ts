/** What the action of a trigger means for the node that took the step: as plain faults, and in words. */
import type { Fault, Trigger } from "../scenario/scenario.ts";
import type { NodeStep, SimWorld } from "../world/world.ts";

export function faultsOf(trigger: Trigger, { n, peer }: NodeStep, world: SimWorld): Fault[] {
  const { action, disk = "torn", spare = [] } = trigger;
  const atMs = world.kernel.nowUs / 1000;
  // The other end of the message comes first, then the nodes that follow it.
  const others = world.nodes
    .map((_, i) => ((peer ?? n) + i) % world.nodes.length)
    .filter((other) => other !== n && !spare.includes(other));
  const cut = (a: number[], b: number[], oneway = false): Fault[] =>
    others.length === 0 ? [] : [{ kind: "partition", atMs, groups: [a, b], oneway, untilMs: null }];
  switch (action) {
    case "crash":
      return [{ kind: "crash", atMs, node: n, disk }];
    case "blackout":
      return [n, ...others].map((node) => ({ kind: "crash", atMs, node, disk }));
    case "pause":
    case "block":
      return [{ kind: action, atMs, node: n }];
    case "clock":
      return [{ kind: "clock", atMs, node: n, jumpMs: trigger.forMs, untilMs: null }];
    case "isolate":
      return cut([n], others);
    case "mute":
      return cut([n], others, true);
    case "deafen":
      return cut(others, [n], true);
    case "split": {
      const companions = Math.min(others.length - 1, Math.max(1, (others.length - 1) >> 1));
      return cut([n, ...others.slice(0, companions)], others.slice(companions));
    }
    case "unlink":
      return cut([n], others.slice(0, 1));
    case "drop":
    case "delay":
    case "duplicate":
      return [];
  }
}

/** Such as "n1 sends ack to n0, and loses power for 20 ms". */
export function strikeText(
  { action, forMs, afterMs = 0, disk = "torn", heals }: Trigger,
  { n, on, name, peer = n }: NodeStep,
  [fault]: readonly Fault[],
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
  }[action];
  const lastsMs = Math.min(forMs, Math.ceil(scenario.durationMs - kernel.nowUs / 1000));
  const later = afterMs > 0 ? `${afterMs} ms later ` : "";
  return `${names(n)} ${step}, and ${later}${effect} for ${lastsMs} ms${heals ? "; earlier faults end" : ""}`;
}
