/** Checks the failure reports of the watch, the fast detector of silent hosts (WA01, WA07, WA08), against the scenario's faults. */
import type { Address } from "../../core/base/ids.ts";
import type { Notice } from "../../core/node/event.ts";
import type { SwimConfig } from "../../core/swim/config.ts";
import type { Check, CheckContext } from "../host/check.ts";
import type { SimNode } from "../host/node.ts";
import type { Fault, Scenario } from "../scenario/scenario.ts";

/** How often in a minute a silent member may count as responsive again: three times before 30 calm seconds, and three after. */
const mostReturnsPerMinute = 6;
/** A failure report may still be on its way for this long after an outage. */
const travelMs = 3000;

interface Outage {
  readonly fromMs: number;
  readonly untilMs: number;
  readonly hides: (subject: number, observer: number) => boolean;
}

export class Silences implements Check {
  readonly #context: CheckContext;
  readonly #config: SwimConfig;
  /** How many false failure reports are allowed. Undefined if the scenario has faults, such as heavy loss, that excuse any number. */
  readonly #allowed: number | undefined;
  readonly #outages: readonly Outage[];
  /** By observer and member: when the member was taken back in the last minute. */
  readonly #returnsMs = new Map<SimNode, Map<Address, number[]>>();
  /** The time of the first fault other than a slowdown. From then on, it may be right to declare a member down. */
  readonly #firstCutMs: number;
  #falseCount = 0;

  constructor(context: CheckContext, { expect, faults }: Scenario, config: SwimConfig) {
    this.#context = context;
    this.#config = config;
    this.#allowed = expect.falseSilences;
    this.#outages =
      this.#allowed === undefined ? [] : faults.flatMap((one) => outageOf(one, faults) ?? []);
    this.#firstCutMs = Math.min(
      ...faults.filter(({ kind }) => kind !== "slow").map((one) => ("atMs" in one ? one.atMs : 0)),
    );
  }

  noticed(observer: SimNode, notice: Notice): void {
    if (notice.type === "member" && notice.state === "down")
      this.#checkDeath(observer, notice.about);
    if (notice.type !== "silence") return;
    if (notice.silence === null) this.#checkReturn(observer, notice.about);
    else if (notice.silence.cause !== "flapping") this.#checkFailureReport(observer, notice.about);
  }

  dying(node: SimNode): void {
    this.#returnsMs.delete(node);
  }

  get #nowMs(): number {
    return this.#context.kernel.nowUs / 1000;
  }

  #checkFailureReport(observer: SimNode, about: Address): void {
    if (this.#allowed === undefined) return;
    const awayMs = this.#awayMs(observer, about);
    if (awayMs > this.#config.silentAfterMs || ++this.#falseCount <= this.#allowed) return;
    this.#report(observer, `takes ${about} for silent after an outage of ${Math.round(awayMs)} ms`);
  }

  /**
   * Checks that no member is declared down as early as its failure report, since purges, votes and waits act on that. It is also
   * the only thing that takes a service's last instance away (CA10), so overload and packet loss must never cause it.
   */
  #checkDeath(observer: SimNode, about: Address): void {
    const { suspicionFactor, periodMs } = this.#config;
    const awayMs = this.#awayMs(observer, about);
    if (awayMs > 0 && awayMs < (suspicionFactor * periodMs) / 2)
      this.#report(observer, `declares ${about} down after only ${Math.round(awayMs)} ms`);
    else if (this.#allowed === 0 && this.#nowMs < this.#firstCutMs)
      this.#report(observer, `declares ${about} down, although all members can be reached`);
  }

  #checkReturn(observer: SimNode, about: Address): void {
    if (observer.replica?.membership.isPeer(about) !== true) return;
    const byMember = this.#returnsMs.get(observer) ?? new Map<Address, number[]>();
    const earlier = (byMember.get(about) ?? []).filter((atMs) => this.#nowMs - atMs < 60_000);
    this.#returnsMs.set(observer, byMember.set(about, [...earlier, this.#nowMs]));
    if (earlier.length >= mostReturnsPerMinute)
      this.#report(observer, `takes ${about} back ${earlier.length + 1} times in a minute`);
  }

  /** The length so far of the longest outage that hides the member now, or did a moment ago. */
  #awayMs(observer: SimNode, about: Address): number {
    const nowMs = this.#nowMs;
    const current = this.#outages.filter(({ untilMs }) => nowMs <= untilMs + travelMs);
    if (current.length === 0) return 0;
    const subject = this.#context.nodes.findIndex(({ address }) => address === about);
    const lengths = current
      .filter(({ hides }) => hides(subject, observer.n))
      .map(({ fromMs, untilMs }) => Math.min(nowMs, untilMs) - fromMs);
    return Math.max(0, ...lengths);
  }

  #report(observer: SimNode, detail: string): void {
    this.#context.report("silences", observer.n, detail);
  }
}

const endings = { crash: "restart", leave: "restart", pause: "resume", block: "unblock" } as const;

function outageOf(fault: Fault, all: readonly Fault[]): Outage | null {
  const nextMs = (fromMs: number, ends: (other: Fault) => boolean): number =>
    Math.min(
      ...all.flatMap((one) => ("atMs" in one && one.atMs >= fromMs && ends(one) ? one.atMs : [])),
    );
  switch (fault.kind) {
    case "crash":
    case "leave":
    case "pause":
    case "block": {
      const { atMs: fromMs, kind, node } = fault;
      const untilMs = nextMs(
        fromMs,
        (one) => one.kind === endings[kind] && "node" in one && one.node === node,
      );
      return { fromMs, untilMs, hides: (subject) => subject === node };
    }
    case "partition": {
      const { atMs: fromMs, groups } = fault;
      const sideOf = (node: number): number => groups.findIndex((group) => group.includes(node));
      const untilMs = Math.min(
        fault.untilMs ?? Infinity,
        nextMs(fromMs, ({ kind }) => kind === "heal"),
      );
      return {
        fromMs,
        untilMs,
        hides: (subject, observer) => sideOf(subject) !== sideOf(observer),
      };
    }
    default:
      return null;
  }
}
