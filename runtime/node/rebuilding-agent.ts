/**
 * Keeps a node running across rebuilds. A node that cannot catch up by versions gets a snapshot of a peer's database.
 * The snapshot is checked while the node still answers reads. Then the node stops, the snapshot replaces its database,
 * and the node starts again in the same process.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { LoadedConfig } from "../engine/config/load-config.ts";
import type { NodeConfig } from "../engine/config/node-config.ts";
import { configuredSchema } from "../engine/catalog/schema.ts";
import { checkedTls } from "../engine/config/tls-files.ts";
import type { Logger } from "../engine/observe/logger.ts";
import type { PeerSnapshot, Started } from "../engine/replication/net-messages.ts";
import { removeDatabase } from "../engine/writer/rebuild/database-files.ts";
import type { Installed } from "../engine/writer/rebuild/install-snapshot.ts";
import type { RebuildStep } from "../engine/writer/rebuild/rebuild-worker.ts";
import type { Proof, Trust } from "../engine/writer/rebuild/verify-snapshot.ts";
import { signingKeyOf } from "../engine/writer/signing-key.ts";
import type { Agent } from "./agent.ts";
import type { LocalNode } from "./local-node.ts";
import { writePid } from "./pid-file.ts";
import { startThread } from "../base/process/clean-start.ts";

/** A snapshot that did not fit the schema files is tried again after this long: the files may have changed. */
const fitAgainMs = 10_000;

/** One run of the node: from its start until it stops or is rebuilt. */
export interface StartedAgent extends Agent {
  /** Snapshots as they arrive from peers. A refused one is followed by another. */
  readonly snapshots: AsyncIterable<[PeerSnapshot]>;
  /** @param comesBack the node restarts at once, so it does not wait for members to acknowledge its leave */
  stop(comesBack?: boolean): Promise<void>;
  /** The configuration in force, with the ports that were actually bound. */
  readonly loaded: () => LoadedConfig;
}

export interface RebuildOptions {
  readonly log: Logger;
  /** @param rebuilds how many there have been in this process */
  readonly restart: (loaded: LoadedConfig, rebuilds: number) => Promise<StartedAgent>;
  readonly failed: (why: string) => void;
}

export class RebuildingAgent implements Agent {
  readonly #options: RebuildOptions;
  #current: StartedAgent;
  #rebuilding: Promise<void> | null = null;
  #stopping = false;
  #stopped: Promise<void> | null = null;
  #rebuilds = 0;

  constructor(first: StartedAgent, options: RebuildOptions) {
    this.#options = options;
    this.#current = first;
    this.#watch();
  }

  get node(): LocalNode {
    return this.#current.node;
  }

  get started(): Started {
    return this.#current.started;
  }

  get apiAddresses(): readonly string[] {
    return this.#current.apiAddresses;
  }

  reload(): Promise<readonly string[]> {
    return this.#current.reload();
  }

  async pulse(): Promise<{ readonly storeBusyMs: number }> {
    return this.#rebuilding === null ? await this.#current.pulse() : { storeBusyMs: 0 };
  }

  async stop(): Promise<void> {
    this.#stopping = true;
    await this.#rebuilding;
    await (this.#stopped ??= this.#current.stop());
  }

  #watch(): void {
    this.#takeSnapshots().catch((error: unknown) => {
      const why = error instanceof Error ? error.message : String(error);
      this.#options.failed(`could not rebuild the node from a peer's snapshot: ${why}`);
    });
  }

  async #takeSnapshots(): Promise<void> {
    for await (const [snapshot] of this.#current.snapshots) {
      const refused = await this.#untilItFits(snapshot);
      if (this.#stopping) return;
      if (refused !== null) {
        removeDatabase(snapshot.path);
        this.#current.node.refuseSnapshot(refused);
        continue;
      }
      this.#current.node.acceptSnapshot(snapshot);
      this.#rebuilding = this.#rebuild(snapshot.path);
      await this.#rebuilding;
      this.#rebuilding = null;
      this.#watch();
      return;
    }
  }

  /**
   * The snapshot may have tables and columns that this node's schema files do not have yet.
   * @returns why it is refused; null if it can be used
   */
  async #untilItFits({ path: snapshot, era, ...sent }: PeerSnapshot): Promise<string | null> {
    let digest: string | null = sent.digest;
    while (!this.#stopping) {
      const { db, gossip, catalog = null } = this.#current.loaded().config;
      const signing = signingOf(gossip);
      const trust = signing === null ? null : { ...signing, era };
      const schema = configuredSchema({ db, catalog });
      const step = { type: "fit", path: db.path, snapshot, mergeModules: db.mergeModules } as const;
      const proof = await runStep<Proof>({ ...step, digest, schema, trust });
      // Opening the file changes it, so the digest holds only for the first try.
      digest = null;
      if (proof.type === "proven") return null;
      if (proof.type === "refused") return proof.why;
      this.#options.log.warn({ why: proof.why }, "a peer's snapshot cannot be used yet");
      await sleep(fitAgainMs, null, { ref: false });
    }
    return null;
  }

  async #rebuild(snapshot: string): Promise<void> {
    const { log, restart } = this.#options;
    const loaded = this.#current.loaded();
    const { db, gossip } = loaded.config;
    const { path } = db;
    await this.#current.stop(true);
    const signing = signingOf(gossip)?.signing ?? null;
    const installed = await runStep<Installed>({
      type: "install",
      mergeModules: db.mergeModules,
      path,
      snapshot,
      signing,
      region: gossip.region,
    });
    const { regionLeft, ...logFields } = installed;
    log.warn(logFields, "the node was rebuilt from a peer's snapshot");
    if (installed.leftOut > 0) {
      log.warn(
        { changes: installed.leftOut, file: installed.aside },
        "some writes that only this node had were left out; patina left-out lists them",
      );
    }
    if (regionLeft !== null) {
      const why =
        "the regional backup was skipped: the region already has rows from another backup";
      log.warn({ file: regionLeft }, why);
    }
    writePid(path);
    const { node: former } = this.#current;
    this.#current = await restart(loaded, ++this.#rebuilds);
    former.continueAs(this.#current.node);
  }
}

/** @returns what `rebuild-worker.ts` answers */
function runStep<Answer>(step: RebuildStep): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const script = new URL("../engine/writer/rebuild/rebuild-worker.ts", import.meta.url);
    const worker = startThread(script, { workerData: step });
    worker.on("message", resolve);
    worker.on("error", reject);
  });
}

/** The key that signs this node's versions, and the authorities for the keys of others. Null if versions are not signed. */
function signingOf(gossip: NodeConfig["gossip"]): Omit<Trust, "era"> | null {
  const tls = gossip.tls === null ? null : checkedTls(gossip.tls);
  const signing = signingKeyOf({ tls, sign: gossip.sign, gossip });
  return signing === null || tls === null ? null : { signing, ca: tls.ca };
}
