/**
 * Logs which addresses a node cannot reach and why, for an operator whose node stays alone or is refused. An address is
 * logged again only after a while, or when the reason changes.
 */
import type { Address } from "../../../../../core/base/ids.ts";
import { explainRefusal } from "./other-cluster.ts";
import type { Cause } from "../../../transport/transport.ts";

const againMs = 300_000;
/** The limit on addresses remembered. Past it all are discarded, and may be logged again. */
const maxLogged = 256;

export class Unreached {
  readonly #logged = new Map<Address, { readonly why: string; readonly atMs: number }>();
  readonly #log: (message: string, fields: object) => void;

  constructor(log: (message: string, fields: object) => void) {
    this.#log = log;
  }

  /**
   * Records an undelivered message or a refused connection.
   * @param alone whether no other member is known to be alive
   */
  note(nowMs: number, to: Address, why: string, cause: Cause, alone: boolean): void {
    if (!alone && cause !== "refusedByPeer") return;
    const logged = this.#logged.get(to);
    if (logged?.why === why && nowMs - logged.atMs < againMs) return;
    if (this.#logged.size >= maxLogged) this.#logged.clear();
    this.#logged.set(to, { why, atMs: nowMs });
    const message = alone
      ? "could not reach a bootstrap node"
      : "a peer refused this node's connection";
    this.#log(message, { to, why: explainRefusal(why, cause) });
  }
}
