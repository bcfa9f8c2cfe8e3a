/**
 * Deletes the service catalog's rows of nodes that are long gone. The time is counted in a replicated row, step by step, so it
 * needs no wall clock and outlives whoever counted it. Nobody is elected: every node waits one step and a random part of another,
 * and the first to write starts the others' timers again.
 */
import type { Address } from "../base/ids.ts";
import type { Rng } from "../base/rng.ts";
import { hourMs } from "./config.ts";
import type { OwnerOptions } from "./owner.ts";
import { type KeeperEffect, type Presence, presenceOf, type ReaperStep } from "./view.ts";

/** A node that is gone and has left something behind. */
interface Watch {
  readonly node: string;
  readonly awayMs: number;
  /** The absence after which the node's rows are deleted, or its removals (records of deregistrations) if it has only those. */
  readonly limitMs: number;
  readonly waitMs: number;
  token: number;
  /** How many times `waitMs` has passed. */
  waits: number;
}

const stepsToLimit = 8;
/** A node that sees most nodes down may be cut off, so it counts this many times slower. It must count, as they may be gone. */
export const minorityFactor = 7;

export class Reaper {
  readonly #options: OwnerOptions;
  readonly #rng: Rng;
  /** The Patina nodes that have a row. */
  readonly #nodes = new Map<string, { readonly holder: Address; readonly presence: Presence }>();
  readonly #namesAt = new Map<Address, Set<string>>();
  readonly #counts: Record<Presence, number> = { up: 0, left: 0, down: 0 };
  readonly #watches = new Map<string, Watch>();
  readonly #timers = new Map<number, Watch>();

  constructor(options: OwnerOptions, rng: Rng) {
    this.#options = options;
    this.#rng = rng;
  }

  memberChanged(address: Address, out: KeeperEffect[]): void {
    for (const node of Array.from(this.#namesAt.get(address) ?? [])) this.nodeChanged(node, out);
  }

  nodeChanged(node: string, out: KeeperEffect[]): void {
    const limitMs = this.#limitOf(node, this.#recount(node));
    const awayMs = this.#options.view.awayMs(node) ?? 0;
    const old = this.#watches.get(node);
    if (old?.limitMs === limitMs && old.awayMs === awayMs) return;
    if (old !== undefined) this.#drop(old);
    if (limitMs === null) return;
    // The largest of three draws: few nodes are early, so the first is seldom joined by a second.
    const share = Math.max(this.#rng.unit(), this.#rng.unit(), this.#rng.unit());
    const waitMs = Math.ceil(Math.min(limitMs / stepsToLimit, hourMs) * (1 + share));
    const watch = { node, awayMs, limitMs, waitMs, token: 0, waits: 0 };
    this.#watches.set(node, watch);
    this.#arm(watch, out);
  }

  timer(token: number, out: KeeperEffect[]): void {
    const watch = this.#timers.get(token);
    if (watch === undefined) return;
    this.#timers.delete(token);
    const isMinority = this.#counts.up < this.#counts.down;
    if (isMinority && ++watch.waits < minorityFactor) {
      this.#arm(watch, out);
      return;
    }
    out.push({ type: "write", id: this.#options.nextId(), steps: this.#stepsFor(watch) });
    // If the write fails, this is the next attempt.
    this.#drop(watch);
    this.nodeChanged(watch.node, out);
  }

  #stepsFor({ node, limitMs, waitMs, awayMs: beforeMs }: Watch): ReaperStep[] {
    const awayMs = beforeMs + waitMs;
    const count = { type: "count", node, awayMs } as const;
    if (awayMs < limitMs) return [count];
    const hasRemovals = this.#options.view.hasRemovals(node);
    if (!this.#hasRows(node)) return [{ type: "close", node, removals: hasRemovals }];
    return [{ type: "reap", node }, hasRemovals ? count : { type: "close", node, removals: false }];
  }

  /** How long the node must be away before its rows are deleted. Null if it is up, or has left nothing behind. */
  #limitOf(node: string, presence: Presence): number | null {
    const { name, view, config } = this.#options;
    if (presence === "up" || node === name) return null;
    const { reapAfterMs, reapLeftAfterMs, keepRemovalsMs } = config;
    if (this.#hasRows(node))
      return presence === "left" ? Math.min(reapAfterMs, reapLeftAfterMs) : reapAfterMs;
    if (view.hasRemovals(node)) return reapAfterMs + keepRemovalsMs;
    return view.awayMs(node) === undefined ? null : reapAfterMs;
  }

  #hasRows(node: string): boolean {
    return this.#nodes.has(node) || this.#options.view.hasRows(node);
  }

  /** Brings the counts up to date. A name without a Patina node's row is down, and is not counted. */
  #recount(node: string): Presence {
    const { view } = this.#options;
    const old = this.#nodes.get(node);
    if (old !== undefined) {
      this.#nodes.delete(node);
      this.#counts[old.presence]--;
      const names = this.#namesAt.get(old.holder);
      if (names?.delete(node) === true && names.size === 0) this.#namesAt.delete(old.holder);
    }
    const holder = view.holderOf(node) ?? null;
    if (holder === null) return "down";
    const presence = presenceOf(node, view.memberAt(holder));
    this.#nodes.set(node, { holder, presence });
    this.#counts[presence]++;
    this.#namesAt.set(holder, (this.#namesAt.get(holder) ?? new Set<string>()).add(node));
    return presence;
  }

  #arm(watch: Watch, out: KeeperEffect[]): void {
    watch.token = this.#options.nextId();
    this.#timers.set(watch.token, watch);
    out.push({ type: "timer", token: watch.token, delayMs: watch.waitMs });
  }

  #drop({ node, token }: Watch): void {
    this.#watches.delete(node);
    this.#timers.delete(token);
  }
}
