/** Changes the actor (the id under which this node writes): at startup if the database may be a copy, and when the region changes. */
import type { Address } from "../../../../core/base/ids.ts";
import type { ActorDoubt } from "../../../../core/node/actor-watch.ts";
import type { FreshAuthor } from "../../../../core/node/event.ts";
import type { Opened } from "../../writer/client/store-client.ts";
import type { NodeParts } from "./net-requests.ts";
import { assert } from "../../../../core/base/assert.ts";

/** How likely it is that another node also writes as the database's actor. */
export function doubtOf({ mayBeImage, addressBefore }: Opened, address: Address): ActorDoubt {
  if (!mayBeImage) return "none";
  return addressBefore === "" || addressBefore === address ? "restarted" : "moved";
}

export class OwnActor {
  readonly #parts: NodeParts;
  readonly #failed: (why: string) => void;
  /** Whether a request to change region is pending in the store. */
  #moving = false;

  /** @param failed called if the node cannot write as any actor */
  constructor(parts: NodeParts, failed: (why: string) => void) {
    this.#parts = parts;
    this.#failed = failed;
  }

  /** Admits client writes. First switches to a fresh actor, unless the database's actor is this node's alone. */
  admitWrites(fresh: FreshAuthor | null): void {
    const { store, host, sealing, reports } = this.#parts;
    if (store === null || host === null) return;
    const address = host.replica.membership.identity.address;
    const go = (): void => {
      void store.call({ type: "settle", address });
      store.admitClients();
    };
    if (fresh === null) {
      go();
      return;
    }
    const { why, sinceMs } = fresh;
    store.renew(sinceMs, (answer) => {
      if (answer.type !== "renewed") {
        const description = answer.type === "failed" ? answer.why : answer.type;
        this.#failed(`could not switch to a new actor: ${description}`);
        return;
      }
      const { actor, credential } = answer;
      assert(actor !== host.replica.actor, "a renewal changes the actor");
      if (credential !== null) sealing?.own(credential);
      host.handle({ type: "author", actor });
      reports.log("warn", "the node continues under a new id", {
        why,
        actor,
        writtenAgain: answer.versions.length,
      });
      reports.send({ type: "author", actorId: actor, why });
      go();
    });
  }

  /**
   * Called once peers hold all this node's regional data.
   * @param upTo the last of its own regional versions that they hold
   */
  moveRegion(region: string, upTo: number): void {
    const { store, host, sealing, reports } = this.#parts;
    if (this.#moving || store === null || host === null) return;
    this.#moving = true;
    store.enterRegion(region, upTo, (answer) => {
      assert(this.#moving, "a request to change region is answered once");
      this.#moving = false;
      if (answer.type !== "moved") return;
      const { actor, credential, summary } = answer;
      if (credential !== null) sealing?.own(credential);
      host.handle({ type: "author", actor, region, summary });
      if (host.tracing) reports.trace({ k: "move", region, actor });
      reports.log("info", "the node has moved to another region", { region });
      const why = `it has moved to region ${region}`;
      reports.send({ type: "author", actorId: actor, why, region });
    });
  }
}
