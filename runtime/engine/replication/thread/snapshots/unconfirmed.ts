/** Keeps downloaded snapshots that a second member must confirm before a rebuild may use them (CT11), and explains the wait. */
import { rm } from "node:fs/promises";
import type { Address } from "../../../../../core/base/ids.ts";
import type { Replica } from "../../../../../core/node/replica.ts";
import {
  Confirmation,
  type NextStep,
  type Sender,
  type Unconfirmed,
  type Witness,
  witnessesAmong,
} from "../../../../../core/snapshot/confirmation.ts";
import { listed } from "../../../observe/problem.ts";
import type { ReceivedSnapshot } from "../../../writer/rebuild/peer-file.ts";
import type { Unused } from "../../../writer/rebuild/verify-snapshot.ts";

export interface KeptSnapshot extends Unconfirmed {
  readonly path: string;
}

export class UnconfirmedSnapshots {
  readonly #isReseeded: boolean;
  readonly #machine = new Confirmation<KeptSnapshot>();
  /** The names in the certificates of the members that were asked for a snapshot. */
  readonly names = new Map<Address, string>();
  /** The files to remove once the machine has dropped them. */
  readonly #files = new Set<string>();
  /** How the last two snapshots that were compared differ. */
  #difference: string | null = null;

  constructor(isReseeded: boolean) {
    this.#isReseeded = isReseeded;
  }

  next(replica: Replica): NextStep<KeptSnapshot> {
    if (this.#files.size === 0) return { type: "fetch" };
    const step = this.#machine.next(performance.now(), this.#witnesses(replica));
    for (const path of this.#files) {
      if (this.#machine.kept.some((one) => one.path === path)) continue;
      this.#files.delete(path);
      // A file that cannot be removed now is removed at the next start.
      rm(path, { force: true }).catch(() => {});
    }
    return step;
  }

  /** A snapshot as its verification needs it, and the others that it is to be compared with. */
  describe(
    replica: Replica,
    snapshot: Sender & { readonly path: string },
  ): { readonly received: ReceivedSnapshot; readonly earlier: readonly ReceivedSnapshot[] } {
    const witnesses = this.#witnesses(replica);
    const described = ({ from, name, path }: typeof snapshot): ReceivedSnapshot => ({
      from,
      name,
      path,
      alone: this.#machine.aloneIn({ from, name }, witnesses),
    });
    const earlier = this.#machine.kept.filter(({ path }) => path !== snapshot.path);
    return { received: described(snapshot), earlier: earlier.map(described) };
  }

  /** Records why a verified snapshot was not installed. @param path where the file is now, if it is unconfirmed */
  heard(snapshot: ReceivedSnapshot, verdict: Unused, path: string): void {
    this.#machine.drop((one) => one.path === snapshot.path);
    if (verdict.type === "behind") this.#machine.isBehind(snapshot.from, verdict.scope);
    if (verdict.type !== "unconfirmed") return;
    const { unsigned, outdated, difference } = verdict;
    this.#difference = difference;
    this.#files.add(path);
    this.#machine.drop((one) => outdated.includes(one.path));
    this.#machine.keep(performance.now(), { ...snapshot, path, unsigned });
  }

  /** For the operator, while no member can be asked. */
  whyWaiting(replica: Replica, absent: readonly Address[]): string {
    const nameOf = (address: Address): string =>
      replica.membership.identityOf(address)?.name ??
      replica.records.absenceAt(address)?.name ??
      address;
    const state =
      this.#difference === null
        ? `a second member has to confirm the snapshot of ${this.#machine.kept[0]?.name}`
        : `${this.#difference}, and a third member has to decide`;
    return absent.length === 0
      ? `${state}, but there is none; compare their rows, and stop and forget the one that is wrong`
      : `${state}: waiting for ${listed(absent.map(nameOf))}; start it, or run patina members forget if it is gone for good`;
  }

  #witnesses(replica: Replica): Witness[] {
    const all = witnessesAmong(replica, performance.now(), this.#isReseeded);
    return all.map((one) => ({ ...one, name: this.names.get(one.address) }));
  }
}
