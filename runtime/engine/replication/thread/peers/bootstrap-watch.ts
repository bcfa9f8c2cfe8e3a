/**
 * Keeps a node's bootstrap nodes current. Names in `gossip.bootstrap` are resolved at startup, and again while one fails to
 * resolve or the node is alone. So a cluster is still found after all its machines change address. IP addresses need no
 * lookup and are reported once. A name that a member uses as its own address stays unresolved as a bootstrap node: its IP
 * addresses would look like unknown nodes and be dialled forever.
 */
import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import { Backoff } from "../../../../../core/base/backoff.ts";
import { address, type Address } from "../../../../../core/base/ids.ts";
import type { BootstrapNodes as BootstrapList } from "../../../../../core/life-cycle/arrival.ts";
import { formatHostPort, parseHostPort } from "../../../transport/address.ts";

export interface BootstrapWatchOptions {
  readonly bootstrap: readonly string[];
  /** The address at which peers dial this node. */
  readonly self: Address;
  /** Whether a member, alive or not, is known by this address. */
  knows(address: Address): boolean;
  /** Whether no other member is known to be alive. */
  alone(): boolean;
  /** Receives all bootstrap nodes after the first lookup, and whenever they change. */
  onBootstrap(bootstrapNodes: readonly Address[]): void;
  /** Called once when a name fails to resolve, and with null when it resolves again. */
  failing(name: string, why: string | null): void;
  readonly find?: FindAddresses;
  readonly times?: Partial<BootstrapTimes>;
}

export interface BootstrapTimes {
  /** The first retry delay for a name that does not resolve. It doubles up to `aloneMs`. */
  readonly retryMs: number;
  /** The time between lookups while the node is alone. */
  readonly aloneMs: number;
  /** The time between lookups once the node has peers. They run only while a name does not resolve. */
  readonly companyMs: number;
}

/** Names of containers and instances change within seconds, and resolvers answer within one. */
const usual: BootstrapTimes = { retryMs: 1000, aloneMs: 10_000, companyMs: 60_000 };

export class BootstrapWatch {
  readonly #options: BootstrapWatchOptions;
  readonly #times: BootstrapTimes;
  /** The last known addresses of each configured name or address. */
  readonly #found = new Map<Address, readonly Address[]>();
  readonly #failing = new Set<string>();
  #hasNoName = false;
  /** The addresses of this node, if peers know it by a name. */
  #aliases: readonly string[] = [];
  #reported: readonly Address[] | null = null;
  readonly #backoff: Backoff;
  #resolvedMs = 0;
  #timer: NodeJS.Timeout | null = null;
  #stopped = false;

  constructor(options: BootstrapWatchOptions) {
    this.#options = options;
    this.#times = { ...usual, ...options.times };
    this.#backoff = new Backoff(this.#times.retryMs, this.#times.aloneMs);
  }

  /** Resolves when the bootstrap nodes have been looked up and reported for the first time. */
  async start(): Promise<void> {
    const { bootstrap, self, find } = this.#options;
    if (bootstrap.length > 0 && !bootstrap.includes(self))
      this.#aliases = (await resolveBootstrap([self], "" as Address, find)).found.get(self) ?? [];
    await this.#resolve();
  }

  /** Whether it is certain that the node has no bootstrap node but itself. */
  get isEmpty(): boolean {
    return this.#reported?.length === 0 && this.#failing.size === 0;
  }

  /** @param listening the address that the node has bound, which may stand for it in the list too */
  list(listening: string): BootstrapList {
    const options = this.#options;
    const own = new Set([options.self, listening, ...this.#aliases]);
    const all = options.bootstrap.map(address).flatMap((name) => {
      return options.knows(name) ? name : (this.#found.get(name)?.toSorted() ?? name);
    });
    const others = [...new Set(all)].filter((bootstrapNode) => !own.has(bootstrapNode));
    const at = all.findIndex((bootstrapNode) => own.has(bootstrapNode));
    if (at === 0 || all.length === 0) return { others, place: "first" };
    return { others, place: at > 0 ? "listed" : this.#hasNoName ? "unknown" : "unlisted" };
  }

  stop(): void {
    this.#stopped = true;
    if (this.#timer !== null) clearTimeout(this.#timer);
  }

  async #resolve(): Promise<void> {
    const { bootstrap, self, find } = this.#options;
    const bootstrapNodes = await resolveBootstrap(bootstrap, self, find);
    if (this.#stopped) return;
    this.#resolvedMs = performance.now();
    this.#reportFailures(bootstrapNodes.failed);
    // A name that fails to resolve keeps its old addresses, which may still be right.
    for (const [name, addresses] of bootstrapNodes.found) this.#found.set(name, addresses);
    this.#hasNoName =
      this.#found.size === 0 && bootstrapNodes.failed.every(({ why }) => why === "ENOTFOUND");
    this.#reportBootstrap();
    if (hasNames(bootstrap)) this.#schedule();
  }

  #reportBootstrap(): void {
    const options = this.#options;
    const bootstrapNodes = new Set<Address>();
    for (const [name, addresses] of this.#found) {
      if (options.knows(name)) bootstrapNodes.add(name);
      else for (const address of addresses) bootstrapNodes.add(address);
    }
    bootstrapNodes.delete(options.self);
    const sorted = [...bootstrapNodes].sort();
    if (this.#reported !== null && equal(sorted, this.#reported)) return;
    this.#reported = sorted;
    options.onBootstrap(sorted);
  }

  #reportFailures(failed: BootstrapNodes["failed"]): void {
    const now = new Set(failed.map(({ name }) => name));
    for (const { name, why } of failed) {
      if (!this.#failing.has(name)) this.#options.failing(name, why);
      this.#failing.add(name);
    }
    for (const name of this.#failing) {
      if (now.has(name)) continue;
      this.#failing.delete(name);
      this.#options.failing(name, null);
    }
  }

  #schedule(): void {
    if (this.#failing.size === 0) this.#backoff.reset();
    else this.#backoff.double();
    const waitMs = this.#failing.size === 0 ? this.#times.aloneMs : this.#backoff.ms;
    this.#timer = setTimeout(() => this.#due(), waitMs);
    this.#timer.unref();
  }

  #due(): void {
    const sinceMs = performance.now() - this.#resolvedMs;
    const due =
      this.#options.alone() || (this.#failing.size > 0 && sinceMs >= this.#times.companyMs);
    if (due) {
      void this.#resolve();
      return;
    }
    this.#reportBootstrap();
    this.#schedule();
  }
}

function equal(a: readonly Address[], b: readonly Address[]): boolean {
  return a.length === b.length && a.every((one, i) => one === b[i]);
}

export interface BootstrapNodes {
  /** The addresses of each name that resolved. An IP address maps to itself. */
  readonly found: ReadonlyMap<Address, readonly Address[]>;
  /** Names that could not be looked up, and why. */
  readonly failed: readonly { readonly name: string; readonly why: string }[];
}

/** All IP addresses of a host name. @throws Error with a code */
export type FindAddresses = (host: string) => Promise<readonly string[]>;

const bySystem: FindAddresses = async (host) =>
  (await lookup(host, { all: true })).map((found) => found.address);

/** Resolves every name except `self` to all its addresses. */
export async function resolveBootstrap(
  names: readonly string[],
  self: Address,
  find: FindAddresses = bySystem,
): Promise<BootstrapNodes> {
  const found = new Map<Address, readonly Address[]>();
  const failed: { name: string; why: string }[] = [];
  await Promise.all(
    names.map(async (name) => {
      const parts = parseHostPort(name);
      if (parts === null || name === self) return;
      if (isIP(parts.host) !== 0) {
        found.set(address(name), [address(name)]);
        return;
      }
      try {
        const ips = await find(parts.host);
        found.set(
          address(name),
          ips.map((ip) => address(formatHostPort(ip, parts.port))),
        );
      } catch (error) {
        failed.push({ name, why: (error as NodeJS.ErrnoException).code ?? String(error) });
      }
    }),
  );
  return { found, failed };
}

/** Whether any entry is a host name rather than an IP address. */
function hasNames(bootstrap: readonly string[]): boolean {
  return bootstrap.some((name) => {
    const parts = parseHostPort(name);
    return parts !== null && isIP(parts.host) === 0;
  });
}
