/**
 * Steps shared by the `patina agreement` commands: finding and querying nodes, and writing the reserved key, which is the row of
 * `catalog_keys` that tells all members the group (the voters, and the key prefixes that they decide).
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { Command, VoterStatus } from "../../../core/agreement/commands.ts";
import { groupKey } from "../../../core/agreement/checkpoint.ts";
import { parseGroup } from "../../../core/agreement/mirror.ts";
import { type Group, isNewerGroup, type VoterName } from "../../../core/agreement/state.ts";
import type { Address } from "../../../core/base/ids.ts";
import type { Catalog } from "../catalog/catalog.ts";
import { keysWithPrefix, whole } from "../catalog/statements.ts";
import {
  type MemberInfo,
  type NodeService,
  type PeersWanted,
  ServiceError,
} from "../service/node-service.ts";
import { isPlaceholder, lastAddressOf } from "../../../core/swim/whereabouts.ts";

const stepMs = 30_000;

export const refusal = (message: string, hint: string | null = null): ServiceError =>
  new ServiceError("refused", message, { hint });

/** @param what completes "waiting for" @throws ServiceError */
export async function until(
  what: string,
  holds: () => boolean | Promise<boolean>,
  ms = stepMs,
): Promise<void> {
  const hint = "see patina agreement status; the command can be repeated";
  for (
    const endMs = performance.now() + ms;
    !(await holds());
    await sleep(100, null, { ref: false })
  )
    if (performance.now() > endMs)
      throw new ServiceError("timeout", `timed out waiting for ${what}`, { hint });
}

export type FleetNode = Required<
  Pick<NodeService, "agreement" | "members" | "awaitedMembers" | "waitPeers" | "actorId">
> & { readonly agreement: { resign(): void } };

/** All methods may throw ServiceError. */
export class Fleet {
  readonly node: FleetNode;
  readonly catalog: Catalog;

  constructor(node: FleetNode, catalog: Catalog) {
    this.node = node;
    this.catalog = catalog;
  }

  get running(): MemberInfo[] {
    return this.node.members().filter(({ state }) => state === "alive" || state === "suspect");
  }

  nameOf(address: string): string {
    return this.node.members().find(({ addr }) => addr === address)?.name ?? address;
  }

  /** The name of the member that had this address before its present holder, if it is still listed. */
  displacedFrom(address: string): string | undefined {
    const last = lastAddressOf(address);
    return this.node
      .members()
      .find(({ addr }) => isPlaceholder(addr) && lastAddressOf(addr) === last)?.name;
  }

  async ask(command: Command, to?: Address, waitMs?: number): Promise<VoterStatus> {
    const signal = waitMs === undefined ? undefined : AbortSignal.timeout(waitMs);
    const result = await this.node.agreement.ask(command, { to, signal });
    if (result.is === "status") return result.status;
    throw refusal(result.is === "failure" ? result.why : `unexpected answer: ${result.is}`);
  }

  /** The leader's status, confirmed by a majority of the voters; null if there is no leader. */
  leader(waitMs?: number): Promise<VoterStatus | null> {
    return this.ask({ op: "status" }, undefined, waitMs).catch(() => null);
  }

  /** Asks these nodes for their status. The result is keyed by address, and omits nodes that do not answer. */
  async inspect(addresses: readonly string[], waitMs?: number): Promise<Map<string, VoterStatus>> {
    const found = new Map<string, VoterStatus>();
    const one = async (to: string) =>
      found.set(to, await this.ask({ op: "inspect" }, to as Address, waitMs));
    await Promise.allSettled([...new Set(addresses)].filter((to) => !isPlaceholder(to)).map(one));
    return found;
  }

  /**
   * Asks all members for their status. Unless forced, all must answer: one that is cut off would accept writes under a new prefix,
   * which the voters would later undo.
   */
  async inspectAll(force: boolean): Promise<Map<string, VoterStatus>> {
    const members = this.node.members().filter(({ state }) => state !== "left");
    const found = await this.inspect(
      members.filter(({ state }) => state !== "down").map(({ addr }) => addr),
    );
    // The member list lacks those that have been away for long, or since before this node started.
    const absent = (await this.node.awaitedMembers()).map(({ address, name }) => ({
      addr: address,
      name: name ?? address,
    }));
    const silent = new Set(
      [...members, ...absent].filter(({ addr }) => !found.has(addr)).map(({ name }) => name),
    );
    if (silent.size === 0 || force) return found;
    throw refusal(
      `these nodes are down, stopped or do not answer: ${[...silent].join(", ")}`,
      "start them, or run patina members forget; with --force, what their clients write under agreed prefixes while they are cut off is acknowledged and then lost",
    );
  }

  /** Prepares the named members to become voters, and returns their voter ids and addresses. */
  async enlist(names: readonly string[]): Promise<VoterName[]> {
    const { running } = this;
    const addresses = names.map((given) => {
      const [member, other] = running.filter(({ name, addr }) => given === name || given === addr);
      if (other !== undefined)
        throw refusal(`several members are named ${given}`, "give the gossip address");
      if (member !== undefined) return member.addr as Address;
      throw new ServiceError("not_found", `no such running member: ${given}`, {
        hint: "see patina members",
      });
    });
    if (![1, 3, 5].includes(names.length) || new Set(addresses).size < names.length)
      throw refusal("a group needs three or five different voters, or one for development");
    const one = async (address: Address): Promise<VoterName> => {
      const name = this.nameOf(address);
      try {
        // A voter needs a catalog, through which it copies the agreed keys to `catalog_keys` when it leads.
        await until(name, () => this.catalog.state.nodes.has(name), stepMs / 3);
        return { id: (await this.ask({ op: "enlist" }, address)).id, address };
      } catch {
        throw refusal(
          `${name} cannot become a voter`,
          "it must be reachable and not leaving, run with [catalog], and have room on its disk",
        );
      }
    };
    return await Promise.all(addresses.map(one));
  }

  keyUnder(prefix: string): string | undefined {
    const { reader } = this.catalog;
    return reader.snapshot(() =>
      reader.all<{ key: string }>(`${keysWithPrefix} LIMIT 1`, prefix, prefix),
    )[0]?.key;
  }

  /** The voters start without keys, so mirroring their state to `catalog_keys` would delete existing keys under the prefixes. */
  requireEmpty(prefixes: readonly string[]): void {
    for (const prefix of prefixes) {
      const key = this.keyUnder(prefix);
      if (key !== undefined)
        throw refusal(
          `prefix ${prefix} has keys, such as "${key}"`,
          "export and delete them, and import them afterwards",
        );
    }
  }

  /**
   * Writes the reserved key if it still is `before`. Waits until all members have it, and their earlier writes are here.
   * @param force if that takes long, waits only until the members that are not down have it
   * @returns whether the key then has this text
   */
  async swap(before: string, text: string, force: boolean): Promise<boolean> {
    // The flags change so that there is a version to wait for.
    const sql = `INSERT INTO catalog_keys (key, value) VALUES (?, ?) ON CONFLICT (key)
      DO UPDATE SET value = excluded.value, flags = flags + 1 WHERE CAST(value AS TEXT) = ?`;
    const put = whole({ sql, parameters: [groupKey, text, before] });
    const version = await this.catalog.write([put], { writesMirror: true });
    if (version === null) return false;
    let peers: PeersWanted = "decided";
    // Short waits, since each goes on counting a member that is declared down meanwhile.
    await until("all members, which need [catalog], to learn of the group", async () => {
      const { wanted, applied } = await this.node.waitPeers(version, peers, force ? 2000 : stepMs);
      if (force) peers = "all";
      return applied >= wanted;
    });
    const { reader } = this.catalog;
    return reader.snapshot(() => reader.key(groupKey))?.value.toString() === text;
  }

  /** Waits until all members that are not down know this group. */
  async spread(group: Group): Promise<void> {
    await until("the leader to publish the group", async () => {
      const text = this.catalog.state.groupText;
      return !isNewerGroup(group, parseGroup(text)) && (await this.swap(text, text, true));
    });
  }
}
