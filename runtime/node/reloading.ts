/** Reloads the settings that may change while the node runs: schema, tokens, certificates and log level. */
import { isDeepStrictEqual } from "node:util";
import { unlessThrown } from "../../core/base/unless-thrown.ts";
import type { LoadedConfig } from "../engine/config/load-config.ts";
import type { CatalogConfig, NodeConfig } from "../engine/config/node-config.ts";
import type { Catalog } from "../engine/catalog/catalog.ts";
import { configuredSchema } from "../engine/catalog/schema.ts";
import { sameHashes, sameNames } from "../engine/config/cross-checks.ts";
import type { NodeLog } from "../engine/observe/logger.ts";
import { admitsPeers, plaintextRefusal } from "../engine/config/plaintext-peers.ts";
import { readTls } from "../engine/config/tls-files.ts";
import type { ListenerTls } from "../front/common/listener.ts";
import { readPem } from "../front/common/server-tls.ts";
import type { FrontEnds } from "../front/common/running-front-ends.ts";
import { closeDatabaseFiles } from "./closed-files.ts";
import type { LocalNode } from "./local-node.ts";
import { tokenSettings } from "../engine/config/settings.ts";

/** Settings that take effect at once. All others need a restart. */
const live = new Set([
  "log.level",
  "api.plaintext",
  ...tokenSettings,
  "db.schema_paths",
  "catalog.definition_paths",
]);

/** The components that apply a changed configuration. */
export interface ReloadedParts {
  readonly node: LocalNode;
  readonly fronts: FrontEnds;
  readonly catalog: Catalog | null;
  /** Called when the certificate files have changed. */
  readonly rotated: () => void;
}

export class Reloading {
  readonly #load: () => LoadedConfig;
  readonly #log: NodeLog;
  #loaded: LoadedConfig | null = null;
  #parts: ReloadedParts | null = null;
  #certificates = "";
  #running: Promise<unknown> = Promise.resolve();

  constructor(load: () => LoadedConfig, log: NodeLog) {
    this.#load = load;
    this.#log = log;
  }

  begin(loaded: LoadedConfig, parts: ReloadedParts): void {
    this.#loaded = loaded;
    this.#parts = parts;
    this.#certificates = certificatesOf(loaded.config, parts.fronts);
    this.#warnOfDuplicateTokens(loaded);
  }

  #warnOfDuplicateTokens({ config }: LoadedConfig): void {
    const why = sameNames(config.api.tokens);
    if (why !== null) this.#log.log.warn({ why }, "several tokens have the same name");
    const hashes = sameHashes(config.api.tokens);
    const what =
      "several tokens have the same hash, which gets only the rights that all of them have";
    if (hashes !== null) this.#log.log.warn({ why: hashes }, what);
  }

  get config(): NodeConfig {
    return this.loaded.config;
  }

  /** The configuration in force. */
  get loaded(): LoadedConfig {
    if (this.#loaded === null) throw new Error("nothing is loaded yet");
    return this.#loaded;
  }

  /** Reloads run one at a time. @returns one line per change @throws ConfigError, in which case nothing is changed */
  run(): Promise<readonly string[]> {
    return this.#inTurn(() => this.#reload());
  }

  /** Reloads only the certificates, since the other files may be half edited. @returns why they were refused, or null */
  certificates(): Promise<string | null> {
    return this.#inTurn(() => this.#rotate(this.config));
  }

  async #rotate(config: NodeConfig): Promise<string | null> {
    const { node, fronts, rotated } = this.#parts as ReloadedParts;
    const certificates = certificatesOf(config, fronts);
    const why = await reloadCertificates(config, this.config, node, fronts);
    // Refused certificates are tried again by the next reload.
    if (why === null) this.#certificates = certificates;
    rotated();
    return why;
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const next = this.#running.then(work, work);
    this.#running = next;
    return next;
  }

  async #reload(): Promise<readonly string[]> {
    const [parts, before] = [this.#parts, this.#loaded];
    if (parts === null || before === null) return [];
    const { node, fronts, catalog } = parts;
    const loaded = this.#load();
    const { config } = loaded;
    const next = inForce(before, loaded);
    const schema = configuredSchema(next.config);
    // The file may have reordered the PostgreSQL listeners, so their certificates are taken from the running listeners' settings.
    const served = { ...config, api: { ...config.api, pg: next.config.api.pg ?? [] } };
    const certificates = certificatesOf(served, fronts);
    const changes: string[] = [];
    const otherTokens = !isDeepStrictEqual(config.api.tokens, before.config.api.tokens);
    fronts.checkReload(config);
    const admitted = admitsPeers(before.config.gossip, fronts.isOpen);
    // Tokens first: the store may be busy for a long time, and a revocation must not wait for it.
    fronts.reload(config, otherTokens);
    if (!fronts.isOpen) closeDatabaseFiles(next.config.db.path, this.#log.log);
    const admits = admitsPeers(next.config.gossip, fronts.isOpen);
    if (admits !== admitted) {
      await node.admitPeers(admits);
      changes.push(admits ? "peers: admitted" : `peers: none, since ${plaintextRefusal}`);
    }
    const reply = await node.migrate(schema);
    if (reply.type === "refused") changes.push(`schema: refused: ${reply.why}`);
    else {
      // Programs may parse this line, so it says "tables" even for one.
      if (reply.changed) changes.push(`schema: ${reply.schema.tables.length} tables`);
      changes.push(...reply.news);
    }
    if (catalog !== null && next.config.catalog)
      changes.push(...(await reloadServices(catalog, next.config.catalog)));
    if (certificates !== this.#certificates) {
      const why = await this.#rotate(served);
      changes.push(why === null ? "certificates" : `certificates: refused: ${why}`);
    }
    if (otherTokens) {
      changes.push(`tokens: ${config.api.tokens.length}`);
      this.#warnOfDuplicateTokens(loaded);
    }
    changes.push(...(loaded.overridden ?? []));
    if (config.log.level !== before.config.log.level) {
      this.#log.setLevel(config.log.level);
      changes.push(`log level: ${config.log.level}`);
    }
    await fronts.settled();
    for (const key of awaitingRestart(before, loaded))
      changes.push(`${key}: takes effect at the next start`);
    this.#loaded = next;
    const refused = changes.some((change) => change.includes(": refused: "));
    this.#log.log[refused ? "error" : "info"]({ changes }, "reloaded");
    return changes;
  }
}

async function reloadServices(catalog: Catalog, config: CatalogConfig): Promise<string[]> {
  try {
    if (!catalog.loadFiles(config)) return [];
    await catalog.settled();
    const { instances, checks } = catalog.registry;
    return [`services: ${instances.size} instances, ${checks.size} checks`];
  } catch (error) {
    return [`services: refused: ${(error as Error).message}`];
  }
}

/** @returns why the node keeps the old certificates; null if it uses the new ones */
async function reloadCertificates(
  config: NodeConfig,
  before: NodeConfig,
  node: LocalNode,
  fronts: FrontEnds,
): Promise<string | null> {
  const { gossip } = config;
  // Turning TLS on or off needs a restart, which `awaitingRestart` reports.
  const both = gossip.tls !== null && before.gossip.tls !== null;
  const why = both ? await node.rotate(readTls(gossip.tls)) : null;
  if (why !== null) return why;
  try {
    fronts.reloadTls(config);
    return null;
  } catch (error) {
    return (error as Error).message;
  }
}

/** The settings whose new values need a restart. */
function awaitingRestart(before: LoadedConfig, after: LoadedConfig): ReadonlySet<string> {
  const was = new Map(before.settings.map(({ key, value }) => [key, value]));
  const changed = after.settings
    .filter(({ key, value }) => !live.has(key) && !isDeepStrictEqual(was.get(key), value))
    // Only `patina consul sync` reads these.
    .filter(({ key }) => !key.startsWith("consul."))
    .filter(({ key }) => key !== "gossip.plaintext" || !isPlaintextLive(before, after))
    // A reload picks up other TLS files, but cannot turn TLS on or off.
    .filter(
      ({ key, value }) => !/\.tls\./.test(key) || (value === null) !== (was.get(key) === null),
    );
  return new Set(changed.map(({ key }) => key));
}

/** Whether a reload can apply `gossip.plaintext`. Without TLS, a change between true and false only affects who is admitted. */
function isPlaintextLive(...both: readonly LoadedConfig[]): boolean {
  return both.every(
    ({ config: { gossip } }) => gossip.tls === null && gossip.plaintext !== "force",
  );
}

/** The configuration in force after a reload. A rebuild restarts the node with it, so it must not contain a changed `db.path`. */
function inForce(before: LoadedConfig, after: LoadedConfig): LoadedConfig {
  const [old, next] = [before.config, after.config];
  const filesOf = <T>(was: T | null, is: T | null): T | null => (was === null ? null : (is ?? was));
  const waiting = awaitingRestart(before, after);
  return {
    files: after.files,
    settings: before.settings.map((setting, i) =>
      waiting.has(setting.key) ? setting : (after.settings[i] ?? setting),
    ),
    config: {
      ...old,
      db: { ...old.db, schemaPaths: next.db.schemaPaths },
      gossip: {
        ...old.gossip,
        plaintext: (waiting.has("gossip.plaintext") ? old : next).gossip.plaintext,
        tls: filesOf(old.gossip.tls, next.gossip.tls),
      },
      api: {
        ...old.api,
        tokens: next.api.tokens,
        plaintext: next.api.plaintext ?? false,
        tls: filesOf(old.api.tls, next.api.tls),
        pg: (old.api.pg ?? []).map((was, i) => {
          const is = next.api.pg?.[i];
          return is?.addr === was.addr ? { ...was, tls: filesOf(was.tls, is.tls) } : was;
        }),
      },
      catalog: old.catalog
        ? { ...old.catalog, definitionPaths: (next.catalog ?? old.catalog).definitionPaths }
        : null,
      log: { ...old.log, level: next.log.level },
    },
  };
}

/** The texts of all certificates and keys, to see whether one changed. */
function certificatesOf(config: NodeConfig, fronts: FrontEnds): string {
  const { gossip } = config;
  const texts: string[] = [];
  if (gossip.tls !== null) {
    const { ca, cert, key } = readTls(gossip.tls);
    texts.push(ca, cert, key);
  }
  for (const files of fronts.tlsFiles(config)) texts.push(servedTexts(files));
  return texts.join("\0");
}

function servedTexts(files: ListenerTls): string {
  // Unusable files count as a change, which the reload then refuses with its reason. Its other changes still apply.
  return unlessThrown(() => JSON.stringify(readPem(files)), "unusable");
}
