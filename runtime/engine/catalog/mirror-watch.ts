/**
 * Marks the instances that `patina consul sync` copies from a Consul agent as critical when that command's heartbeats stop (CA13).
 * An ordinary TTL check of the node would also fail the instances that are registered here, so each mirrored instance gets a check
 * instead. The command's next round deletes these checks, like any that the agent does not have.
 */
import type { Logger } from "../observe/logger.ts";
import type { Statement } from "../service/node-service.ts";
import type { CatalogState } from "./state/catalog-state.ts";

/** The command keeps a passing check of the node with this id, so that a node that restarts expects heartbeats. */
export const mirrorCheckId = "consul-sync";
/** Three of the command's timeouts, so that a restart of the agent changes no answer. */
export const mirrorTtlSeconds = 15;

const failMirrored = `INSERT INTO catalog_checks (node, id, instance, name, type, status, output)
  SELECT node, '${mirrorCheckId}:' || id, id, 'patina consul sync', 'ttl', 'critical',
    'patina consul sync has not read the Consul agent for ${mirrorTtlSeconds} s'
  FROM catalog_instances WHERE node = ? AND registration = '' ON CONFLICT DO NOTHING`;

/** Deletes those checks for instances that have since been registered directly at this node. */
const spareRegistered = `DELETE FROM catalog_checks AS c WHERE node = ? AND id = '${mirrorCheckId}:' || instance AND registration = ''
  AND EXISTS (SELECT 1 FROM catalog_instances i WHERE i.node = c.node AND i.id = c.instance AND i.registration <> '')`;

export interface MirrorWatchOptions {
  /** This node's name. */
  readonly name: string;
  readonly state: Pick<CatalogState, "own">;
  readonly mayWrite: () => boolean;
  readonly write: (statements: readonly Statement[]) => Promise<unknown>;
  readonly log: Logger;
}

export class MirrorWatch {
  readonly #options: MirrorWatchOptions;
  readonly #timer = setInterval(() => this.#tick(), 1000).unref();
  /** Counted in ticks, so that a pause of this node does not pass for the command's silence. */
  #silentSeconds = 0;
  #isWriting = false;

  constructor(options: MirrorWatchOptions) {
    this.#options = options;
  }

  heard(): void {
    this.#silentSeconds = 0;
  }

  close(): void {
    clearInterval(this.#timer);
  }

  #tick(): void {
    const { instances, checks } = this.#options.state.own;
    if (checks.get(mirrorCheckId)?.registration !== "") return this.heard();
    if (++this.#silentSeconds < mirrorTtlSeconds || this.#isWriting) return;
    const isDue = instances.values().some(({ id, registration }) => {
      const check = checks.get(`${mirrorCheckId}:${id}`);
      return registration === ""
        ? check === undefined
        : check?.registration === "" && check.instance === id;
    });
    if (isDue && this.#options.mayWrite()) void this.#fail();
  }

  async #fail(): Promise<void> {
    const { name, write, log } = this.#options;
    this.#isWriting = true;
    try {
      await write([failMirrored, spareRegistered].map((sql) => ({ sql, parameters: [name] })));
      log.warn(
        {},
        "patina consul sync or its agent has stopped; the mirrored instances are critical",
      );
    } catch (error) {
      log.debug({ why: (error as Error).message }, "could not fail mirrored instances; retrying");
    } finally {
      this.#isWriting = false;
    }
  }
}
