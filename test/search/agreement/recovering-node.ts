/** The simulated node at which the steps of `core/agreement/recover.ts` run. */
import { checkpointKey, parseCheckpoint } from "../../../core/agreement/checkpoint.ts";
import type { Command, VoterStatus } from "../../../core/agreement/commands.ts";
import type { MirrorTable } from "../../../core/agreement/mirror.ts";
import type { Found, RecoveryHost } from "../../../core/agreement/recover.ts";
import { nextGroupId } from "../../../core/agreement/recovery.ts";
import type { Group } from "../../../core/agreement/state.ts";
import type { Address } from "../../../core/base/ids.ts";
import type { Steps } from "../../../packaging/exports/sim.ts";
import { anyNode, ask, type User } from "./clients.ts";
import { addressOf, numberOf } from "./host.ts";
import { contentsKey, serialOf } from "./recoveries.ts";
import type { Table } from "./table.ts";

type Wait = Steps extends Generator<infer Yielded> ? Yielded : never;

export class Interrupted extends Error {}

export class RecoveringNode implements RecoveryHost<Wait> {
  readonly #user: User;
  readonly #node: number;
  readonly #acceptsLoss: boolean;
  readonly #destroy: (node: number) => Steps;
  /** The highest serial number that SQL has shown at a node that answered. */
  #serial = 0;

  /**
   * @param acceptsLoss whether the operator has settled for an older state
   * @param destroy how the operator makes good on the claim that the voters which do not answer are gone
   */
  constructor(user: User, acceptsLoss: boolean, destroy: (node: number) => Steps) {
    this.#user = user;
    this.#node = anyNode(user);
    this.#acceptsLoss = acceptsLoss;
    this.#destroy = destroy;
  }

  group(): Group | null {
    return this.readMirror(({ group }) => group);
  }

  readMirror<T>(read: (table: MirrorTable) => T): T {
    return read(this.#user.state.tables[this.#node] as Table);
  }

  *awaitMirror(holds: () => boolean): Steps {
    for (let i = 0; i < 10 && !holds(); i++) yield* this.#user.sleep(50);
  }

  *ask(command: Command, to?: Address): Steps<VoterStatus> {
    const result = yield* ask(this.#user, to === undefined ? this.#node : numberOf(to), command);
    if (result?.is !== "status") throw new Interrupted();
    return result.status;
  }

  *survey(): Steps<{ leader: VoterStatus | null; found: Found }> {
    const user = this.#user;
    const { tables, ids } = user.state;
    const leader = yield* ask(user, this.#node, { op: "status" });
    const found = new Map<string, VoterStatus>();
    if (leader?.is === "status") return { leader: leader.status, found };
    for (const { n } of user.nodes) {
      const table = tables[n];
      const shown = table === undefined ? 0 : serialVouchedBy(table);
      const result = yield* ask(user, n, { op: "inspect" });
      if (result?.is === "status") {
        found.set(addressOf(n), result.status);
        if (table === tables[n]) this.#serial = Math.max(this.#serial, shown);
      } else if (ids[n] !== undefined) {
        yield* this.#destroy(n);
        // It may have been one of the voters that the order names.
        throw new Interrupted();
      }
    }
    return { leader: null, found };
  }

  *drawGroupId(known: number, found: Found): Steps<number> {
    const user = this.#user;
    const { id, waitMs } = nextGroupId(user.nowMs, user.rng.below(100), known, found.values());
    const groups = [user.state, ...found.values()].map(({ group }) => group?.id ?? 0);
    // What an earlier recovery has given up is not demanded of this one.
    if (!this.#acceptsLoss && this.#serial >= Math.max(...groups))
      user.state.serialsSeen.set(id, this.#serial);
    yield* user.sleep(waitMs);
    return id;
  }
}

/** A row that no checkpoint of its mirror covers is part of a write that has not arrived whole, and may be lost. */
function serialVouchedBy(table: MirrorTable): number {
  const serial = serialOf(table.get(contentsKey)?.value);
  const checkpoint = parseCheckpoint(table.get(checkpointKey));
  return checkpoint !== null && checkpoint.index > serial ? serial : 0;
}
