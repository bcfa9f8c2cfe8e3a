/**
 * Keeps a node running across rebuilds. A node that cannot catch up by versions gets a snapshot of a peer's database.
 * The snapshot is checked while the node still answers reads. Then the node stops, the snapshot replaces its database,
 * and the node starts again in the same process.
 */
import { renameSync } from "node:fs";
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
import type { Expected, Trust, Unused, Verdict } from "../engine/writer/rebuild/verify-snapshot.ts";
import { signingKeyOf } from "../engine/writer/signing-key.ts";
import type { Sender } from "../../core/snapshot/confirmation.ts";
import { problem } from "../engine/observe/problem.ts";
import type { Agent } from "./agent.ts";
import type { LocalNode } from "./local-node.ts";
import { writePid } from "./pid-file.ts";
import { startThread } from "../base/process/clean-start.ts";

/** A snapshot that did not fit the schema files is tried again after this long: the files may have changed. */
const fitAgainMs = 10_000;
/** How long a member whose snapshot two others have refuted is listed as a problem. */
const refutedForMs = 86_400_000;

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
  /** Numbers the files of the snapshots that are kept until another member's snapshot confirms them. */
  #kept = 0;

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
      const verdict = await this.#untilItFits(snapshot);
      if (verdict === null) return;
      const { path } = snapshot.received;
      if (verdict.type !== "proven") {
        this.#setAside(path, verdict);
        continue;
      }
      this.#current.node.acceptSnapshot(snapshot);
      this.#rebuilding = this.#rebuild(path);
      await this.#rebuilding;
      this.#rebuilding = null;
      for (const sender of verdict.refuted ?? []) this.#reportRefuted(sender);
      this.#watch();
      return;
    }
  }

  #setAside(snapshot: string, verdict: Unused): void {
    const kept = `${this.#current.loaded().config.db.path}.snapshot-kept${++this.#kept}`;
    if (verdict.type === "unconfirmed") {
      renameSync(snapshot, kept);
      if (verdict.difference !== null) this.#options.log.error({}, verdict.difference);
    }
    removeDatabase(snapshot);
    this.#current.node.snapshotUnused(verdict, kept);
  }

  #reportRefuted({ from, name }: Sender): void {
    const message = `the snapshot of ${name} differed from those of two other members, which agree`;
    this.#options.log.error({ member: name, from }, message);
    const remedy = `run patina doctor --deep on ${name}, and revoke it if somebody has tampered with it`;
    const untilMs = performance.now() + refutedForMs;
    this.#current.node.problems.watch(() =>
      performance.now() < untilMs ? [problem("snapshot_refuted", message, remedy)] : [],
    );
  }

  /**
   * Verifies a snapshot, and retries for as long as it has tables or columns that this node's schema files lack.
   * @returns null if the node is stopping
   */
  async #untilItFits(sent: PeerSnapshot): Promise<Exclude<Verdict, { type: "unfit" }> | null> {
    const { received, earlier, expected } = sent;
    let { digest } = sent;
    while (!this.#stopping) {
      const { db, gossip, catalog = null } = this.#current.loaded().config;
      const signing = signingOf(gossip);
      const verdict = await runStep<Verdict>({
        type: "fit",
        path: db.path,
        snapshot: received.path,
        mergeModules: db.mergeModules,
        schema: configuredSchema({ db, catalog }),
        trust: signing === null ? null : { ...signing, ...expected },
        digest,
        received,
        earlier,
      });
      // Opening the file changes it, so the digest holds only for the first try.
      digest = null;
      if (verdict.type !== "unfit") return this.#stopping ? null : verdict;
      this.#options.log.warn({ why: verdict.why }, "a peer's snapshot cannot be used yet");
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
        "the regional backup was skipped: the region already has rows from another backup, or the schema lacks some of its columns";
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
function signingOf(gossip: NodeConfig["gossip"]): Omit<Trust, keyof Expected> | null {
  const tls = gossip.tls === null ? null : checkedTls(gossip.tls);
  const signing = signingKeyOf({ tls, gossip });
  return signing === null || tls === null ? null : { signing, ca: tls.ca };
}
