/** Finds every reason why a node would refuse to start with a configuration: settings, schema, certificates. */
import { readFileSync } from "node:fs";
import type { ActorId } from "../../../core/base/ids.ts";
import type { SchemaRow } from "../../../core/schema/schema-rows.ts";
import { randomHexId } from "../../base/process/random.ts";
import { whyExposed } from "../../front/common/listener.ts";
import { frontEndKinds } from "../../node/front-end-list.ts";
import { loadDetector } from "../../engine/config/detector-module.ts";
import { ConfigErrors, ConfigError } from "../../engine/config/config-error.ts";
import { gatherConfig, type LoadedConfig } from "../../engine/config/load-config.ts";
import { readDefinitions } from "../../engine/catalog/definitions/files.ts";
import { configuredSchema } from "../../engine/catalog/schema.ts";
import { sameHashes, sameNames } from "../../engine/config/cross-checks.ts";
import { checkedTls } from "../../engine/config/tls-files.ts";
import { addressRefusal } from "../../engine/transport/credentials.ts";
import { CertificateError, parseCertificate } from "../../engine/security/certificate-info.ts";
import { makeCredential, privateKeyFor, saltBytes } from "../../engine/security/credentials.ts";
import { StoreOpenError } from "../../engine/store/database/open-database.ts";
import { hasRestoredMark } from "../../engine/store/copies/restored-mark.ts";
import { openReader } from "../../engine/store/local/reader.ts";
import { deadReferences } from "../../engine/store/schema/dead-references.ts";
import { failingCounterTriggers } from "../../engine/store/schema/counter-triggers.ts";
import { misspeltIn } from "../../engine/store/schema/misspelt-policies.ts";
import {
  formatRefusal,
  type SchemaSource,
  splitSchema,
} from "../../../core/schema/schema-source.ts";
import { SqliteStore } from "../../engine/store/sqlite-store.ts";
import type { ConfigFlags } from "../common/options.ts";
import { sourcesOf } from "../common/config-source.ts";
import { type ExitCode, exitCodes } from "../common/exit-codes.ts";
import { schemaRefusals } from "../schema/schema-refusals.ts";
import { clusterRowsOf, followClusterRows, storedSchema } from "../schema/stored-schema.ts";
import { loadMergeModules, missingPolicies } from "../../engine/config/merge-modules.ts";
import { ownAuthority } from "../../engine/joining/own-authority.ts";
import { requireReadableState } from "../../node/saved-state.ts";
import { quotedJsonIn } from "../../../core/schema/nested-json.ts";
import { nodeAccess } from "./node-access.ts";
import { statIfPossible } from "./node-user.ts";

export interface Checked {
  readonly loaded: LoadedConfig | null;
  /** The number of tables in the schema; 0 if the schema is refused. */
  readonly tables: number;
  /** The reasons, one line each. Errors in the configuration itself come first. */
  readonly refusals: readonly string[];
  /** Problems that do not stop a node from starting, one line each. */
  readonly warnings: readonly string[];
  /** The exit code that a node would fail with. */
  readonly code: ExitCode;
}

export function checkConfig(flags: ConfigFlags): Checked {
  const complaints = new ConfigErrors();
  const loaded = complaints.catching(() => gatherConfig(sourcesOf(flags), complaints), null);
  if (loaded === null) {
    return { ...noSchema, loaded, refusals: complaints.all, code: exitCodes.configuration };
  }
  for (const kind of frontEndKinds(loaded.config)) {
    const listener = kind.listener(loaded.config);
    if (listener === null || complaints.doubts(listener.setting)) continue;
    const { access } = listener;
    if (complaints.doubts(access.by === "networks" ? access.setting : "api.tokens")) continue;
    if (access.by === "tokens" && complaints.doubts("api.plaintext")) continue;
    const exposed = whyExposed(listener, loaded.config.api);
    if (exposed !== null) complaints.add(exposed);
  }
  // A node still starts with duplicate token names or hashes, and only warns. This check rejects them.
  const tokens = complaints.doubts("api.tokens") ? [] : loaded.config.api.tokens;
  for (const twice of [sameNames(tokens), sameHashes(tokens)]) {
    if (twice !== null) complaints.add(twice);
  }
  checkCertificates(loaded, complaints);
  complaints.catching(() => requireReadableState(loaded.config.db.path), undefined);
  complaints.catching(() => loadDetector(loaded.config.gossip.detectorModule), undefined);
  const { catalog } = loaded.config;
  if (catalog) complaints.catching(() => readDefinitions(catalog), null);
  const policies = complaints.catching(() => loadMergeModules(loaded.config.db.mergeModules), {});
  const sources = complaints.doubts("db.schema_paths")
    ? null
    : complaints.catching(() => configuredSchema(loaded.config), null);
  const schema = sources === null ? noSchema : checkSchema(loaded, sources);
  const { denied, doubt, isCallersFault } = nodeAccess(loaded);
  const warnings = [...schema.warnings, ...missingPolicies(sources ?? [], policies)];
  const ofSettings = complaints.all.filter((why) => !isCallersFault(why));
  for (const { what, preventsStart } of denied) (preventsStart ? ofSettings : warnings).push(what);
  if (doubt !== null) warnings.push(doubt);
  const refusals = [...ofSettings, ...schema.refusals.filter((why) => !isCallersFault(why))];
  const code = ofSettings.length > 0 ? exitCodes.configuration : schema.code;
  return { ...schema, loaded, refusals, warnings, code };
}

type CheckedSchema = Omit<Checked, "loaded">;

const noSchema: CheckedSchema = { tables: 0, refusals: [], warnings: [], code: exitCodes.ok };

/**
 * Applies the schema as a node would, but in a scratch database: first on its own, then as a migration from the node's
 * stored schema, under the cluster's. Failures that depend on rows, such as a UNIQUE index on a local table,
 * show up only on the node.
 */
function checkSchema({ config }: LoadedConfig, sources: readonly SchemaSource[]): CheckedSchema {
  const { path } = config.db;
  let tables = 0;
  const alone = schemaRefusals(sources, [], (schema) => {
    const store = new SqliteStore({ path: ":memory:", actor: randomActor(), schema });
    tables = store.tables.length;
    store.close();
  });
  if (alone.length > 0) return { ...noSchema, refusals: alone, code: exitCodes.schemaRefused };
  const split = splitSchema(sources);
  const objects = split.ok ? split.objects : [];
  const isNew = (statIfPossible(path)?.size ?? 0) === 0;
  try {
    const stored = isNew ? [] : storedSchema(path);
    const rows = isNew ? [] : clusterRows(path);
    const misspelt = misspeltIn(objects, stored);
    const warned = [
      ...deadReferences(objects),
      ...quotedJsonIn(objects),
      ...failingCounterTriggers(objects),
      ...misspelt.filter((one) => !one.isNew),
    ];
    const good = { ...noSchema, tables, warnings: warned.map(formatRefusal) };
    const refusals = [
      ...misspelt.filter((one) => one.isNew).map(formatRefusal),
      ...(isNew
        ? []
        : schemaRefusals(sources, stored, (schema) => tryMigration(stored, rows, schema))),
    ];
    if (refusals.length === 0) return good;
    if (!isNew && isRestored(path)) {
      const kept = refusals.map((why) => `the restored database keeps the backup's schema: ${why}`);
      return { ...good, warnings: [...good.warnings, ...kept] };
    }
    return { ...noSchema, refusals, code: exitCodes.schemaRefused };
  } catch (error) {
    if (!(error instanceof StoreOpenError)) throw error;
    return { ...noSchema, refusals: [error.message], code: exitCodes.failure };
  }
}

/**
 * Skips stored views and triggers: they are recreated anyway, and those from an older release may be broken.
 * @throws SchemaRefusedError
 */
function tryMigration(
  stored: readonly string[],
  rows: readonly SchemaRow[],
  schema: readonly SchemaSource[],
): void {
  const before = stored.filter((sql) => !/^CREATE\s+(?:VIEW|TRIGGER)\b/i.test(sql));
  const store = new SqliteStore({ path: ":memory:", actor: randomActor(), schema: before });
  try {
    followClusterRows(store, rows);
    store.migrate(Date.now(), schema);
  } finally {
    store.close();
  }
}

function clusterRows(path: string): SchemaRow[] {
  const db = openReader(path);
  try {
    return clusterRowsOf(db);
  } finally {
    db.close();
  }
}

function isRestored(path: string): boolean {
  const db = openReader(path);
  try {
    return db.prepare("SELECT backup FROM patina_state").pluck().get() === 1 || hasRestoredMark(db);
  } finally {
    db.close();
  }
}

function randomActor(): ActorId {
  return randomHexId() as ActorId;
}

function checkCertificates({ config }: LoadedConfig, complaints: ConfigErrors): void {
  const { tls, addr, externalAddr, sign, clusterId } = config.gossip;
  if (tls !== null && !complaints.doubts("gossip.tls.cert_file")) {
    collectErrors(complaints, () => {
      const certificate = parseCertificate(checkedTls(tls).cert);
      const why = complaints.doubts("gossip.addr")
        ? null
        : addressRefusal(certificate, externalAddr ?? addr);
      if (why !== null) throw new CertificateError(`gossip.tls.cert_file: ${tls.certFile}: ${why}`);
      ownAuthority(config);
      if (sign) makeCredential(clusterId, certificate, new Uint8Array(saltBytes));
    });
  }
  const api = config.api.tls;
  if (api !== null && !complaints.doubts("api.tls.cert_file")) {
    collectErrors(complaints, () => checkApiTls(api));
  }
  for (const { tls: files } of config.api.pg ?? []) {
    if (files !== null) collectErrors(complaints, () => checkApiTls(files, "api.pg.tls"));
  }
}

function collectErrors(complaints: ConfigErrors, check: () => void): void {
  try {
    complaints.catching(check, undefined);
  } catch (error) {
    if (!(error instanceof CertificateError)) throw error;
    complaints.add(error.message);
  }
}

/** @throws ConfigError */
function checkApiTls(
  { certFile, keyFile }: { certFile: string; keyFile: string },
  setting = "api.tls",
): void {
  try {
    privateKeyFor(parseCertificate(readFileSync(certFile)), readFileSync(keyFile, "utf8"));
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const why = code === "ENOENT" ? "no such file" : message;
    throw new ConfigError(`${setting}: ${certFile}, ${keyFile}: ${why}`);
  }
}
