/**
 * Keeps the peers that this node knew in a file beside its database. The node contacts them after a restart, so that even the node
 * that all others name as their bootstrap node can find the cluster. It also holds the records of members (`core/members`), the
 * "rolls" of members among which the migration lock counts a majority (`core/migration-lock`), and whether the members refuse this
 * node, or have been reseeded without it. If the file is missing or damaged, the node starts with an excerpt from its database.
 */
import { open, rename } from "node:fs/promises";
import { dirname } from "node:path";
import { readFileSync } from "node:fs";
import * as v from "valibot";
import type { Address } from "../../../../../core/base/ids.ts";
import type { AbsentMember, RetiredMember } from "../../../../../core/node/event.ts";
import type { FormerMember } from "../../../../../core/members/record.ts";
import type { ReseedNotice } from "../../../../../core/life-cycle/missed-reseed.ts";
import { protocolVersion } from "../../../../../core/swim/protocol-version.ts";
import { maxRemembered, sampleMembers } from "../../../../../core/swim/remembered-members.ts";
import type { Rolls } from "../../../../../core/wire/migration-messages.ts";
import { parseHostPort } from "../../../transport/address.ts";
import { syncFolderLater } from "../../../store/file/sync.ts";

/**
 * Peers last seen this long before the newest entry are dropped. Not measured from now: a fleet may be off for a week.
 */
const keptMs = 24 * 3_600_000;
/** Delay before saving, because membership changes come in bursts. */
const settleMs = 1000;
/** The largest file that is read. It is enough for all records of present and removed members that a node may hold. */
const maxBytes = 64 * 1024 * 1024;
/** The interval of periodic saves. A crash extends the wait for absent members by at most this much. */
const saveEveryMs = 10 * 60_000;
/** One member keeps a node from taking itself for a majority. A few help it to find the rest, and seldom change in a large fleet. */
const membersInExcerpt = 3;

const absentMembers = v.array(
  v.object({
    address: v.string(),
    nodeId: v.nullable(v.string()),
    state: v.picklist(["down", "left"]),
    region: v.string(),
    name: v.optional(v.string()),
    hasMoved: v.optional(v.boolean()),
    protocol: v.optional(v.number()),
    era: v.number(),
    awayMs: v.pipe(v.number(), v.minValue(0)),
  }),
);

const formerMembers = v.array(
  v.object({
    address: v.string(),
    name: v.optional(v.string()),
    region: v.optional(v.string()),
    nodeId: v.string(),
    epoch: v.number(),
    protocol: v.optional(v.number()),
  }),
);

const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const retiredMembers = v.array(
  v.object({
    address: v.string(),
    epoch: count,
    incarnation: count,
    atMs: count,
    name: v.optional(v.string()),
    nodeId: v.optional(v.string()),
  }),
);

const roll = v.object({ term: count, electors: v.array(v.pipe(count, v.maxValue(2 ** 32 - 1))) });
const savedRolls = v.object({ inForce: roll, pending: v.array(roll) });

const exclusion = v.object({
  why: v.picklist(["revoked", "replaced", "left"]),
  certificate: v.string(),
});
/** Why the members have refused the certificate that has this fingerprint. */
export type SavedExclusion = v.InferOutput<typeof exclusion>;

const reseedNotice = v.object({ peer: v.string(), id: count });

/** The database's copy of a few members, in the format of the file. */
export interface PeersExcerpt {
  readonly saved: string | null;
  /** @returns whether it was stored */
  save(excerpt: string): Promise<boolean>;
}

export interface KnownPeersOptions {
  readonly dbPath: string;
  readonly excerpt?: PeersExcerpt;
  readonly clusterId: number;
  /** The other members that are alive. */
  alive(): readonly Address[];
  /** The absent members; null until the replica has started. */
  absent(): readonly AbsentMember[] | null;
  /** The members that `wait=decided` must still wait for after a restart; null until the replica has started. */
  members(): readonly FormerMember[] | null;
  /** The members that are gone for good; null until the replica has started. */
  retired?(): readonly RetiredMember[] | null;
  /** How many versions the node holds, or 0 if it has abandoned any. It is saved for the next run (`LifeCycle.sharedVersions`). */
  sharedVersions?(): number;
  excluded?(): SavedExclusion | null;
  reseed?(): ReseedNotice | null;
  failed(why: string): void;
}

export function knownPeersPath(dbPath: string): string {
  return `${dbPath}-peers`;
}

/**
 * For a reseed, which replaces the file: the members that were gone for good stay so, although the backup or the list of
 * contacts still names them. Call before the database is replaced.
 * @returns a function to call afterwards, with the reseed id
 */
export function carryRetired(dbPath: string): (reseedId: number) => Promise<void> {
  const path = knownPeersPath(dbPath);
  const { retired } = read(path, null) ?? noPeers;
  return async (reseedId) => {
    if (retired.length === 0) return;
    const file = { cluster_id: reseedId, protocol: protocolVersion, seen: {}, retired };
    await replace(path, `${JSON.stringify(file)}\n`);
  };
}

export class KnownPeers {
  /** The members that the previous run saved. */
  readonly members: readonly FormerMember[];
  readonly retired: readonly RetiredMember[];
  readonly sharedVersions: number;
  readonly excluded: SavedExclusion | null;
  readonly reseed: ReseedNotice | null;
  readonly isFileLost: boolean;
  /** The peers that the file lists. */
  saved: readonly Address[];
  /** The migration lock's sets of voting members, in force and pending. The caller sets this, and the next save stores it. */
  rolls: Rolls | undefined;
  #savedRolls: string | undefined;
  #isClosed = false;
  readonly #options: KnownPeersOptions;
  readonly #path: string;
  /** When each peer was last seen, in ms since 1970. */
  #seen: ReadonlyMap<Address, number>;
  #absent: readonly AbsentMember[];
  readonly #saving = setInterval(() => this.#save(), saveEveryMs).unref();
  #timer: NodeJS.Timeout | null = null;
  #writing: Promise<void> = Promise.resolve();
  #written = "";
  #excerpt: string | null;

  constructor(options: KnownPeersOptions) {
    this.#options = options;
    this.#path = knownPeersPath(options.dbPath);
    this.#excerpt = options.excerpt?.saved ?? null;
    const file = read(this.#path, options.clusterId);
    const saved = file ?? parse(this.#excerpt, options.clusterId) ?? noPeers;
    this.isFileLost = file === null && saved.members.length > 0;
    const { seen, absent, members, retired, shared = 0, excluded = null } = saved;
    this.#seen = seen;
    this.saved = this.addresses;
    this.#absent = absent;
    this.members = members;
    this.retired = retired;
    this.sharedVersions = shared;
    this.excluded = excluded;
    this.reseed = saved.reseed ?? null;
    this.rolls = saved.rolls;
  }

  get absent(): readonly AbsentMember[] {
    return this.#absent;
  }

  /** The known peers, most recently seen first. */
  get addresses(): readonly Address[] {
    return [...this.#seen.keys()];
  }

  /** Saves without the usual delay. */
  saveNow(): void {
    if (!this.#isClosed) this.#save();
  }

  /** Call when a member joins or leaves. Schedules a save. */
  changed(): void {
    if (this.#timer !== null) return;
    // Without any peer in the file, a node that has no bootstrap nodes would restart as a cluster of its own.
    const delayMs = this.#seen.size === 0 ? 0 : settleMs;
    this.#timer = setTimeout(() => {
      this.#timer = null;
      this.#save();
    }, delayMs);
    this.#timer.unref();
  }

  /** @returns whether `rolls` is on disk */
  async saveRolls(): Promise<boolean> {
    const wanted = JSON.stringify(this.rolls);
    if (this.#savedRolls === wanted) return true;
    this.saveNow();
    await this.#writing;
    return this.#savedRolls === wanted;
  }

  /** Saves the current peers for the next start. Call it before the node leaves. */
  async close(): Promise<void> {
    if (this.#timer !== null) clearTimeout(this.#timer);
    clearInterval(this.#saving);
    this.#isClosed = true;
    this.#save();
    await this.#writing;
  }

  #save(): void {
    const nowMs = Date.now();
    const alive = sampleMembers(this.#options.alive());
    this.#absent = this.#options.absent() ?? this.#absent;
    // A time in the future would make the peers that are alive look long gone beside it.
    const seen = [...this.#seen].map(([one, ms]) => [one, Math.min(ms, nowMs)] as const);
    const all = new Map([...seen, ...alive.map((one) => [one, nowMs] as const)]);
    this.#seen = latest(all);
    const members = this.#options.members() ?? this.members;
    void this.#saveExcerpt(members);
    const excluded = this.#options.excluded?.() ?? undefined;
    const reseed = this.#options.reseed?.() ?? undefined;
    const count = all.size + this.#absent.length + members.length + this.members.length;
    if (count === 0 && (excluded ?? this.excluded ?? reseed ?? this.reseed) === null) return;
    const { clusterId } = this.#options;
    const retired = this.#options.retired?.() ?? this.retired;
    const shared = this.#options.sharedVersions?.() ?? 0;
    const { rolls } = this;
    const content = JSON.stringify([
      [...this.#seen.keys()].sort(),
      this.#absent,
      members,
      retired,
      shared,
      excluded,
      reseed,
      rolls,
    ]);
    if (content === this.#written) return;
    this.#written = content;
    const text = `${JSON.stringify({ cluster_id: clusterId, protocol: protocolVersion, seen: Object.fromEntries(this.#seen), absent: this.#absent, members, retired, shared, excluded, reseed, rolls })}\n`;
    const { addresses } = this;
    this.#writing = this.#writing
      .then(async () => {
        await replace(this.#path, text);
        this.saved = addresses;
        this.#savedRolls = JSON.stringify(rolls);
      })
      .catch((error: unknown) => {
        this.#written = "";
        this.#options.failed((error as Error).message);
      });
  }

  async #saveExcerpt(all: readonly FormerMember[]): Promise<void> {
    if (all.length === 0 && this.#excerpt === null) return;
    const members = all
      .toSorted((a, b) => (a.address < b.address ? -1 : 1))
      .slice(0, membersInExcerpt)
      .map((one) => ({ ...one, epoch: 0 }));
    const seen = Object.fromEntries(members.map(({ address }) => [address, 0]));
    const { clusterId, excerpt } = this.#options;
    const text = JSON.stringify({
      cluster_id: clusterId,
      protocol: protocolVersion,
      seen,
      members,
    });
    if (text === this.#excerpt) return;
    this.#excerpt = text;
    if ((await excerpt?.save(text)) === false) this.#excerpt = "";
  }
}

/** Sorts the most recent first, and drops entries that are too old or too many. */
function latest(seen: ReadonlyMap<Address, number>): Map<Address, number> {
  const sorted = [...seen].sort(([, a], [, b]) => b - a);
  const newest = sorted[0]?.[1] ?? 0;
  return new Map(sorted.slice(0, 2 * maxRemembered).filter(([, ms]) => newest - ms <= keptMs));
}

interface SavedPeers {
  readonly seen: ReadonlyMap<Address, number>;
  readonly absent: readonly AbsentMember[];
  readonly members: readonly FormerMember[];
  readonly retired: readonly RetiredMember[];
  readonly shared?: number;
  readonly excluded?: SavedExclusion | undefined;
  readonly reseed?: ReseedNotice | undefined;
  readonly rolls?: Rolls | undefined;
}

const noPeers: SavedPeers = { seen: new Map(), absent: [], members: [], retired: [] };

/** @returns null if the file does not exist yet, or is damaged */
function read(path: string, clusterId: number | null): SavedPeers | null {
  try {
    return parse(readFileSync(path, "utf8"), clusterId);
  } catch {
    return null;
  }
}

/** @param clusterId null accepts any @returns null if the text is damaged */
function parse(text: string | null, clusterId: number | null): SavedPeers | null {
  if (text === null || text.length > maxBytes) return null;
  const seen = new Map<Address, number>();
  try {
    const file = JSON.parse(text) as {
      cluster_id?: unknown;
      protocol?: unknown;
      seen?: unknown;
      absent?: unknown;
      members?: unknown;
      retired?: unknown;
      shared?: unknown;
      excluded?: unknown;
      reseed?: unknown;
      rolls?: unknown;
    };
    // The node was moved to another cluster, so these peers are irrelevant.
    if (clusterId !== null && file.cluster_id !== clusterId) return noPeers;
    for (const [address, ms] of Object.entries(file.seen as object)) {
      if (typeof ms === "number" && parseHostPort(address) !== null) {
        seen.set(address as Address, ms);
      }
    }
    // A member without a protocol version has the file's. Release 0.6.0 wrote none, and its version is 1.
    const protocol = v.parse(count, file.protocol ?? 1);
    const withProtocol = <T extends object>(one: T): T =>
      protocol === protocolVersion ? one : { protocol, ...one };
    return {
      seen: latest(seen),
      absent: v.parse(absentMembers, file.absent ?? []).map(withProtocol) as AbsentMember[],
      members: v.parse(formerMembers, file.members ?? []).map(withProtocol) as FormerMember[],
      retired: v.parse(retiredMembers, file.retired ?? []) as RetiredMember[],
      shared: v.parse(count, file.shared ?? 0),
      excluded: v.parse(v.optional(exclusion), file.excluded),
      reseed: v.parse(v.optional(reseedNotice), file.reseed) as ReseedNotice | undefined,
      rolls: v.parse(v.optional(savedRolls), file.rolls),
    };
  } catch {
    return null;
  }
}

/** Writes atomically and durably: a reader finds the whole old text or the whole new one, even after a crash. */
async function replace(path: string, text: string): Promise<void> {
  const fresh = `${path}.new`;
  const file = await open(fresh, "w", 0o600);
  try {
    await file.writeFile(text);
    await file.sync();
  } finally {
    await file.close();
  }
  await rename(fresh, path);
  await syncFolderLater(dirname(path));
}
