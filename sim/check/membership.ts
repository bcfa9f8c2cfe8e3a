/**
 * Checks that membership is accurate and complete after healing: every live node lists every live node as alive, under
 * its current identity, and no other node as alive or suspect.
 */
import type { SimNode } from "../host/node.ts";
import type { Check, CheckContext } from "../host/check.ts";

/** At most this many member lists are compared in full; a list with a digest already seen is skipped. */
const observersCompared = 64;

export class MembershipCheck implements Check {
  readonly #context: CheckContext;

  constructor(context: CheckContext) {
    this.#context = context;
  }

  atEnd(): void {
    // Suspicions may never end while a fault blocks messages.
    if (this.#context.sides) return;
    for (const { node, detail } of membershipProblems(this.#context.nodes)) {
      this.#context.report("membership", node, detail);
    }
  }
}

interface Problem {
  readonly node: number;
  readonly detail: string;
}

/** The first problem of each observer; none when membership is as it should be. */
export function membershipProblems(nodes: readonly SimNode[], atMost = Infinity): Problem[] {
  const live = nodes.filter((node) => node.live && node.replica !== null);
  const digests = new Set<number>();
  const problems: Problem[] = [];
  for (const [i, observer] of live.entries()) {
    const digest = observer.replica?.membership.digest ?? 0;
    // Equal digests mean equal lists, so one list per digest is enough.
    if (digests.has(digest)) continue;
    digests.add(digest);
    if (i >= observersCompared && digests.size > observersCompared) continue;
    const detail = problemOf(observer, nodes);
    if (detail !== null) problems.push({ node: observer.n, detail });
    if (problems.length >= atMost) break;
  }
  return problems;
}

function problemOf(observer: SimNode, nodes: readonly SimNode[]): string | null {
  const membership = observer.replica?.membership;
  if (membership === undefined) return null;
  for (const subject of nodes) {
    const member = membership.memberOf(subject.address);
    const state = member?.state ?? "unknown";
    if (subject.live) {
      if (member === undefined || state !== "alive") {
        return `lists ${subject.name} as ${state}, but it is alive`;
      }
      if (member.epoch !== subject.epoch || member.nodeId !== subject.nodeId) {
        return `knows an old identity of ${subject.name}: epoch ${member.epoch}, not ${subject.epoch}`;
      }
    } else if ((state === "alive" || state === "suspect") && member?.nodeId === subject.nodeId) {
      // The node id must match too, because another node may share the address.
      return `lists ${subject.name} as ${state}, but it is ${subject.runState}`;
    }
  }
  return null;
}
