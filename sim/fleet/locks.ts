/** Runs `core/agreement` on every simulated host, keeps making the newest hosts the voters, and checks that fencing tokens rise. */
import { Agreement } from "../../core/agreement/agreement.ts";
import type { Command, Result } from "../../core/agreement/commands.ts";
import { agreementConfig } from "../../core/agreement/config.ts";
import type { AgreementEffect, AgreementEvent, Stored } from "../../core/agreement/messages.ts";
import { type Group, isNewerGroup, type VoterName } from "../../core/agreement/state.ts";
import type { Rng } from "../../core/base/rng.ts";
import type { Check } from "../host/check.ts";
import type { SimNode } from "../host/node.ts";
import { pick } from "../kernel/rng.ts";
import type { Fleet, Script } from "./fleet.ts";

/** Few heartbeats keep a run cheap. */
const config = { ...agreementConfig, tickMs: 100, heartbeatMs: 300, requestMs: 1000 };
const lease = { node: "", ttlMs: 1000, lockDelayMs: 0, deletesKeys: false, details: "" };
const key = "lock";

export class Locks implements Check {
  /** The last fencing token that a client was given. */
  token = 0;
  readonly #fleet: Fleet;
  readonly #rng: Rng;
  readonly #machines = new Map<SimNode, Agreement>();
  readonly #files = new Map<SimNode, Stored>();
  readonly #answers = new Map<number, Result>();
  #group: Group | null = null;
  /** Counts the groups of voters that were abandoned after losing their majority. Their messages are dropped. */
  #generation = 0;
  #lastId = 0;

  constructor(fleet: Fleet, rng: Rng) {
    this.#fleet = fleet;
    this.#rng = rng;
  }

  dying(node: SimNode): void {
    this.#machines.delete(node);
  }

  /** Whether a majority of the voters remains without these hosts, however a change of voters ends. */
  survives(without: readonly SimNode[]): boolean {
    const staying = [...this.#fleet.hosts].filter((host) => !without.includes(host));
    const stays = ({ id }: VoterName) => staying.some((host) => this.#idOf(host) === id);
    const groups = [...this.#machines.values()].map(({ status }) => status.group);
    // An `init` fails if its founder goes before another voter has the group.
    const hasState = (host: SimNode) => (this.#files.get(host)?.changes.length ?? 0) > 0;
    if (this.#group?.version === 1 && this.token === 0 && !staying.some(hasState)) return false;
    return [this.#group, ...groups].every(
      (group) =>
        group === null ||
        group.version < (this.#group?.version ?? 0) ||
        2 * group.voters.filter(stays).length > group.voters.length,
    );
  }

  *ticks(): Script {
    for (;;) {
      for (const node of this.#fleet.running)
        if (this.#machines.get(node)?.isActive !== false) this.#handle(node, { type: "tick" });
      yield config.tickMs;
    }
  }

  *operator(): Script {
    for (; ; yield 300) {
      // Recovery may lose writes, so tokens are compared only within a group. `search:agreement` covers it.
      if (!this.survives([])) {
        this.#machines.clear();
        this.#files.clear();
        [this.#group, this.token] = [null, 0];
        this.#generation++;
      }
      const hosts = [...this.#fleet.hosts].slice(-3);
      const wanted = this.#group?.wanted.map(({ id }) => id).join();
      if (hosts.map((host) => this.#idOf(host)).join() !== wanted) yield* this.#appoint(hosts);
    }
  }

  #idOf(host: SimNode): string | undefined {
    return this.#files.get(host)?.hardState.id;
  }

  *#appoint(hosts: readonly SimNode[]): Script {
    const wanted: VoterName[] = [];
    for (const host of hosts) {
      const result = yield* this.#ask(host, { op: "enlist" });
      if (result?.is !== "status") return;
      wanted.push({ id: result.status.id, address: host.address });
    }
    const settings = { version: this.#group?.version ?? 1, wanted, prefixes: [key] };
    const group = { ...settings, id: 1, voters: wanted, longestTtlMs: 0 };
    if (this.#group !== null) yield* this.#ask(hosts[0], { op: "configure", ...settings });
    else if ((yield* this.#ask(hosts[0], { op: "found", group, delayMs: 0 }))?.is === "status")
      this.#group ??= group;
  }

  *client(): Script {
    for (; ; yield this.#rng.below(2000)) {
      const [node, generation] = [pick(this.#rng, [...this.#fleet.hosts]), this.#generation];
      const id = `session ${this.#lastId++}`;
      yield* this.#ask(node, { op: "create", session: { id, ...lease } });
      const result = yield* this.#ask(node, {
        op: "txn",
        operations: [{ verb: "lock", key, session: id }],
      });
      if (result?.is === "keys" && generation === this.#generation) {
        const token = result.entries[0]?.token ?? 0;
        if (token <= this.token)
          this.#fleet.report(`${node.name} gives the fencing token ${token} after ${this.token}`);
        this.token = token;
      }
      yield* this.#ask(node, { op: "destroy", id });
    }
  }

  *#ask(node: SimNode | undefined, command: Command): Script<Result | undefined> {
    if (node?.runState !== "running") return undefined;
    const id = ++this.#lastId;
    if (this.#group !== null) this.#handle(node, { type: "group", group: this.#group });
    this.#handle(node, { type: "request", id, command });
    yield* this.#fleet.until(() => this.#answers.has(id), config.requestMs);
    return this.#answers.get(id);
  }

  #handle(node: SimNode, event: AgreementEvent): void {
    const [{ address }, generation] = [node, this.#generation];
    const nowMs = this.#fleet.nowMs + node.clock.originMs;
    const stored = this.#files.get(node) ?? null;
    const members = () => node.replica?.membership.aliveAddresses() ?? [];
    const machine =
      this.#machines.get(node) ??
      new Agreement({ address, config, rng: this.#rng, nowMs, stored, members });
    this.#machines.set(node, machine);
    const out: AgreementEffect[] = [];
    machine.handle(event, nowMs, out);
    for (const effect of out) {
      if (effect.type === "answer") this.#answers.set(effect.id, effect.result);
      else if (effect.type === "copy") this.#fleet.report(`${node.name} takes itself for a copy`);
      else if (effect.type === "send") {
        this.#fleet.send(node, effect.to, "agreement", (peer) => {
          if (generation === this.#generation)
            this.#handle(peer, { type: "message", from: address, message: effect.message });
        });
      } else if (effect.type === "store") {
        const before = effect.isWhole ? [] : (this.#files.get(node)?.changes ?? []);
        this.#files.set(node, { ...effect, changes: [...before, ...effect.changes] });
        machine.handle({ type: "stored" }, nowMs, out);
      } else if (effect.type === "committed") {
        for (const { table, value } of effect.changes)
          if (table === "group" && value !== null && isNewerGroup(value, this.#group))
            this.#group = value;
      }
    }
  }
}
