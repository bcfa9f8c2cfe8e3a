/** Runs a scenario with `wholeNodes`, in which each node is a complete `patina agent` on a simulated machine. */
import type { Rng } from "../../../core/base/rng.ts";
import type { Faults } from "../../../sim/faults/faults.ts";
import type { CheckName } from "../../../sim/host/check.ts";
import type { SimModule } from "../../../sim/module/api.ts";
import type { ProgramStage } from "../../../sim/module/programs.ts";
import { CallLog } from "../../../sim/module/call-log.ts";
import { readStatements } from "../../../sim/module/statements.ts";
import { sidesOf } from "../../../sim/run/sides.ts";
import { StartError, type WholeRun } from "../../../sim/run/whole-run.ts";
import {
  applicationEvents,
  type HostFault,
  isProgramFault,
} from "../../../sim/scenario/host-faults.ts";
import { ScenarioError } from "../../../sim/scenario/json-reader.ts";
import { tablesOf } from "../../../sim/scenario/parse-schemas.ts";
import { hasCatalog } from "../../../sim/scenario/whole-nodes.ts";
import type { SimWorld } from "../../../sim/world/world.ts";
import { withProgramFiles } from "./programs/program-files.ts";
import { leaveClosure } from "../os/closures/closure.ts";
import type { ExitStatus } from "../os/kernel/process.ts";
import { abortTurn } from "../os/kernel/thread.ts";
import { Simulation } from "../os/simulation.ts";
import { Application, applicationSettings, tablesOfApplication } from "./workloads/application.ts";
import { observeCalls } from "./calls/observe.ts";
import { WholeCluster } from "./hosts/cluster.ts";
import { execute } from "./nodes/api-calls.ts";
import { Bridge } from "./nodes/bridge.ts";
import { Circumstances } from "./nodes/circumstances.ts";
import { checkTables, checkWrites, whyUnsettled } from "./nodes/final-checks.ts";
import { beginHostFault, type Lift } from "./nodes/host-faults.ts";
import { HostedNode, type Hosting } from "./nodes/hosted-node.ts";
import { interruptSync } from "./nodes/interrupted-sync.ts";
import { Reports } from "./nodes/reports.ts";
import { Programs } from "./programs/programs.ts";
import type { ProgramSpec } from "./programs/service.ts";

const foundingLimitMs = 600_000;
/** A run counts as settled only this long after a disturbance, since writes that a fault held up commit just after it ends. */
const quietUs = 1_000_000;

export class HostedRun implements WholeRun, Hosting {
  readonly tables: readonly string[];
  readonly bridge: Bridge;
  readonly cluster: WholeCluster;
  readonly programs: Programs;
  readonly calls: CallLog;
  lost = 0;
  lostWithDisk = 0;
  readonly #schema: readonly string[];
  readonly #faults: Faults;
  readonly #now: Circumstances;
  readonly #application: Application | undefined;

  constructor(
    world: SimWorld,
    faults: Faults,
    rng: Rng,
    checks?: readonly CheckName[],
    module?: SimModule,
  ) {
    const { programs = {} } = withProgramFiles(module ?? {});
    const specs = Object.entries(programs).map(([name, one]) => ({
      ...(one as ProgramSpec),
      name,
    }));
    const { application, schema, profile, broadcast, nodeSettings, network } = world.scenario;
    const { cuts, latency } = world.network;
    this.tables = application === undefined ? [] : tablesOfApplication(application);
    const taken = this.tables.length === 0 ? [] : tablesOf(this.tables).map(({ name }) => name);
    const clash = tablesOf(schema).find(({ name }) => taken.includes(name.toLowerCase()));
    if (application !== undefined && clash !== undefined)
      throw new StartError("schema", `the application has a table ${clash.name}; rename yours`);
    const simulation = new Simulation(rng, { cuts, latency, loss: network.loss });
    this.#schema = [...this.tables, ...schema];
    this.bridge = new Bridge(world, simulation);
    this.calls = new CallLog(world);
    simulation.intercept = observeCalls(this.bridge, this.calls, faults.calls);
    this.cluster = new WholeCluster(simulation, {
      schema: this.#schema.map((sql) => `${sql}\n;\n`).join(""),
      catalog: application !== undefined || hasCatalog(world.scenario, specs.length > 0),
      // The built-in application tries the rights of tokens.
      isOpen: specs.length > 0 && application === undefined,
      settings: {
        "gossip.profile": profile,
        "gossip.broadcast": broadcast,
        ...(application && applicationSettings),
        ...nodeSettings,
      },
    });
    const now = new Circumstances(this.bridge, faults, checks);
    this.#faults = faults;
    this.#now = now;
    this.programs = new Programs(now, rng.fork("programs"));
    for (const spec of specs) this.programs.add(spec);
    this.#application =
      application && new Application(now, this.programs, application, rng.fork("application"));
    const reports = new Reports(this.bridge, now.nodes);
    simulation.tap = (...given) => reports.tap(...given);
    simulation.uncaught = (process, error) => {
      if (this.programs.threw(process, error)) return;
      this.bridge.inWorld(() => world.broke(now.nodes[process.machine.n] as HostedNode, error));
    };
    world.makeNode = (...parts) => new HostedNode(this, parts);
  }

  get isOver(): boolean {
    return (this.#application?.isOver ?? true) && this.programs.isOver;
  }

  get isSettled(): boolean {
    const { kernel, disturbedUs } = this.bridge.world;
    return kernel.nowUs >= disturbedUs + quietUs && whyUnsettled(this.#now) === null;
  }

  /** @throws ScenarioError if a node refuses its settings or schema, or the setup fails */
  found(setup: SimModule["setup"]): void {
    const statements = setup === undefined ? [] : readStatements(setup, "setup");
    const prepare = async (): Promise<void> => {
      await this.cluster
        .found(() => this.#application?.found())
        .catch(({ message }: Error) => {
          // The node has got its settings as environment variables.
          const why = message.replace(
            /PATINA(__\w+)/g,
            (_all, key: string) => `nodeSettings${key.replaceAll("__", ".").toLowerCase()}`,
          );
          throw new StartError("wholeNodes", `the cluster did not start: ${why}`);
        });
      await this.#startVoters();
      await this.#application?.prepare();
      if (statements.length === 0) return;
      const { host } = this.#now.nodes[0] as HostedNode;
      const options = { wait: "all", waitTimeoutMs: 60_000 } as const;
      const answer = await execute(host, { op: "execute", statements, options });
      if (!answer.ok) throw new ScenarioError("setup", answer.error);
      // A power loss must not undo the setup, whatever `db.synchronous` is.
      for (const { machine } of this.cluster.hosts) machine.disk.syncAll();
    };
    this.cluster.simulation.complete(prepare, foundingLimitMs);
    this.bridge.begin();
    this.bridge.outside(() => this.#application?.run(() => this.isSettled));
  }

  beginPrograms(stage?: ProgramStage): void {
    this.programs.begin(stage);
  }

  async #startVoters(): Promise<void> {
    const { voters } = this.bridge.world.scenario;
    if (voters === undefined || voters === false) return;
    await this.cluster.startVoters(voters.prefixes).catch(({ message }: Error) => {
      throw new StartError("voters", `the group did not start: ${message}`);
    });
  }

  booted({ n }: { readonly n: number }): void {
    const node = this.#now.nodes[n] as HostedNode;
    this.programs.booted(node);
    if (this.bridge.hasBegun) this.bridge.outside(() => this.#application?.boot(node));
  }

  afflict(node: HostedNode, fault: HostFault): Lift | null {
    if (isProgramFault(fault.kind)) return this.programs.afflict(node, fault);
    if (fault.kind in applicationEvents) return this.#application?.begin(node, fault) ?? null;
    if (fault.kind === "interrupted-sync")
      return interruptSync(this.#now, this.#faults, node, fault);
    const table = this.#application === undefined ? tablesOf(this.#schema)[0]?.name : "items";
    return beginHostFault(this.bridge, node.host, fault, table as string);
  }

  failed(node: HostedNode, { code, signal }: ExitStatus): void {
    const text = `the agent exited with ${code ?? signal}: ${node.host.lastWords}`;
    this.bridge.note(node.n, node.name, text);
    if (this.#now.isHealthy(node)) this.#now.report("no-crash", "exit", node, text);
  }

  atEnd(): void {
    const now = this.#now;
    const { world } = this.bridge;
    for (const node of now.nodes) node.giveUpWrites();
    // The members refuse a removed host that was started again, so its rows must not be compared with theirs.
    for (const node of now.nodes) if (node.isRemoved && node.up) node.switchOff();
    // Nodes have started since the faults were lifted.
    world.sides = sidesOf(world, now.inForce);
    world.trace.hash.text(this.cluster.simulation.scheduler.fingerprint);
    const why = whyUnsettled(now);
    if (why !== null) return now.report("converge", "unsettled", null, why);
    checkTables(now, tablesOf(this.#schema));
    const { lost, lostWithDisk } = checkWrites(now);
    this.lost = lost + (this.#application?.lost ?? 0);
    this.lostWithDisk = lostWithDisk;
  }

  aborted(): string | null {
    const thread = abortTurn();
    const program = thread?.process.options.program;
    leaveClosure();
    return program === undefined ? null : `programs.${program.name}`;
  }

  halt(): void {
    this.cluster.simulation.halt();
  }

  close(): void {
    for (const node of this.#now.nodes) node.file.close();
    this.cluster.simulation.close();
  }
}
