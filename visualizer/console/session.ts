/** The console's connection to the node that serves it. Keeps the API token, and polls the node's state. */
import {
  type Followed,
  type Member,
  PatinaClient,
  PatinaError,
  type Status,
  type TableList,
} from "../../runtime/client/client.ts";
import { pause } from "../../runtime/client/repeat.ts";
import { recall, remember } from "./memory.ts";
import { messageOf } from "./widgets.ts";

export type Table = TableList["tables"][number];
export type Column = Table["columns"][number];

export interface NodeState extends TableList {
  readonly status: Status;
  readonly members: readonly Member[];
  /** Null unless the token is an admin's. */
  readonly subscriptions: readonly Followed[] | null;
}

export interface Sample {
  readonly ms: number;
  readonly heads: Status["heads"];
}

const pollMs = 2000;
/** Tables and subscriptions cost the node more than its status, and change less often. */
const pollsPerList = 3;
export const keptSamples = 61;

export class Session {
  readonly client: PatinaClient;
  readonly hasToken: boolean;
  /** The node's state at the last successful poll; null before its first answer. */
  node: NodeState | null = null;
  /** Why the last poll failed; null if it did not. */
  trouble: string | null = null;
  /** The node wants a token, or another one. The session has ended. */
  isLocked = false;
  readonly samples: Sample[] = [];
  readonly #changed: () => void;
  #wake = new AbortController();
  #isClosed = false;

  /** @param token undefined: the one that this tab has used before. */
  constructor(changed: () => void, token = recall("token")) {
    remember("token", token);
    this.hasToken = token !== "";
    this.#changed = changed;
    const address = new URL("..", location.href.replace(/[?#].*/s, "")).href;
    // An operator may need to look inside a node that is still receiving the cluster's data.
    this.client = new PatinaClient({
      address,
      retries: 1,
      allowIncomplete: true,
      ...(token === "" ? {} : { token }),
    });
    document.addEventListener("visibilitychange", this.refresh);
    void this.#poll();
  }

  /** Polls at once. */
  readonly refresh = (): void => this.#wake.abort();

  close(): void {
    this.#isClosed = true;
    document.removeEventListener("visibilitychange", this.refresh);
    this.client.close();
    this.refresh();
  }

  async #poll(): Promise<void> {
    for (let round = 0; !this.#isClosed; round++) {
      const isUrgent = this.#wake.signal.aborted || this.trouble !== null;
      this.#wake = new AbortController();
      try {
        if (!document.hidden || this.node === null)
          this.node = await this.#read(isUrgent || round % pollsPerList === 0);
        this.trouble = null;
      } catch (error) {
        if (this.#isClosed) return;
        this.isLocked = error instanceof PatinaError && error.code === "unauthorized";
        const isAway = error instanceof PatinaError && error.code === "unreachable";
        const name = this.node?.status.name ?? "The node";
        this.trouble = isAway ? `${name} cannot be reached.` : messageOf(error);
      }
      if (this.isLocked) this.close();
      this.#changed();
      await pause(pollMs, this.#wake.signal);
    }
  }

  async #read(withLists: boolean): Promise<NodeState> {
    const { client, node: before } = this;
    const status = await client.status();
    this.samples.push({ ms: performance.now(), heads: status.heads });
    this.samples.splice(0, this.samples.length - keptSamples);
    const members = await client.members();
    if (before !== null && !withLists && before.status.schema.hash === status.schema.hash)
      return { ...before, status, members };
    const list = await client.tables();
    // A failure is ignored, because the rest of the console is needed most while the process for live queries is failing.
    const subscriptions = list.token.admin ? await client.subscriptions().catch(() => []) : null;
    return { ...list, status, members, subscriptions };
  }
}
