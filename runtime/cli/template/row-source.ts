/**
 * Chooses the node whose rows a template uses. The node must be ready, because one that has just started reports the services of
 * members it has not yet met as dead. It must also still be the same node when the file is written.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { type PatinaClient, PatinaError, type Status } from "../../client/client.ts";

/** No node is usable. This may be temporary. */
export class NoSourceError extends Error {
  override name = "NoSourceError";
}

export type Node = Pick<PatinaClient, "status" | "url">;

interface Choice<Client> {
  readonly client: Client;
  readonly status: Status;
  /** Why the node may have lost its rows, although it is ready; null if there is no sign of that. */
  readonly doubt: string | null;
}

const statusMs = 10_000;

export class RowSource<Client extends Node = PatinaClient> {
  readonly #clients: readonly Client[];
  #choice: Choice<Client> | null = null;
  /** The node that the file was last written from. */
  #last: Status | null = null;

  /** @param clients one for each address, so that none fails over unnoticed. */
  constructor(clients: readonly Client[]) {
    this.#clients = clients;
  }

  /** The first node that is ready, preferring one with data. @throws NoSourceError, PatinaError */
  async client(): Promise<Client> {
    this.#choice ??= await this.#choose();
    return this.#choice.client;
  }

  /** Null until `client` has chosen. */
  get chosen(): Client | null {
    return this.#choice?.client ?? null;
  }

  /** Drops the chosen node, so that the next rendering chooses again. End all live queries first. */
  discard(): void {
    this.#choice = null;
  }

  /**
   * Call after a rendering.
   * @param overwrites whether its text would replace existing content
   * @throws NoSourceError, PatinaError if the text must not be written
   */
  async confirm(overwrites: boolean): Promise<void> {
    if (this.#choice === null) return;
    const { client, status: before, doubt } = this.#choice;
    const status = await readyStatus(client);
    if (!isSame(status, before))
      throw new NoSourceError(`the node at ${client.url} has been replaced`);
    if (doubt !== null && overwrites)
      throw new NoSourceError(
        `the node at ${client.url} ${doubt} (use --allow-empty to render its rows anyway)`,
      );
    this.#choice = { client, status, doubt: null };
    this.#last = status;
  }

  async #choose(): Promise<Choice<Client>> {
    let doubted: Choice<Client> | null = null;
    let failure: unknown = null;
    for (const client of this.#clients) {
      try {
        const status = await readyStatus(client);
        const choice = { client, status, doubt: this.#doubtOf(status) };
        if (choice.doubt === null) return choice;
        doubted ??= choice;
      } catch (error) {
        // The error of a node that answered is more informative than that of an unreachable one.
        if (!(failure instanceof NoSourceError)) failure = error;
      }
    }
    if (doubted === null) throw failure;
    return doubted;
  }

  /** Says why the node may have lost its rows, or null. A wiped node need not be empty: it may have started a new cluster. */
  #doubtOf(status: Status): string | null {
    const last = this.#last;
    if (last !== null && isSame(status, last)) return null;
    const actors = Object.keys(status.heads);
    if (actors.length === 0) return "is empty";
    const hadPeers = last !== null && Object.values(last.members).reduce((a, b) => a + b) > 1;
    const isCutOff =
      hadPeers && status.members.alive <= 1 && !actors.some((one) => one in last.heads);
    return isCutOff ? "has no peers and none of the cluster's data" : null;
  }
}

function isSame(a: Status, b: Status): boolean {
  return a.node_id === b.node_id && a.actor_id === b.actor_id;
}

async function readyStatus(client: Node): Promise<Status> {
  const answered = new AbortController();
  const late = sleep(statusMs, null, { signal: answered.signal });
  const status = await Promise.race([client.status(), late]).finally(() => answered.abort());
  if (status === null)
    throw new PatinaError("unreachable", `the node at ${client.url} does not answer`, 0);
  if (status.ready) return status;
  throw new NoSourceError(`the node at ${client.url} is not ready: ${status.unready}`);
}

/** Whether the error means that no node was available, rather than a fault in the template. */
export function isNodeAway(error: unknown): boolean {
  if (!(error instanceof PatinaError)) return error instanceof NoSourceError;
  return error.code === "unreachable" || error.code === "shutting_down";
}
