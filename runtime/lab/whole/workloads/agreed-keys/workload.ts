/** A simulated workload that checks agreed keys: they are linearizable, writes are durable, and a failed write has no effect. */
import { checkLinearizable } from "../../../../../sim/history/linearizable.ts";
import type { Operation } from "../../../../../sim/history/operation.ts";
import { timeoutSignal } from "../../../os/builtins/timers.ts";
import { Outages } from "../../application/outages.ts";
import type { Stage } from "../../application/stage.ts";
import type { Judge, Origin, Workload } from "../../application/workload.ts";
import { within } from "../../hosts/cluster.ts";
import type { HostedNode } from "../../nodes/hosted-node.ts";
import { consulModel } from "./model.ts";
import { type Answered, type Asked, type KeysReport, receiptPrefix } from "./reports.ts";
import { startVoters, VotersProgress } from "./voters.ts";

export const agreedKeys: Workload<KeysReport> = {
  tables: [],
  programs: { client: new URL("./keys-client.ts", import.meta.url) },
  judge: (stage) => new KeysJudge(stage),
};

/** Each unknown outcome can double the checker's work. A history that needs more than this stays unjudged. */
const budget = 300_000;
/** As long as the voters may take to serve again after an outage. */
const listedWithinMs = 30_000;

interface Call extends Asked, Origin {
  answer?: Answered & { readonly atMs: number };
}

class KeysJudge implements Judge<KeysReport> {
  readonly #stage: Stage;
  readonly #outages: Outages;
  readonly #progress: VotersProgress;
  readonly #calls = new Map<string, Call>();
  /** The writes of receipts (keys that nothing overwrites), by key. One is removed once a violation is reported for it. */
  readonly #receipts = new Map<string, Call>();

  constructor(stage: Stage) {
    this.#stage = stage;
    this.#outages = new Outages(stage.now);
    this.#progress = new VotersProgress(stage, this.#outages);
  }

  prepare(): Promise<void> {
    return startVoters(this.#stage);
  }

  booted(node: HostedNode): void {
    this.#outages.booted(node);
    this.#progress.booted(node);
  }

  heard(report: KeysReport, from: Origin): void {
    if ("asked" in report) {
      const call = { ...report.asked, ...from };
      this.#calls.set(report.id, call);
      if (call.receipt !== undefined) this.#receipts.set(call.receipt, call);
      return this.#progress.asked(report.id, `request for an agreed key (${call.sort})`, from);
    }
    const call = this.#calls.get(report.id) as Call;
    const { outcome, status, text, receipts } = report.answered;
    call.answer = { ...report.answered, atMs: from.atMs };
    // A lock that is not granted yet is no error.
    const isError = outcome !== "ok" && status !== 200 && status !== 409;
    this.#progress.answered(report.id, isError ? `${status} ${text}` : null);
    if (receipts !== undefined) this.#judgeReceipts(call, new Set(receipts));
  }

  round(): void {
    this.#progress.round();
  }

  async finish(): Promise<void> {
    await this.#listReceipts();
    const history = [...this.#calls.values()].flatMap(operationsOf);
    const found = checkLinearizable(consulModel, history, { budget });
    if (found.verdict === "violation")
      this.#stage.report("agreed-keys", "not-linearizable", null, found.text);
  }

  /** Writes are also lost if the voters never serve again. A program that has restarted would only wait for them. */
  async #listReceipts(): Promise<void> {
    const { now, nowMs: atMs } = this.#stage;
    const node = now.members.find((one) => this.#progress.mustServe(one));
    if (node === undefined) return;
    let last = "";
    const isOver = async (): Promise<boolean> => {
      const init = { signal: timeoutSignal(10_000) };
      const reply = await node.host.consul("GET", `/v1/kv/${receiptPrefix}?keys`, undefined, init);
      last = reply.toString();
      if (reply.status !== 200 && reply.status !== 404) return !this.#progress.mustServe(node);
      this.#judgeReceipts({ node, atMs }, new Set(reply.status === 200 ? reply.json : []));
      return true;
    };
    if (await within(listedWithinMs, isOver)) return;
    const text = `for ${listedWithinMs / 1000} s, the acknowledged writes could not be read: ${last}`;
    this.#stage.report("agreed-keys", "lost-write", node, text);
  }

  #judgeReceipts(listing: Omit<Origin, "boot">, listed: ReadonlySet<string>): void {
    for (const [key, { answer, node }] of this.#receipts) {
      const report = (kind: string, what: string): void => {
        this.#receipts.delete(key);
        const text = `the write of ${key} at ${node.name} ${what}`;
        this.#stage.report("agreed-keys", kind, listing.node, text);
      };
      if (answer?.outcome === "fail" && listed.has(key))
        report("failed-write", `has taken effect, but was answered with "${answer.text}"`);
      if (answer?.outcome === "ok" && answer.atMs < listing.atMs && !listed.has(key))
        report("lost-write", `was acknowledged at ${answer.atMs} ms, but a later listing lacks it`);
    }
  }
}

/** Empty if the call tells the model nothing. */
function operationsOf({ sort, input, node, atMs, answer }: Call, id: number): Operation[] {
  const { outcome = "unknown", value = input ?? null, result, atMs: end = null } = answer ?? {};
  if (value === null) return [];
  const op = sort === "read" ? "read" : value.op;
  return [{ id, client: node.name, op, value, result, start: atMs, end, outcome }];
}
