/**
 * The peers' side of anti-entropy. They all share one version tracker, in which a version is held from the moment that it is
 * written. They have no rows, and serve versions from the history.
 */
import type { Address } from "../../core/base/ids.ts";
import type { Effect } from "../../core/node/event.ts";
import { IdSource, machines } from "../../core/node/ids.ts";
import type { Chunk, Served, VersionRange, Want } from "../../core/node/store.ts";
import { lanSync } from "../../core/sync/config.ts";
import { VersionTracker } from "../../core/sync/version-tracker.ts";
import { Serving } from "../../core/sync/serving.ts";
import { decodeMessage } from "../../core/wire/envelope.ts";
import {
  type Digest,
  encodeAsk,
  encodeDigest,
  maxSyncBytes,
  syncDecoders,
} from "../../core/wire/sync-messages.ts";
import { equalHashes, type WireHash } from "../../core/wire/wire-hash.ts";
import type { History } from "./history.ts";

/** The most that a question may have. */
const bucketBits = 6;

export class Holdings {
  readonly #history: History;
  readonly #node: Address;
  readonly #tracker = new VersionTracker([]);
  readonly #serving = new Serving(this.#tracker, lanSync, new IdSource(machines.sync));
  /** The hash of the node's schema, which the peers report as their own. */
  #schema: WireHash | null = null;
  #questions = 0;

  constructor(history: History, node: Address) {
    this.#history = history;
    this.#node = node;
  }

  hold({ actor, version }: Pick<Chunk, "actor" | "version">): void {
    this.#tracker.hold(actor, version, version);
  }

  /** Sends nothing until the node has sent a digest of its own. */
  sendDigest(isReply: boolean, out: Effect[]): void {
    if (this.#schema === null) return;
    const bytes = encodeDigest({
      holdings: this.#tracker.hash,
      schema: this.#schema,
      // The peers cannot compute a hash of rows. This flag makes the node ignore it.
      quarantined: true,
      state: { hi: 0, lo: 0 },
      reply: isReply,
      news: false,
    });
    const to = this.#node;
    out.push({ type: "send", to, plane: "sync", reliable: false, kind: "syncDigest", bytes });
  }

  /** Answers a message of the node. */
  message(bytes: Uint8Array, out: Effect[]): void {
    const decoded = decodeMessage(bytes, syncDecoders, maxSyncBytes);
    if (decoded.type !== "message") return;
    const { message } = decoded;
    if (message.type === "digest") this.#compare(message, out);
    else if (message.type === "ask") this.#serving.ask(this.#node, message, out);
    else if (message.type === "tell") {
      for (const { actor, held } of message.entries)
        for (const [from, to] of held) this.#holdUnfetched({ actor, from, to });
    } else if (message.type === "request") {
      const requests: Effect[] = [];
      this.#serving.request(this.#node, message, requests);
      for (const effect of requests) {
        if (effect.type !== "store" || effect.request.type !== "serve") out.push(effect);
        else {
          const served = this.#serve(effect.request.wants, effect.request.maxBytes);
          this.#serving.stored(effect.id, { type: "serve", ...served }, out);
        }
      }
    }
  }

  /** Follows `core/sync/sync.ts`. */
  #compare({ holdings, schema, reply }: Digest, out: Effect[]): void {
    this.#schema = schema;
    if (equalHashes(holdings, this.#tracker.hash)) return;
    if (this.#tracker.hasHeld(holdings)) {
      if (!reply) this.sendDigest(true, out);
      return;
    }
    const buckets = this.#tracker.bucketHashes(bucketBits);
    const bytes = encodeAsk(++this.#questions, this.#tracker.hash, buckets);
    const to = this.#node;
    out.push({ type: "send", to, plane: "sync", reliable: true, kind: "syncSummary", bytes });
  }

  /** The node's own versions count as held once it lists them, so that an idle fleet agrees. */
  #holdUnfetched({ actor, from, to }: VersionRange): void {
    if (this.#history.versionsOf(actor) === undefined) this.#tracker.hold(actor, from, to);
  }

  /** Oldest first, as a node serves. */
  #serve(wants: readonly Want[], maxBytes: number): Served {
    const chunks: Chunk[] = [];
    const rest: Want[] = [];
    let bytes = 0;
    for (const { actor, from, to } of wants) {
      const versions = this.#history.versionsOf(actor);
      if (versions === undefined) continue;
      let version = from;
      for (; version <= to && bytes < maxBytes; version++) {
        const chunk = versions[version - 1] as Chunk;
        chunks.push(chunk);
        bytes += chunk.payload.length;
      }
      if (version <= to) rest.push({ actor, from: version, to });
    }
    return { chunks, overwritten: [], rest };
  }
}
