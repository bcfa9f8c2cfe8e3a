/** A node's service catalogue: the tables in memory, its own registrations, and the members that it sees. */
import { ConfigError } from "../config/config-error.ts";
import { hostOf } from "../config/listen-guard.ts";
import type { CatalogConfig } from "../config/node-config.ts";
import type { Logger } from "../observe/logger.ts";
import {
  type MemberInfo,
  type NodeService,
  ServiceError,
  type Statement,
} from "../service/node-service.ts";
import { CheckRunner } from "./checks/check-runner.ts";
import { ProbeThread } from "./checks/probe-thread.ts";
import { readDefinitions } from "./definitions/files.ts";
import { KeeperHost } from "./own/keeper-host.ts";
import { Registry, type StoredRegistration } from "./own/registry.ts";
import type { NodeRecord } from "./records.ts";
import { CatalogState } from "./state/catalog-state.ts";
import { Distances } from "./state/distances.ts";
import { TableFollower } from "./state/table-follower.ts";
import { TableReader } from "./state/table-reader.ts";
import { commit, WriteBehind } from "./write-behind.ts";

export interface CatalogOptions {
  readonly config: CatalogConfig;
  readonly node: Pick<NodeService, "transact" | "onChange" | "members" | "onMember" | "unready">;
  /** The database. */
  readonly path: string;
  /** This node: its id in hex, and the address that peers dial. */
  readonly self: Pick<MemberInfo, "name" | "addr" | "region"> & { readonly nodeId: string };
  readonly log: Logger;
}

/** In place of an address: the table still has the members of the last run. */
const allMembers = "*";
const readyPollMs = 100;

export class Catalog {
  readonly config: CatalogConfig;
  readonly node: CatalogOptions["node"];
  // A thousand indexes for each ms of the clock: a restarted node continues above its last run.
  readonly state = new CatalogState(Date.now() * 1000);
  readonly registry: Registry;
  readonly checks: CheckRunner;
  readonly #probes = new ProbeThread();
  readonly distances: Distances;
  readonly reader: TableReader;
  readonly #follower: TableFollower;
  /** Copies the members into the local table `catalog_members`, for the view `catalog_health`. */
  readonly #members: WriteBehind<string>;
  readonly #unsubscribe: () => void;
  readonly #log: Logger;
  /** Null until the node is ready. */
  #keeper: KeeperHost | null = null;
  #hasReread = false;
  /** Null while the keeper is not waited for. */
  #readyPoll: NodeJS.Timeout | null = null;

  private constructor({ config, node, path, self, log }: CatalogOptions) {
    this.config = config;
    this.node = node;
    this.#log = log;
    this.reader = new TableReader(path);
    this.registry = new Registry({ self: recordOf(self, config), node, state: this.state, log });
    this.checks = new CheckRunner(this.registry, this.#probes.probe, log);
    this.distances = new Distances(node, self);
    this.#follower = new TableFollower(node, this.reader, this.state, log);
    this.#members = new WriteBehind(
      node,
      (addrs) => memberStatements(addrs, this.state.members),
      log,
    );
    this.#members.mark(allMembers);
    const seen = (member: MemberInfo): void => {
      this.state.setMember(member);
      this.state.publish();
      this.#members.mark(member.addr);
    };
    // The member list has this node only after its first report.
    seen({ ...self, state: "alive", actorId: "", incarnation: 0, epoch: 0, rttMs: null });
    for (const member of node.members()) seen(member);
    this.#unsubscribe = node.onMember(seen);
  }

  /** @throws ConfigError */
  static async open(options: CatalogOptions): Promise<Catalog> {
    const catalog = new Catalog(options);
    try {
      await catalog.#start();
      return catalog;
    } catch (error) {
      catalog.close();
      throw error;
    }
  }

  async #start(): Promise<void> {
    const { reader, registry } = this;
    await this.#follower.settled();
    const { failure } = this.#follower;
    if (failure !== null) {
      throw new ConfigError(
        `could not read the catalogue's tables: ${failure}; names that begin with catalog_ are the catalogue's, and if its tables were dropped, patina schema apply on a node with [catalog] creates them again`,
      );
    }
    registry.load(
      reader.snapshot(() => reader.all<StoredRegistration>("SELECT * FROM catalog_registrations")),
    );
    this.loadFiles(this.config);
    this.checks.start();
    this.#readyPoll = setInterval(() => void this.#startKeeper(), readyPollMs).unref();
    await this.#startKeeper();
  }

  /** Registers what the definition files say now. @returns whether that changed anything @throws ConfigError */
  loadFiles(config: CatalogConfig): boolean {
    let isChanged = false;
    const unsubscribe = this.registry.onChange(() => (isChanged = true));
    try {
      this.registry.registerFiles(readDefinitions(config));
      return isChanged;
    } catch (error) {
      if (!(error instanceof ServiceError)) throw error;
      throw new ConfigError(`catalog.definition_paths: ${error.message}`);
    } finally {
      unsubscribe();
    }
  }

  /** Why the catalogue cannot be read or written; null if it can. */
  get failure(): string | null {
    return this.#follower.failure ?? this.registry.conflict ?? this.registry.failure;
  }

  /** Resolves when all registrations so far are committed and show in `state`. @throws ServiceError */
  async settled(): Promise<void> {
    if (this.#keeper === null) await this.#startKeeper();
    await this.registry.written();
    await this.#follower.settled();
  }

  /** Commits statements of `statements.ts`, and resolves when they show in `state`. Checks no rights. @throws ServiceError */
  async write(statements: readonly Statement[]): Promise<void> {
    await commit(this.node, statements);
    await this.#follower.settled();
  }

  /** Only a node that has caught up knows whether its name is free. */
  async #startKeeper(): Promise<void> {
    if (this.node.unready !== null) return;
    // The report that the node is ready can overtake the store's reports of the rows that it has merged.
    if (!this.#hasReread) this.#follower.reread();
    this.#hasReread = true;
    await this.#follower.settled();
    if (this.#readyPoll === null || this.#follower.failure !== null) return;
    this.#stopPolling();
    const { node, state, registry, reader } = this;
    this.#keeper = new KeeperHost({
      node,
      state,
      registry,
      reader,
      reapAfterMs: this.config.reapAfterMinutes * 60_000,
      write: async (statements) => {
        await registry.written();
        await this.write(statements);
      },
      log: this.#log,
    });
  }

  #stopPolling(): void {
    clearInterval(this.#readyPoll ?? undefined);
    this.#readyPoll = null;
  }

  close(): void {
    this.#stopPolling();
    this.#keeper?.close();
    this.#unsubscribe();
    this.#members.close();
    this.checks.close();
    this.#probes.close();
    this.registry.close();
    this.#follower.close();
    this.reader.close();
  }
}

function recordOf(
  { name, addr, region, nodeId }: CatalogOptions["self"],
  config: CatalogConfig,
): NodeRecord {
  const address = config.address ?? hostOf(addr);
  // Consul's clients expect a UUID.
  const id = nodeId.padEnd(32, "0").replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  const taggedAddresses = { lan: address, wan: address };
  return { name, id, address, region, meta: config.nodeMeta, taggedAddresses, member: addr };
}

function memberStatements(
  addrs: ReadonlySet<string>,
  members: ReadonlyMap<string, MemberInfo>,
): Statement[] {
  const isAll = addrs.has(allMembers);
  const changed = isAll
    ? [...members.values()]
    : [...addrs].flatMap((addr) => members.get(addr) ?? []);
  const sql = "REPLACE INTO catalog_members (addr, name, state) VALUES (?, ?, ?)";
  return [
    ...(isAll ? [{ sql: "DELETE FROM catalog_members", parameters: [] }] : []),
    ...changed.map(({ addr, name, state }) => ({ sql, parameters: [addr, name, state] })),
  ];
}
