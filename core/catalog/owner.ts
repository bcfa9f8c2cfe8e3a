/** Keeps the service catalog's rows under this node's name equal to its local registrations, unless another node has the name. */
import type { Address } from "../base/ids.ts";
import type { KeeperConfig } from "./config.ts";
import { type CatalogView, type KeeperEffect, type OwnerStep, presenceOf } from "./view.ts";

export interface OwnerOptions {
  readonly name: string;
  readonly address: Address;
  readonly view: CatalogView;
  readonly config: KeeperConfig;
  /** A number for a timer or a write that was not used before. */
  readonly nextId: () => number;
}

/** The most steps of one kind in a transaction. */
export const maxRepairs = 256;

export class Owner {
  readonly #options: OwnerOptions;
  readonly #view: CatalogView;
  /** Keys whose row differs from the local registration. They wait here while another machine has the name. */
  readonly #wrong = new Set<string>();
  /** Local registrations that have a removal (a record that they were deregistered). */
  readonly #removed = new Set<string>();
  /** Removals with no local registration wait here for `dismissAfterMs`, by timer token. Then they move to `#spent`, for deletion. */
  readonly #waiting = new Map<number, string>();
  readonly #spent = new Set<string>();
  #rival: Address | null = null;
  /** Set while this node's name belongs to a machine that is gone. `timer` is null once this node may take the name over. */
  #vacancy: { readonly of: Address; timer: number | null } | null = null;
  /** How often the node has taken the name from a machine that it never saw alive in between. */
  #takeovers = 0;
  #repairTimer: number | null = null;
  #writing: { id: number; keys: readonly string[]; removals: readonly string[] } | null = null;

  constructor(options: OwnerOptions) {
    this.#options = options;
    this.#view = options.view;
  }

  get rival(): Address | null {
    return this.#rival;
  }

  /** Whether the node may write under its name. */
  get hasName(): boolean {
    return this.#rival === null && (this.#vacancy?.timer ?? null) === null;
  }

  entryChanged(key: string): void {
    const { own, isCurrent } = this.#view.entry(key);
    // Also if the registration was removed: the removal may be deleted before the node has discarded it (CA04).
    const isUnpublished = own !== null && !isCurrent;
    if (isUnpublished || this.#repairOf(key) !== null) this.#wrong.add(key);
    else this.#wrong.delete(key);
  }

  removalChanged(registration: string, out: KeeperEffect[]): void {
    this.#removed.delete(registration);
    this.#spent.delete(registration);
    if (!this.#view.isRemoved(registration)) return;
    if (this.#view.isRegistered(registration)) this.#removed.add(registration);
    else this.#waiting.set(this.#arm(this.#options.config.dismissAfterMs, out), registration);
  }

  timer(token: number, out: KeeperEffect[]): void {
    const registration = this.#waiting.get(token);
    if (registration !== undefined) {
      this.#waiting.delete(token);
      if (this.#view.isRemoved(registration)) this.#spent.add(registration);
    } else if (token === this.#vacancy?.timer) {
      this.#vacancy.timer = null;
      this.#takeovers++;
    } else if (token === this.#repairTimer) {
      this.#repairTimer = null;
      this.#checkName(out);
      this.#repair(out);
    }
  }

  written(id: number, ok: boolean, out: KeeperEffect[]): void {
    if (id !== this.#writing?.id) return;
    for (const key of this.#writing.keys) this.entryChanged(key);
    for (const registration of this.#writing.removals) this.removalChanged(registration, out);
    this.#writing = null;
    if (!ok) this.#repairTimer = this.#arm(this.#options.config.retryMs, out);
  }

  /** Checks who has the name, and schedules a repair if any row is wrong. Call after every event. */
  settle(out: KeeperEffect[]): void {
    this.#checkName(out);
    if (this.#repairTimer !== null || this.#writing !== null) return;
    const hasWork = this.#wrong.size + this.#spent.size > 0 || this.#mustClaim();
    if (this.#removed.size > 0 || (this.hasName && hasWork))
      this.#repairTimer = this.#arm(this.#options.config.gatherMs, out);
  }

  /** The row decides who has the name, so two machines that have both written it agree once they have merged. */
  #checkName(out: KeeperEffect[]): void {
    const { name, address, config } = this.#options;
    const holder = this.#view.holderOf(name) ?? address;
    const isOther = holder !== address;
    const rival = isOther && this.#isRunning(holder) ? holder : null;
    if (rival !== this.#rival) out.push({ type: "rival", address: rival });
    this.#rival = rival;
    if (rival !== null) this.#takeovers = 0;
    if (!isOther || rival !== null) this.#vacancy = null;
    else if (this.#vacancy?.of !== holder) {
      // Doubles, in case two machines get each other's writes while each takes the other for dead.
      const delayMs = config.claimAfterMs * (1 << Math.min(this.#takeovers, 16));
      this.#vacancy = { of: holder, timer: this.#arm(delayMs, out) };
    }
  }

  /** A silent member that writes as this node's actor is this node, before it crashed and moved. */
  #isRunning(holder: Address): boolean {
    const { name, address } = this.#options;
    const member = this.#view.memberAt(holder);
    if (member?.silence && member.actorId === this.#view.memberAt(address)?.actorId) return false;
    return presenceOf(name, member) === "up";
  }

  #mustClaim(): boolean {
    return !this.#view.isNodeCurrent() || this.#view.awayMs(this.#options.name) !== undefined;
  }

  #repair(out: KeeperEffect[]): void {
    const { hasName } = this;
    const removals = take(this.#removed);
    const spent = hasName ? take(this.#spent) : [];
    const keys = hasName ? take(this.#wrong) : [];
    const steps: OwnerStep[] = removals.map((registration) => ({ type: "discard", registration }));
    for (const registration of spent) steps.push({ type: "dismiss", registration });
    if (hasName && this.#mustClaim()) steps.push({ type: "claim" });
    steps.push(...keys.flatMap((key) => this.#repairOf(key) ?? []));
    if (steps.length === 0) return;
    this.#writing = { id: this.#options.nextId(), keys, removals: [...removals, ...spent] };
    out.push({ type: "write", id: this.#writing.id, steps });
  }

  #repairOf(key: string): OwnerStep | null {
    const { own, row, isCurrent } = this.#view.entry(key);
    if (own === null)
      return row === null || row === "" ? null : { type: "retract", key, registration: row };
    return isCurrent || this.#view.isRemoved(own) ? null : { type: "publish", key };
  }

  #arm(delayMs: number, out: KeeperEffect[]): number {
    const token = this.#options.nextId();
    out.push({ type: "timer", token, delayMs });
    return token;
  }
}

function take(set: Set<string>): string[] {
  const taken: string[] = [];
  for (const item of set) {
    set.delete(item);
    if (taken.push(item) === maxRepairs) break;
  }
  return taken;
}
