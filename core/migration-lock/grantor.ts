/** Grants the migration lock to one node at a time, and *fences* (blocks local writes to) the tables that it names (TU01 to TU04). */
import type { Address } from "../base/ids.ts";
import type {
  Head,
  MigrationAnswer,
  MigrationAsk,
  MigrationRelease,
} from "../wire/migration-messages.ts";
import type { Doubts } from "./doubts.ts";
import type { Electors } from "./electors.ts";
import { headsFor } from "./listing.ts";
import { type FencedHeads, leaseMs, type MigrationEffect, type MigrationView } from "./port.ts";

interface Grant {
  readonly holder: Address;
  ask: MigrationAsk;
  untilMs: number;
  /** Identifies this round's fence to the host. Null until this node has the versions that the request requires (`ask.after`). */
  token: number | null;
  /** The versions that the holder must receive; null until the fence is in place. */
  heads: readonly Head[] | null;
}

export class Grantor {
  readonly #view: MigrationView;
  readonly #doubts: Doubts;
  readonly #electors: Electors;
  #grant: Grant | null = null;
  #lastToken = 0;

  constructor(view: MigrationView, doubts: Doubts, electors: Electors) {
    this.#view = view;
    this.#doubts = doubts;
    this.#electors = electors;
  }

  get holder(): Address | null {
    return this.#grant?.holder ?? null;
  }

  asked(nowMs: number, from: Address, ask: MigrationAsk, out: MigrationEffect[]): void {
    const grant = this.#grant;
    if (grant !== null && grant.holder !== from) {
      const { rank } = grant.ask;
      const isJunior = ask.rank > rank || (ask.rank === rank && from > grant.holder);
      out.push(answer(from, ask, isJunior ? "yield" : "busy"));
      return;
    }
    const untilMs = nowMs + leaseMs;
    if (grant?.ask.id !== ask.id || grant.ask.round < ask.round) {
      this.#grant = { holder: from, ask, untilMs, token: null, heads: null };
      if (ask.commits) this.#doubts.announced(from, ask);
      out.push(answer(from, ask, "pending"));
      this.moved(out);
    } else if (grant.ask.round === ask.round) {
      grant.ask = ask;
      grant.untilMs = untilMs;
      out.push(this.#answerFor(grant));
    }
  }

  released(from: Address, { id, round }: MigrationRelease, out: MigrationEffect[]): void {
    const grant = this.#grant;
    if (grant?.holder === from && grant.ask.id === id && grant.ask.round <= round) this.#end(out);
  }

  /** Passes an operator's order on to the holder. */
  terminate(session: number, out: MigrationEffect[]): void {
    if (this.#grant === null) return;
    const { holder: to, ask } = this.#grant;
    const message = { kind: "terminate", id: ask.id, round: ask.round, session } as const;
    out.push({ type: "send", to, message });
  }

  /** Call when versions were applied. */
  moved(out: MigrationEffect[]): void {
    const grant = this.#grant;
    if (grant === null || grant.token !== null) return;
    if (!grant.ask.after.every((head) => this.#view.holds(head))) return;
    if (!grant.ask.commits) this.#doubts.resolve(grant.holder, grant.ask);
    grant.token = ++this.#lastToken;
    out.push({ type: "fence", token: grant.token, holder: grant.holder, names: grant.ask.names });
  }

  fenced(token: number, own: FencedHeads, out: MigrationEffect[]): void {
    const grant = this.#grant;
    if (grant?.token !== token) return;
    grant.heads = this.#headsFor(grant, own);
    out.push(this.#answerFor(grant));
  }

  tick(nowMs: number, out: MigrationEffect[]): void {
    if (this.#grant !== null && nowMs >= this.#grant.untilMs) this.#end(out);
    else this.moved(out);
  }

  #answerFor({ holder, ask, heads }: Grant): MigrationEffect {
    if (heads === null) return answer(holder, ask, "pending");
    const rolls = ask.rollsDigest === this.#electors.digest ? null : this.#electors.rolls;
    return answer(holder, ask, "granted", { heads, doubts: this.#doubts.nodes, rolls });
  }

  #headsFor({ holder, ask }: Grant, own: FencedHeads): Head[] {
    if (holder === this.#view.self) return [];
    return [...headsFor(this.#view, holder, own, ask.digest), ...own.migrations];
  }

  #end(out: MigrationEffect[]): void {
    this.#grant = null;
    out.push({ type: "fence", token: ++this.#lastToken, holder: null, names: [] });
  }
}

function answer(
  to: Address,
  { id, round, sentMs }: MigrationAsk,
  state: MigrationAnswer["state"],
  known: Pick<MigrationAnswer, "heads" | "doubts" | "rolls"> = {
    heads: [],
    doubts: [],
    rolls: null,
  },
): MigrationEffect {
  return { type: "send", to, message: { kind: "answer", id, round, sentMs, state, ...known } };
}
