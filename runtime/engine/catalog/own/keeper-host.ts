/**
 * Runs the keeper, the state machine of `core/catalog`, on a real node. The keeper restores this node's rows in the service
 * catalog, obeys removals (deregistrations made at other nodes), and reaps (deletes) the rows of dead nodes.
 */
import { unreachable } from "../../../../core/base/assert.ts";
import type { Address } from "../../../../core/base/ids.ts";
import { unlessThrown } from "../../../../core/base/unless-thrown.ts";
import { defaultKeeperConfig } from "../../../../core/catalog/config.ts";
import { Keeper, type KeeperEvent } from "../../../../core/catalog/keeper.ts";
import type { CatalogView, KeeperEffect, Step } from "../../../../core/catalog/view.ts";
import type { Logger } from "../../observe/logger.ts";
import { SystemRng } from "../../../base/process/random.ts";
import type { NodeService, Statement } from "../../service/node-service.ts";
import { removalOf, storedRemoval } from "../../../../core/catalog/removals.ts";
import type { CatalogChange, CatalogState } from "../state/catalog-state.ts";
import { Departures } from "../state/departures.ts";
import type { TableReader } from "../state/table-reader.ts";
import { dropAbsence, dropRemovals, putAbsence, reapNode } from "../statements.ts";
import { type Kind, splitKey } from "./definitions.ts";
import type { Registry } from "./registry.ts";

export interface KeeperHostOptions {
  readonly node: Pick<NodeService, "onChange" | "onMember">;
  readonly state: CatalogState;
  readonly registry: Registry;
  readonly reader: TableReader;
  readonly reapAfterMs: number;
  /** Commits the statements and the registry's changes, and resolves when they show in `state`. */
  readonly write: (statements: readonly Statement[]) => Promise<void>;
  readonly log: Logger;
}

export class KeeperHost {
  readonly #options: KeeperHostOptions;
  readonly #registry: Registry;
  readonly #name: string;
  readonly #keeper: Keeper;
  readonly #departures: Departures;
  /** Maps the random id of each local registration to its key, "KIND:ID". `#registrations` is the reverse. */
  readonly #keys = new Map<string, string>();
  readonly #registrations = new Map<string, string>();
  /** Caches the nodes none of whose rows was registered by a Patina node, since finding that out reads all their rows. */
  readonly #unregistered = new Set<string>();
  readonly #timers = new Set<NodeJS.Timeout>();
  readonly #unsubscribe: readonly (() => void)[];
  #isRunning = false;

  /** Call when the node is ready and `state` is current. Before that, a missing row says nothing. */
  constructor(options: KeeperHostOptions) {
    const { node, state, registry, reader, reapAfterMs, log } = options;
    this.#options = options;
    this.#registry = registry;
    this.#name = registry.self.name;
    this.#keeper = new Keeper({
      name: this.#name,
      address: registry.self.member as Address,
      config: { ...defaultKeeperConfig, reapAfterMs },
      view: this.#view(),
      rng: new SystemRng(),
    });
    this.#departures = new Departures(node, reader, log, (...key) => this.#departed(...key));
    this.#unsubscribe = [
      state.onChange((change) => this.#changed(change)),
      node.onMember(({ addr }) => this.#handle({ type: "member", address: addr as Address })),
      registry.onChange((kind, id) => this.#index(kind, id)),
    ];
    for (const id of registry.instances.keys()) this.#index("instance", id);
    for (const id of registry.checks.keys()) this.#index("check", id);
    this.#isRunning = true;
    this.#tellAll();
  }

  close(): void {
    this.#isRunning = false;
    this.#departures.close();
    for (const unsubscribe of this.#unsubscribe) unsubscribe();
    for (const timer of this.#timers) clearTimeout(timer);
  }

  #view(): CatalogView {
    const { state, registry } = this.#options;
    return {
      memberAt: (address) => state.members.get(address),
      holderOf: (node) => state.nodes.get(node)?.record?.member as Address | null | undefined,
      hasRows: (node) => this.#hasRegistrations(node),
      hasRemovals: (node) => this.#departures.removals.has(node),
      awayMs: (node) => this.#departures.awayMs.get(node),
      isNodeCurrent: () => registry.rows.isNodeCurrent(),
      entry: (key) => registry.rows.compare(key),
      isRegistered: (registration) => this.#keys.has(registration),
      isRemoved: (registration) => this.#isRemoved(registration),
    };
  }

  #hasRegistrations(node: string): boolean {
    if (this.#unregistered.has(node)) return false;
    // If the tables cannot be read, assume that it has some, so that the node's absence is still counted.
    const has = this.#read((reader) => reader.hasRegistrations(node)) ?? true;
    if (!has && this.#options.state.nodes.has(node)) this.#unregistered.add(node);
    return has;
  }

  #mayRegister(node: string, { nodes, instances, checks }: CatalogChange): boolean {
    const isAny = (reader: TableReader): boolean =>
      [...(instances.get(node) ?? [])].some((id) => reader.instance(node, id)?.registration) ||
      [...(checks.get(node) ?? [])].some((id) => reader.check(node, id)?.registration);
    return nodes.has(node) || (this.#read(isAny) ?? true);
  }

  /** Null if the tables cannot be read. Once they can, the state reports that every node has changed. */
  #read<T>(work: (reader: TableReader) => T): T | null {
    const { reader } = this.#options;
    return unlessThrown(() => reader.snapshot(() => work(reader)), null);
  }

  #isRemoved(registration: string): boolean {
    return this.#departures.removals.get(this.#name)?.has(storedRemoval(registration)) === true;
  }

  #index(kind: Kind, id: string): void {
    const key = `${kind}:${id}`;
    this.#keys.delete(this.#registrations.get(key) ?? "");
    this.#registrations.delete(key);
    const own = (kind === "instance" ? this.#registry.instances : this.#registry.checks).get(id);
    if (own === undefined) return;
    this.#keys.set(own.registration, key);
    this.#registrations.set(key, own.registration);
  }

  #tellAll(): void {
    const { own } = this.#options.state;
    const names = this.#read((reader) => reader.nodeNames()) ?? [];
    const { removals, awayMs } = this.#departures;
    for (const node of new Set([this.#name, ...names, ...removals.keys(), ...awayMs.keys()]))
      this.#handle({ type: "node", node });
    for (const stored of removals.get(this.#name) ?? [])
      this.#handle({ type: "removal", registration: removalOf(stored) });
    for (const key of this.#registrations.keys()) this.#handle({ type: "entry", key });
    for (const id of new Set([...own.instances.keys(), ...own.checksOf.keys()]))
      this.#tellInstance(id);
  }

  #departed(node: string, stored?: string): void {
    this.#handle({ type: "node", node });
    if (node !== this.#name || stored === undefined) return;
    this.#handle({ type: "removal", registration: removalOf(stored) });
    const key = this.#keys.get(stored);
    if (key === undefined || !this.#isRemoved(removalOf(stored)) || this.#isRemoved(stored)) return;
    const [kind, id] = splitKey(key);
    this.#options.log.warn(
      { [kind]: id },
      `a DELETE has hit a registered ${kind}, which is written again; to remove it, use patina services deregister`,
    );
  }

  #changed(change: CatalogChange): void {
    const { nodes, instances } = change;
    for (const node of new Set([...nodes, ...instances.keys()])) {
      if (this.#unregistered.has(node) && this.#mayRegister(node, change))
        this.#unregistered.delete(node);
      this.#handle({ type: "node", node });
    }
    if (nodes.has(this.#name)) this.#tellInstance("");
    for (const id of instances.get(this.#name) ?? []) this.#tellInstance(id);
  }

  /** @param id "" for the node's own checks */
  #tellInstance(id: string): void {
    if (id !== "") this.#handle({ type: "entry", key: `instance:${id}` });
    const shown = this.#options.state.own.checksOf.get(id) ?? [];
    for (const check of new Set([...shown.map((one) => one.id), ...this.#registry.checksOf(id)]))
      this.#handle({ type: "entry", key: `check:${check}` });
  }

  #handle(event: KeeperEvent): void {
    if (!this.#isRunning) return;
    const out: KeeperEffect[] = [];
    this.#keeper.handle(event, out);
    this.#registry.rows.hold(!this.#keeper.hasName);
    for (const effect of out) {
      if (effect.type === "timer") this.#arm(effect.token, effect.delayMs);
      else if (effect.type === "write") void this.#write(effect.id, effect.steps);
      else this.#setRival(effect.address);
    }
  }

  #arm(token: number, delayMs: number): void {
    const timer = setTimeout(() => {
      this.#timers.delete(timer);
      this.#handle({ type: "timer", token });
    }, delayMs);
    this.#timers.add(timer.unref());
  }

  #setRival(address: Address | null): void {
    const conflict =
      address === null
        ? null
        : `the node name "${this.#name}" is in use by the member at ${address}; give this node another name, or stop that one`;
    this.#registry.conflict = conflict;
    if (conflict !== null) this.#options.log.warn({}, `${conflict}; registrations are refused`);
  }

  async #write(id: number, steps: readonly Step[]): Promise<void> {
    const { write, log } = this.#options;
    let ok = false;
    try {
      await write(steps.flatMap((step) => this.#carryOut(step)));
      // A row that does not read back as it was written must not be written again at once, without end.
      ok = steps.every((step) => this.#isDone(step));
      for (const step of steps)
        if (step.type === "reap") log.info({ node: step.node }, "reaped a dead node's services");
    } catch (error) {
      log.debug({ why: (error as Error).message }, "could not repair the catalog; retrying");
    }
    this.#handle({ type: "written", id, ok });
  }

  #isDone(step: Step): boolean {
    if (step.type === "claim") return this.#registry.rows.isNodeCurrent();
    return !("key" in step) || this.#registry.rows.compare(step.key).isCurrent;
  }

  /** @returns the statements of a step that the registry does not write itself */
  #carryOut(step: Step): Statement[] {
    switch (step.type) {
      case "claim":
        this.#registry.rows.repair();
        return [dropAbsence(this.#name)];
      case "publish":
      case "retract":
        this.#registry.rows.repair(step.key);
        return [];
      case "discard":
        this.#discard(step.registration);
        return [];
      case "dismiss":
        return this.#keys.has(step.registration)
          ? []
          : [dropRemovals(this.#name, storedRemoval(step.registration))];
      case "count":
        return [putAbsence(step.node, step.awayMs)];
      case "reap":
        return reapNode(step.node);
      case "close":
        return [dropAbsence(step.node), ...(step.removals ? [dropRemovals(step.node)] : [])];
      default:
        return unreachable(step);
    }
  }

  #discard(registration: string): void {
    const key = this.#keys.get(registration);
    if (key === undefined) return;
    const [kind, id] = splitKey(key);
    const instance = kind === "check" ? this.#registry.checks.get(id)?.definition.instance : "";
    const ofInstance = this.#registrations.get(`instance:${instance}`) ?? "";
    // A check that was removed with its instance must return with it, when a file defines the instance anew.
    if (ofInstance !== "" && this.#isRemoved(ofInstance)) this.#discard(ofInstance);
    else this.#registry.deregister(kind, id, true);
  }
}
