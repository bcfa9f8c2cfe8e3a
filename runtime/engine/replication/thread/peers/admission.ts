/** Decides in each handshake whether the peer belongs to this cluster or is a "stranger", and stores the state of `core/lineage`. */
import { existsSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type { Address } from "../../../../../core/base/ids.ts";
import type { Greeting, History } from "../../../../../core/lineage/greeting.ts";
import {
  Lineage,
  type LineageHost,
  newLineage,
  type SavedLineage,
} from "../../../../../core/lineage/lineage.ts";
import type { Replica } from "../../../../../core/node/replica.ts";
import { voterFileOf } from "../../../agreement/lazy-host.ts";
import { isOtherAuthorityReason, isStrangerReason } from "../../../transport/control.ts";
import type { NetOptions } from "../../net-messages.ts";
import type { NodeParts } from "../net-requests.ts";
import { OldNodes } from "./old-nodes.ts";
import type { Claim } from "../../../../../core/sequence/claims.ts";
import { replaceFile } from "../../../store/file/sync.ts";

const retryMs = 1000;
const drainPollMs = 10;
/** How long a refusal is reported. Bootstrap nodes are dialled again well within this time. */
const reportedMs = 300_000;
/** Anybody can fail a handshake. Overflow policy: further hosts are not recorded, since one is enough for the report. */
const maxUntrusted = 1024;

/** Strips the port, since an incoming connection may come from any port. */
const hostOf = (address: string): string => address.slice(0, address.lastIndexOf(":"));

export class Admission {
  /** Null until the node has begun to join. */
  lineage: Lineage | null = null;
  /** What kind of data the database holds, and its `claims` to sequence numbers, as the writer process last reported them. */
  history: History = "none";
  claims: readonly Claim[] = [];
  readonly oldNodes = new OldNodes();
  readonly #parts: NodeParts;
  readonly #gossip: NetOptions["gossip"];
  readonly #voterFile: string;
  /** A voter's file outlasts its database, so the ids that identify the cluster are also kept in this file beside it. */
  readonly #voterMarks: string;
  #saved = newLineage;
  #hasGroup = false;
  /** By address or host: when a handshake last failed over the certificate authority, unless one has succeeded since. */
  readonly #untrusted = new Map<string, number>();
  /** When each stranger was last refused, unless it has been admitted since. */
  readonly #strangers = new Map<Address, number>();

  constructor({ db, gossip }: NetOptions, parts: NodeParts) {
    this.#parts = parts;
    this.#gossip = gossip;
    this.#voterFile = voterFileOf(db.path);
    this.#voterMarks = `${this.#voterFile}.cluster-${gossip.reseedId ?? gossip.clusterId}`;
  }

  get hasMetStranger(): boolean {
    return this.#strangers.values().some((atMs) => performance.now() - atMs < reportedMs);
  }

  /** Whether a node whose certificates come from another authority has dialled this one, or answered it. */
  get hasMetOtherAuthority(): boolean {
    const nowMs = performance.now();
    for (const [peer, atMs] of this.#untrusted)
      if (nowMs - atMs >= reportedMs) this.#untrusted.delete(peer);
    return this.#untrusted.size > 0;
  }

  start(
    replica: Replica,
    stored: SavedLineage | null,
    peers: Pick<LineageHost, "former" | "bootstrapNodes" | "knows" | "joinAgain">,
  ): void {
    const { bootstrap, mergeWith = [], reseedId } = this.#gossip;
    const { address: self, nodeId } = replica.membership.identity;
    const host: LineageHost = {
      self,
      nodeId,
      bootstrap,
      mergeWith,
      ...peers,
      actors: () => replica.ledger.actors().flatMap(({ actor, head }) => (head > 0 ? actor : [])),
      history: () => (this.#hasGroup ? "exclusive" : this.history),
      claims: () => this.claims,
      save: (lineage) => {
        if (this.#saved.stage === "new") this.#parts.transport?.greetAgain?.();
        void this.#save(lineage);
      },
      yieldTo: (peer, lineage, done) => void this.#yieldTo(peer, lineage, done),
    };
    // `reseed --join` may have given the database regional rows, which are no history of its own.
    const saved = stored ?? this.#ofVoter() ?? (reseedId === null ? null : newLineage);
    this.#saved = saved ?? newLineage;
    this.lineage = new Lineage(host, saved);
  }

  /** Whether the peer is admitted; if so, the two nodes are one cluster from now on. */
  admit(from: Address, greeting: Greeting | null): boolean {
    for (const peer of [from, hostOf(from)]) this.#untrusted.delete(peer);
    if (this.lineage === null || greeting === null) return false;
    const isAdmitted = this.lineage.admit(from, greeting);
    if (isAdmitted) this.#strangers.delete(from);
    else this.#strangers.set(from, performance.now());
    return isAdmitted;
  }

  /** Call when a connected node has introduced itself with a release that is too old. */
  metTooOld(peer: Address, name: string): void {
    this.#parts.transport?.turnAway?.(peer, (instance) =>
      this.oldNodes.refuse(performance.now(), peer, instance, name),
    );
  }

  /** Call with the reason whenever a connection that this node has dialled is refused, by either side. */
  refused(why: string, to: Address): void {
    if (isStrangerReason(why)) this.#strangers.set(to, performance.now());
    this.#noteAuthority(why, to);
  }

  /** Call with the reason whenever any other connection is rejected. */
  rejected(why: string, from: string): void {
    this.#noteAuthority(why, hostOf(from));
  }

  #noteAuthority(why: string, peer: string): void {
    if (isOtherAuthorityReason(why) && this.#untrusted.size < maxUntrusted)
      this.#untrusted.set(peer, performance.now());
  }

  /** An earlier refusal may have concerned a member that was only ahead in replacing the authority. A stranger will dial again. */
  authoritiesChanged(): void {
    this.#untrusted.clear();
  }

  /** Call whenever the group of voters changes. */
  sawGroup(): void {
    this.#hasGroup = true;
    if (!existsSync(this.#voterFile)) return;
    try {
      const { marks, origins = [] } = this.#saved;
      const text = [...marks, ...origins.map((id) => `origin ${id}`)].join("\n");
      const path = this.#voterMarks;
      if (!existsSync(path) || readFileSync(path, "utf8") !== text) replaceFile(path, text);
    } catch (error) {
      this.#warn((error as Error).message);
    }
  }

  #ofVoter(): SavedLineage | null {
    if (!existsSync(this.#voterFile) || !existsSync(this.#voterMarks)) return null;
    const text = readFileSync(this.#voterMarks, "utf8");
    const marks = text.match(/^[\da-f]{32}$/gm);
    const origins = text.match(/(?<=^origin )[\da-f]{32}$/gm) ?? [];
    return marks === null ? null : { ...newLineage, stage: "member", marks, origins };
  }

  /**
   * Gives up this node's cluster to join the peer's. The writer process may still refuse, if it has just assigned a key or
   * received a row.
   */
  async #yieldTo(
    peer: Address,
    lineage: SavedLineage,
    done: (hasYielded: boolean) => void,
  ): Promise<void> {
    const { store, transport, host } = this.#parts;
    // Messages from peers are ignored by now, so this loop ends.
    while (host?.replica.hasUnstoredChunks === true) await sleep(drainPollMs, null, { ref: false });
    const answer = await store?.call({ type: "yield", peer, lineage });
    if (answer?.type === "done") {
      this.#saved = lineage;
      this.claims = [];
    } else if (answer?.type === "failed") this.#warn(answer.why);
    done(answer?.type === "done");
    transport?.greetAgain?.();
  }

  async #save(lineage: SavedLineage): Promise<void> {
    this.#saved = lineage;
    if (this.#hasGroup) this.sawGroup();
    while (this.#saved === lineage) {
      const answer = await this.#parts.store?.call({ type: "saveLineage", lineage });
      if (answer?.type !== "failed") return;
      this.#warn(answer.why);
      await sleep(retryMs, null, { ref: false });
    }
  }

  #warn(why: string): void {
    this.#parts.reports.rareLog("warn", "could not store which cluster the node is in", { why });
  }
}
