/** Runs the built-in test application (a scenario's `application`): its workloads run on every host, and are checked each second. */
import type { Rng } from "../../../../core/base/rng.ts";
import type { HostFault, Variant } from "../../../../sim/scenario/host-faults.ts";
import { tablesOf } from "../../../../sim/scenario/parse-schemas.ts";
import { usualWorkloads, workloadNames } from "../../../../sim/scenario/workloads.ts";
import { sleep } from "../../os/builtins/timers.ts";
import { ports } from "../hosts/host.ts";
import { within } from "../hosts/cluster.ts";
import type { Circumstances } from "../nodes/circumstances.ts";
import { whyUnsettled } from "../nodes/final-checks.ts";
import { type Lift, untilLifted } from "../nodes/host-faults.ts";
import type { HostedNode } from "../nodes/hosted-node.ts";
import type { Programs } from "../programs/programs.ts";
import { workloads } from "./list.ts";
import { checkAgreement } from "../application/agreement.ts";
import { Operator } from "../application/operator.ts";
import { commonTables, firstItem } from "../application/schema.ts";
import { fillStatements, spareTables } from "../application/sizes.ts";
import { type ApplicationOptions, Stage } from "../application/stage.ts";
import type { Judge, Workload } from "../application/workload.ts";

const roundMs = 1000;
/** The programs go on after `durationMs` until every check is decided: for at least, and at most, this long. */
const aftermathMs = { least: 3000, most: 60_000 };
const tokenPollMs = 200;

/** Programs may fail over to another host's node. The simulated network has no eavesdropper. */
export const applicationSettings = {
  "api.addr": `0.0.0.0:${ports.api}`,
  "api.plaintext": "force",
} as const;

interface Part {
  readonly workload: Workload<unknown>;
  readonly stage: Stage;
  readonly judge: Judge<unknown>;
}

type Choice = Pick<ApplicationOptions, "workloads" | "sizes">;

function namesOf({ workloads: chosen = usualWorkloads }: Choice) {
  return workloadNames.filter((name) => chosen.includes(name));
}

export function tablesOfApplication(options: Choice): string[] {
  const own = namesOf(options).flatMap((name) => workloads[name].tables);
  return [...commonTables, ...own, ...spareTables(options.sizes)];
}

/** Apart from `begin`, call its methods on the outside thread, which drives the simulation. */
export class Application {
  isOver = false;
  readonly #now: Circumstances;
  readonly #operator: Operator;
  readonly #parts: readonly Part[];
  readonly #tables: readonly string[];
  readonly #sizes: Choice["sizes"];
  #isStopped = false;

  constructor(now: Circumstances, programs: Programs, options: ApplicationOptions, rng: Rng) {
    this.#now = now;
    this.#tables = tablesOfApplication(options);
    this.#sizes = options.sizes;
    this.#operator = new Operator(now);
    this.#parts = namesOf(options).map((name) => {
      const workload = workloads[name] as Workload<unknown>;
      const stage = new Stage(now, programs, this.#operator, options, rng.fork(name));
      const judge = workload.judge(stage);
      stage.heard = (report, from) => judge.heard?.(report, from);
      return { workload, stage, judge };
    });
  }

  /** How many acknowledged writes are lost. */
  get lost(): number {
    return this.#parts.reduce((sum, { stage }) => sum + stage.lost, 0);
  }

  /** Call while the first node is alone. */
  async found(): Promise<void> {
    const { host } = this.#now.nodes[0] as HostedNode;
    const statements = this.#parts.flatMap(({ workload }) => workload.founding ?? []);
    if (statements.length > 0) (await host.write(statements)).required();
  }

  async prepare(): Promise<void> {
    const { host } = this.#now.nodes[0] as HostedNode;
    const setup = this.#parts.flatMap(({ workload }) => workload.setup ?? []);
    const hosts = this.#now.nodes.map(({ name }) => name);
    for (const statements of [[firstItem, ...setup], ...fillStatements(hosts, this.#sizes)])
      (await host.write(statements, "?wait=all&wait_timeout=60")).required();
    for (const { judge } of this.#parts) await judge.prepare?.();
  }

  async run(isSettled: () => boolean): Promise<void> {
    const now = this.#now;
    const { durationMs, expect } = now.bridge.world.scenario;
    for (const node of now.nodes) void this.boot(node);
    for (let pastMs = 0; pastMs < aftermathMs.most; ) {
      await sleep(roundMs);
      for (const { judge, stage } of this.#parts) {
        judge.round?.();
        stage.endRound();
      }
      pastMs = now.bridge.nowMs - durationMs;
      if (pastMs >= aftermathMs.least && !this.#isUndecided) break;
    }
    this.#isStopped = true;
    for (const { stage } of this.#parts) stage.stopPrograms();
    await sleep(roundMs);
    const why = (await within(expect.convergeWithinMs, isSettled)) ? null : whyUnsettled(now);
    if (why !== null) now.bridge.inWorld(() => now.report("converge", "unsettled", null, why));
    await checkAgreement(now, tablesOf(this.#tables));
    for (const { judge } of this.#parts) {
      // A node that has not settled may refuse the judge's queries.
      await judge.finish?.().catch((error: unknown) => {
        if (why === null) throw error;
      });
    }
    this.isOver = true;
  }

  async boot(node: HostedNode): Promise<void> {
    const { boot, host } = node;
    const isCurrent = (): boolean => node.boot === boot && !this.#isStopped;
    if (!isCurrent()) return;
    for (const { stage } of this.#parts) stage.stopPrograms(node);
    // A new host gets its token when it joins.
    while (host.token === null && isCurrent()) await sleep(tokenPollMs);
    if (!isCurrent()) return;
    for (const { stage, workload, judge } of this.#parts) {
      judge.booted?.(node);
      for (const file of Object.values(workload.programs)) stage.start(node, file);
    }
  }

  /** Begins one of the `applicationEvents`. */
  begin(node: HostedNode, event: HostFault): Lift {
    return untilLifted(this.#now.bridge, async (lifted) => {
      const judges = this.#parts.map(({ judge }) => judge);
      if (event.kind === "operator") {
        const name = event.variant as Variant<"operator">;
        const own = judges.map(({ tasks }) => tasks?.[name]).find((task) => task !== undefined);
        await this.#operator.carryOut(name, node, own);
      } else for (const judge of judges) judge.begin?.(event, node, lifted);
    });
  }

  get #isUndecided(): boolean {
    const isOpen = ({ stage, judge }: Part): boolean =>
      stage.isUndecided || judge.isUndecided === true;
    return this.#operator.busy > 0 || this.#parts.some(isOpen);
  }
}
