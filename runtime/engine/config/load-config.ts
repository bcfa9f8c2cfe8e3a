/**
 * Merges a node's configuration from all sources, setting by setting. In order of precedence: the command line, the
 * environment, the file given with -c, `./patina.toml`, `/etc/patina/config.toml`, and the defaults in `settings.ts`.
 * After a source with `inherit = false`, the default files are not read.
 */
import { existsSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { type BaseIssue, getDotPath, safeParse } from "valibot";
import { ownValue } from "../../../core/base/own-value.ts";
import { nearest } from "../../../core/base/nearest.ts";
import { allUnquoted, removeQuotes, unquoted } from "../../base/quoted-values.ts";
import { isAddress } from "./backup-place.ts";
import { lifetimeMs } from "./lifetime.ts";
import { fitClients, memoryOf } from "./memory.ts";
import { ConfigErrors, ConfigError } from "./config-error.ts";
import type { NodeConfig, TlsFiles } from "./node-config.ts";
import { NotTextError, readText } from "./read-text.ts";
import { type PgSetting, type Setting, settings, tokenSettings } from "./settings.ts";
import { fromEnvironment, fromFile, fromFlags, type Given } from "./sources.ts";
import { mergePgKeys, pgConfigOf, pgKeysAt } from "./pg-listeners.ts";
import { crossCheck } from "./cross-checks.ts";
import { absolutePath } from "./absolute-path.ts";

export interface ConfigSources {
  /** The file given with -c; null to use only the default locations. */
  readonly file: string | null;
  /** "KEY=VALUE" pairs from the command line. */
  readonly set: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  /** The working directory. */
  readonly cwd: string;
  /** Default file locations, highest precedence first; relative to `cwd`. */
  readonly usualFiles?: readonly string[];
}

/** The effective value of a setting. */
export interface SettingInForce {
  readonly key: string;
  readonly value: unknown;
  /** Where the value comes from; "default" if no source sets it. */
  readonly origin: string;
  /** The file that sets it, or null. */
  readonly file: string | null;
}

/** A checked configuration, and where each setting came from. */
export interface LoadedConfig {
  readonly config: NodeConfig;
  /** The files that were read, highest precedence first. */
  readonly files: readonly string[];
  /** Every setting, in the order of the documentation. */
  readonly settings: readonly SettingInForce[];
  /** One line for each list of tokens that has no effect, because another source gives a different one. */
  readonly overridden?: readonly string[];
  /** The files from which tokens' hashes were read. */
  readonly hashFiles?: readonly string[];
}

export const usualFiles: readonly string[] = ["patina.toml", "/etc/patina/config.toml"];

/** As in `packaging/patina.service`. */
export const serviceFolder = "/var/lib/patina";

/** Without a file of their own, commands find the one that the service wrote when it joined. */
export function usualFilesFor(file: string | null, cwd: string): readonly string[] {
  const hasOwn = file !== null || existsSync(join(cwd, "patina.toml"));
  return hasOwn ? usualFiles : [`${serviceFolder}/patina.toml`, ...usualFiles];
}

/**
 * Reads and checks a node's configuration from files, environment variables and `KEY=VALUE` pairs.
 * @throws ConfigError listing all errors
 */
export function loadConfig(sources: ConfigSources): LoadedConfig {
  const complaints = new ConfigErrors();
  const loaded = gatherConfig(sources, complaints);
  complaints.check();
  return loaded;
}

/**
 * Loads as much of the configuration as is valid, and uses defaults for the rest.
 * @throws ConfigError if a file cannot be read at all
 */
export function gatherConfig(sources: ConfigSources, complaints: ConfigErrors): LoadedConfig {
  const { cwd } = sources;
  const flags = fromFlags(sources.set, cwd, complaints);
  const environment = fromEnvironment(sources.env, cwd, complaints);
  const layers = readFiles(
    sources,
    stopsInheriting(environment) || stopsInheriting(flags),
    complaints,
  );
  const given = [...layers.toReversed().flatMap((layer) => layer.given), ...environment, ...flags];
  const last = new Map<string, Given>(mergePgKeys(given).map((one) => [one.key, one]));
  const ofCatalog = given.find(({ key }) => key.startsWith("catalog."));
  if (ofCatalog !== undefined && !last.has("catalog.enabled"))
    last.set("catalog.enabled", { ...ofCatalog, key: "catalog.enabled", value: true });
  const values = new Map<string, unknown>();
  const inForce: SettingInForce[] = [];
  for (const [key, { initial }] of Object.entries(settings)) {
    const one = last.get(key) ?? {
      key,
      value: initial,
      origin: "default",
      folder: cwd,
      file: null,
    };
    const value =
      one.value === undefined
        ? undefined
        : complaints.catching(() => read(one), withDefault(key, cwd), key);
    values.set(key, value);
    inForce.push({ key, value: value ?? null, origin: one.origin, file: one.file });
  }
  crossCheck(inForce, complaints);
  const files = layers.map(({ path }) => path);
  return {
    config: assemble(values),
    files,
    settings: inForce,
    overridden: overriddenTokens(given, last),
    hashFiles: tokenSettings.flatMap((key) => last.get(key) ?? []).flatMap(hashFilesOf),
  };
}

function hashFilesOf({ value, folder }: Given): string[] {
  return [value].flat().flatMap((token) => {
    const path = (token as { hash_file?: unknown } | null)?.hash_file;
    return typeof path === "string" ? absolutePath(path, folder) : [];
  });
}

function overriddenTokens(given: readonly Given[], last: ReadonlyMap<string, Given>): string[] {
  const entriesOf = (one: Given): unknown =>
    new ConfigErrors().catching(() => read(one), null, one.key);
  return given.flatMap((one) => {
    const used = last.get(one.key) as Given;
    if (
      !tokenSettings.includes(one.key) ||
      one === used ||
      isDeepStrictEqual(entriesOf(one), entriesOf(used))
    )
      return [];
    return `${one.key}: the list in ${one.origin} has no effect, since ${used.origin} overrides it`;
  });
}

/** Substitutes the default for a rejected value, so that the other settings can still be checked. */
function withDefault(key: string, cwd: string): unknown {
  const { initial } = settings[key] as Setting;
  if (initial === undefined) return undefined;
  return read({ key, value: initial, origin: "default", folder: cwd, file: null });
}

interface Layer {
  readonly path: string;
  readonly given: readonly Given[];
}

/** The file given with -c must exist; the default files are optional. @param namedOnly skips the default files. */
function readFiles(sources: ConfigSources, namedOnly: boolean, complaints: ConfigErrors): Layer[] {
  const { file, cwd, usualFiles: usual = usualFilesFor(file, cwd) } = sources;
  const there = namedOnly ? [] : usual.filter((path) => existsSync(absolutePath(path, cwd)));
  const layers: Layer[] = [];
  for (const path of file === null ? there : [file, ...there]) {
    const whole = resolve(absolutePath(path, cwd));
    if (layers.some((layer) => layer.path === whole)) continue;
    const given = fromFile(whole, shownPath(path, cwd), complaints);
    layers.push({ path: whole, given });
    if (stopsInheriting(given)) break;
  }
  return layers;
}

/** Whether a source sets `inherit = false`. */
function stopsInheriting(given: readonly Given[]): boolean {
  return given.some(({ key, value }) => key === "inherit" && value === false);
}

/** Validates a value and makes its paths absolute. @throws ConfigError */
function read({ key, value, origin, folder }: Given): unknown {
  const setting = ownValue(settings, key);
  if (setting === undefined) throw new ConfigError(`${origin}: unknown setting ${key}`);
  const filled = tokenSettings.includes(key) ? withHashFiles(value, folder, origin) : value;
  const parsed = safeParse(setting.schema, filled);
  if (!parsed.success) {
    const [first = "", ...others] = parsed.issues.map(
      (issue) =>
        complaint(key, origin, issue) + (isForQuotes(setting, filled, issue) ? removeQuotes : ""),
    );
    throw new ConfigError(first, others);
  }
  if (setting.path === undefined) return parsed.output;
  if (setting.path === "place" && isAddress(parsed.output as string)) return parsed.output;
  if (Array.isArray(parsed.output)) {
    return (parsed.output as string[]).map((path) => absolutePath(path, folder));
  }
  return absolutePath(parsed.output as string, folder);
}

/** Whether the issue would not arise if its value were written without quotes. */
function isForQuotes({ schema }: Setting, value: unknown, issue: BaseIssue<unknown>): boolean {
  if (typeof issue.input !== "string" || unquoted(issue.input) === issue.input) return false;
  const { issues = [] } = safeParse(schema, allUnquoted(value));
  return !issues.some((other) => getDotPath(other) === getDotPath(issue));
}

function complaint(key: string, origin: string, issue: BaseIssue<unknown>): string {
  const path = (issue.path ?? []).map(({ key: part }) => part);
  const inner = path.map((part) => (typeof part === "number" ? `[${part}]` : `.${String(part)}`));
  const where = `${key}${inner.join("")}`;
  if (issue.expected === "never") {
    const known =
      key === "api.pg"
        ? pgKeysAt(path.at(-2))
        : ["name", "hash", "hash_file", "scram", "read", "write", "admin"];
    const near = nearest(String(path.at(-1)), known);
    const remedy = near === null ? `valid keys are ${known.join(", ")}` : `did you mean ${near}?`;
    return `${origin}: unknown setting ${where}; ${remedy}`;
  }
  const isMissing = path.length > 0 && issue.input === undefined;
  const isSecret = tokenSettings.includes(key) && path.length > 0;
  const shown = isSecret ? "" : `, not ${JSON.stringify(issue.input)}`;
  return `${origin}: ${where} ${isMissing ? "is missing" : issue.message}${shown}`;
}

/** Reads each token's `hash_file`, so that secrets can be kept in separate files. */
function withHashFiles(value: unknown, folder: string, origin: string): unknown {
  if (!Array.isArray(value)) return value;
  return value.map((token: unknown) => {
    if (typeof token !== "object" || token === null || !("hash_file" in token)) return token;
    const { hash_file: path, ...rest } = token;
    if (typeof path !== "string") return token;
    try {
      return { ...rest, hash: readText(absolutePath(path, folder)).trim() };
    } catch (error) {
      const why =
        error instanceof NotTextError ? "not a string" : (error as NodeJS.ErrnoException).code;
      throw new ConfigError(`${origin}: api.tokens hash_file ${path}: cannot be read: ${why}`);
    }
  });
}

function assemble(values: ReadonlyMap<string, unknown>): NodeConfig {
  // Each value has passed its setting's schema, which is stricter than a type could be.
  const get = (key: string): never => values.get(key) as never;
  const orNull = (key: string): string | null => (values.get(key) as string | undefined) ?? null;
  const cert = orNull("gossip.tls.cert_file");
  const tls: TlsFiles | null =
    cert === null
      ? null
      : { caFile: get("gossip.tls.ca_file"), certFile: cert, keyFile: get("gossip.tls.key_file") };
  const issuerKey = orNull("issuer.key_file");
  const apiCert = orNull("api.tls.cert_file");
  const memoryBytes = memoryOf(get("limits.memory"));
  return {
    name: get("name"),
    db: {
      path: get("db.path"),
      schemaPaths: get("db.schema_paths"),
      synchronous: get("db.synchronous"),
      mergeModules: get("db.merge_modules"),
      scrubHours: get("db.scrub_hours"),
      idempotencyHours: get("db.idempotency_hours"),
      historyHours: get("db.history_hours"),
      historyMb: get("db.history_mb"),
      purgeWithinMinutes: get("db.purge_within_minutes"),
      forgetAfterMinutes: get("db.forget_after_minutes"),
      forgetStoppedAfterMinutes: get("db.forget_stopped_after_minutes"),
    },
    gossip: {
      addr: get("gossip.addr"),
      externalAddr: orNull("gossip.external_addr"),
      bootstrap: get("gossip.bootstrap"),
      newCluster: get("gossip.new_cluster"),
      mergeWith: get("gossip.merge_with"),
      clusterId: get("gossip.cluster_id"),
      reseedId: (values.get("gossip.reseed_id") as number | undefined) ?? null,
      region: get("gossip.region"),
      profile: get("gossip.profile"),
      broadcast: get("gossip.broadcast"),
      detectorModule: get("gossip.detector_module"),
      silentAfterMs: get("gossip.silent_after_ms"),
      batchMs: get("gossip.batch_ms"),
      maxMtu: get("gossip.max_mtu"),
      transport: get("gossip.transport"),
      plaintext: get("gossip.plaintext"),
      tls,
      sign: get("gossip.sign"),
      autoRenew: issuerKey !== null || get("gossip.auto_renew"),
    },
    issuer:
      issuerKey === null
        ? null
        : {
            keyFile: issuerKey,
            lifetimeMs: lifetimeMs(get("issuer.certificate_lifetime")),
            renewExpiredMs: lifetimeMs(get("issuer.renew_expired")),
          },
    api: fitClients(
      {
        addrs: get("api.addr"),
        endpointName: orNull("api.endpoint_name"),
        bodyLimitBytes: get("api.body_limit_bytes"),
        open: get("api.open"),
        plaintext: get("api.plaintext"),
        tls: apiCert === null ? null : { certFile: apiCert, keyFile: get("api.tls.key_file") },
        tokens: tokenSettings.flatMap((key) => get(key)),
        maxConcurrent: get("api.max_concurrent"),
        maxStreams: get("api.max_streams"),
        corsOrigins: get("api.cors_origins"),
        workers: get("api.workers"),
        pg: (get("api.pg") as readonly PgSetting[]).map(pgConfigOf),
      },
      memoryBytes,
    ),
    adminPath: orNull("admin.path"),
    backup: {
      target: orNull("backup.target"),
      intervalMinutes: get("backup.interval_minutes"),
      keepDays: get("backup.keep_days"),
      credentialsFile: orNull("backup.credentials_file"),
    },
    catalog: get("catalog.enabled")
      ? {
          address: orNull("catalog.address"),
          datacenter: get("catalog.datacenter"),
          nodeMeta: get("catalog.node_meta") ?? {},
          definitionPaths: get("catalog.definition_paths"),
          scriptChecks: get("catalog.script_checks"),
          reapAfterMinutes: get("catalog.reap_after_minutes"),
          httpAddrs: get("catalog.http_addr"),
          dns: {
            addrs: get("catalog.dns_addr"),
            domain: get("catalog.dns_domain"),
            networks: get("catalog.dns_networks"),
            order: get("catalog.dns_order"),
            ttlSeconds: get("catalog.dns_ttl_seconds"),
          },
        }
      : null,
    subscriptions: {
      keepMinutes: get("subscriptions.keep_minutes"),
      logMb: get("subscriptions.log_mb"),
    },
    memoryBytes,
    telemetry: {
      prometheusAddr: orNull("telemetry.prometheus_addr"),
      otlpEndpoint: orNull("telemetry.otlp_endpoint"),
    },
    log: { format: get("log.format"), level: get("log.level") },
    watchdog: { stuckMs: get("watchdog.stuck_ms"), restart: get("watchdog.restart") },
  };
}

function shownPath(path: string, cwd: string): string {
  const short = relative(cwd, absolutePath(path, cwd));
  return short.startsWith("..") ? absolutePath(path, cwd) : short;
}
