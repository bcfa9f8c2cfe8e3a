/** The checks of `patina doctor` that need no running node. Each reports what it found and, for a problem, what to do. */
import { createSocket } from "node:dgram";
import { accessSync, constants, existsSync, readFileSync, statfsSync, statSync } from "node:fs";
import { createServer } from "node:net";
import { dirname } from "node:path";
import Database from "better-sqlite3";
import type { ActorId } from "../../../core/base/ids.ts";
import { bindReason } from "../../front/common/listener.ts";
import { frontEndKinds } from "../../node/front-end-list.ts";
import { runningPid } from "../../node/pid-file.ts";
import { randomHexId } from "../../base/process/random.ts";
import { ConfigError } from "../../engine/config/config-error.ts";
import type { NodeConfig, TlsFiles } from "../../engine/config/node-config.ts";
import { type LoadedConfig, usualFiles } from "../../engine/config/load-config.ts";
import { admitsPeers } from "../../engine/config/plaintext-peers.ts";
import { checkedTls } from "../../engine/config/tls-files.ts";
import { parseHostPort } from "../../engine/transport/address.ts";
import {
  expiryWarningMs,
  intermediatesIn,
  parseCertificates,
  readCertificate,
  refusalOf,
  renewalDueMs,
  parseCertificate,
} from "../../engine/security/certificate-info.ts";
import { SqliteStore } from "../../engine/store/sqlite-store.ts";
import { quickCheck } from "../../engine/store/file/quick-check.ts";
import { afterDamage } from "../../base/sqlite/store-error.ts";
import { openReader } from "../../engine/store/local/reader.ts";
import type { Finding, Verdict } from "./doctor.ts";
import { formerSignatures } from "../tls/former-signatures.ts";
import { formatBytes } from "../common/format.ts";
import { storedSchema } from "../schema/stored-schema.ts";
import type { Problem } from "../../client/wire/node-status.ts";
import { lowDiskBytes, renewalAdvice } from "../../node/problems/host.ts";
import { type ProblemCode, problemKinds } from "../../engine/observe/problem.ts";
import { SchemaFiles } from "../../node/problems/schema-files.ts";
import { schemaProblems } from "../../node/problems/schema.ts";
import { ownAuthority } from "../../engine/joining/own-authority.ts";
import { copyOwner } from "../../engine/store/copies/backup-access.ts";
import { lockDatabase } from "../../engine/store/database/open-database.ts";
import { obstacleTo } from "../config/denials.ts";
import { readPem } from "../../front/common/server-tls.ts";

const dayMs = 86_400_000;

/** @param code the code under which a running node would list the same problem */
export function finding(
  check: string,
  verdict: Verdict,
  what: string,
  code?: ProblemCode,
): Finding {
  return { check, verdict, what, ...(code && { code }) };
}

export function findingOf({ code, severity, message, remedy }: Problem): Finding {
  // The node may run a later release, with more codes.
  const check = code in problemKinds ? problemKinds[code as ProblemCode][1] : "node";
  const verdict = severity === "error" ? "problem" : "warning";
  return { check, verdict, what: `${message}; ${remedy}`, code };
}

export function checkClock(): Finding {
  const now = new Date();
  const year = now.getUTCFullYear();
  return year < 2024
    ? finding("clock", "problem", `the system clock shows the year ${year}: set the clock`)
    : finding("clock", "ok", `${now.toISOString()}; keep it synchronized with NTP or chrony`);
}

export function* checkRuntime(): Generator<Finding> {
  const db = new Database(":memory:");
  const sqlite = db.prepare("SELECT sqlite_version()").pluck().get() as string;
  db.close();
  yield finding(
    "runtime",
    "ok",
    `Node.js ${process.versions.node}, SQLite ${sqlite}, ${process.platform}-${process.arch}`,
  );
}

/** Says where the settings come from, so that a user in the wrong folder does not take the defaults for their node's. */
export function checkSources({ files, settings }: LoadedConfig): Finding {
  if (files.length > 0) return finding("settings", "ok", `read from ${files.join(", ")}`);
  const isGiven = settings.some(({ origin }) => origin !== "default");
  if (isGiven) return finding("settings", "ok", "from the command line and the environment only");
  const what =
    `using defaults because no ${usualFiles.join(" or ")} was found: specify the node's file ` +
    "with -c";
  return finding("settings", "warning", what);
}

export function* checkDisk({ db }: NodeConfig): Generator<Finding> {
  const folder = dirname(db.path);
  try {
    accessSync(folder, constants.W_OK);
    const { bavail, bsize } = statfsSync(folder);
    const free = bavail * bsize;
    const what = `${formatBytes(free)} free in ${folder}`;
    if (free < lowDiskBytes)
      yield finding("disk", "warning", `${what}: free some disk space`, "disk_low");
    else yield finding("disk", "ok", what);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOENT") {
      const what =
        `${folder} does not exist: create it, unless the node's service does (StateDirectory= ` +
        "in systemd)";
      yield finding("disk", "warning", what);
      return;
    }
    yield finding("disk", "problem", `${folder}: ${code}: give the node's user write permission`);
  }
}

export function* checkDatabase(config: NodeConfig, deep: boolean): Generator<Finding> {
  const { path } = config.db;
  if (obstacleTo({ path, verb: "read" }) !== null) {
    yield finding(
      "database",
      "problem",
      `${path}: permission denied; run this command as the node's user or as root`,
    );
    return;
  }
  const size = statSync(path, { throwIfNoEntry: false })?.size ?? null;
  if (size === null || size === 0) {
    const what =
      size === null
        ? "does not exist yet; it is created at the first start"
        : "is empty; it is initialized at the first start";
    yield finding("database", "ok", `${path} ${what}`);
    return;
  }
  const pid = runningPid(path);
  try {
    if (deep && pid === null) {
      yield* checkEveryRow(path);
      return;
    }
    const db = openReader(path);
    const problems = quickCheck(db, 1).filter((line) => !line.startsWith("***"));
    db.close();
    const who = pid === null ? "not in use by a node" : `in use by process ${pid}`;
    if (problems.length > 0) {
      const what = problems.join("; ");
      yield finding("database", "problem", `${path} is damaged: ${what}; ${afterDamage}`);
    } else if (deep)
      yield finding("database", "warning", `${path}: ${who}; --deep needs the node stopped`);
    else yield finding("database", "ok", `${path}: SQLite's quick check passed; ${who}`);
    const former = problems.length === 0 ? formerSignatures(path, config) : null;
    if (former !== null) yield finding("signatures", "ok", former);
  } catch (error) {
    yield finding("database", "problem", (error as Error).message);
  }
}

/** Checks the CRDT metadata, digests and bookkeeping of every row. */
function* checkEveryRow(path: string): Generator<Finding> {
  const schema = storedSchema(path);
  // The node could not use a lock file that root has created.
  if (!existsSync(`${path}-lock`)) {
    lockDatabase(path).close();
    copyOwner(path, `${path}-lock`);
  }
  const store = new SqliteStore({ path, actor: randomHexId() as ActorId, schema });
  try {
    const problems = store.check();
    if (problems.length === 0) {
      const { rows } = store.summary();
      yield finding("database", "ok", `${path}: all ${rows} rows are consistent`);
    }
    for (const { where, what } of problems)
      yield finding("database", "problem", `${where}: ${what}`);
    if (problems.length > 0) yield finding("database", "problem", `${path}: ${afterDamage}`);
  } finally {
    store.close();
  }
}

/** Checks that the ports are free, unless the node is running and holds them itself. */
export async function checkPorts(config: NodeConfig): Promise<Finding[]> {
  const { gossip, db } = config;
  const pid = runningPid(db.path);
  if (pid !== null) return [finding("ports", "ok", `in use by the running node (process ${pid})`)];
  const findings: Finding[] = [];
  for (const [check, addr, bind] of [
    ["gossip.addr", gossip.addr, bindUdp] as const,
    ...frontEndKinds(config)
      .flatMap((kind) => kind.listener(config) ?? [])
      .flatMap(({ setting, addresses, protocols }) =>
        addresses.flatMap((one) =>
          protocols.map((by) => [setting, one, by === "udp" ? bindUdp : bindTcp] as const),
        ),
      ),
  ]) {
    const why = await bind(addr);
    if (why === null) findings.push(finding(check, "ok", `${addr} is free`));
    else findings.push(finding(check, "problem", `${addr}: ${why}`));
  }
  return findings;
}

function bindUdp(addr: string): Promise<string | null> {
  const parsed = parseHostPort(addr);
  if (parsed === null) return Promise.resolve("invalid address");
  return new Promise((resolve) => {
    const socket = createSocket(parsed.host.includes(":") ? "udp6" : "udp4");
    socket.once("error", (error) => resolve(bindReason(error)));
    socket.bind(parsed.port, parsed.host, () => socket.close(() => resolve(null)));
  });
}

function bindTcp(addr: string): Promise<string | null> {
  const parsed = parseHostPort(addr);
  if (parsed === null) return Promise.resolve("invalid address");
  return new Promise((resolve) => {
    const server = createServer();
    server.once("error", (error) => resolve(bindReason(error)));
    server.listen(parsed.port, parsed.host, () => server.close(() => resolve(null)));
  });
}

function plaintextFinding({ gossip, api }: NodeConfig): Finding {
  const hasTokens = api.tokens.length > 0;
  if (!admitsPeers(gossip, !hasTokens))
    return finding("certificates", "ok", "none: the node has API tokens, and so admits no peers");
  const bypass = hasTokens ? ", and its peers need no API token" : "";
  const level = gossip.plaintext === "force" || hasTokens ? "warning" : "ok";
  return finding("certificates", level, `none: the node uses plaintext${bypass}`);
}

export function* checkCertificates(config: NodeConfig): Generator<Finding> {
  const { gossip, api } = config;
  if (gossip.tls === null) {
    yield plaintextFinding(config);
  } else {
    const { caFile, certFile } = gossip.tls;
    yield keyFinding(gossip.tls, config) ??
      (gossip.autoRenew === true
        ? renewal(certFile)
        : expiry("certificates", certFile, caFile, config));
    yield expiry("authority", caFile, null, config);
  }
  const isRenewed = gossip.autoRenew === true && api.tls?.certFile === gossip.tls?.certFile;
  if (api.tls !== null && !isRenewed) yield expiry("api.tls", api.tls.certFile, null, config);
  const listeners = frontEndKinds(config).flatMap((kind) => kind.listener(config) ?? []);
  const keys = new Map(
    listeners.flatMap(({ tls }) => (tls === null ? [] : [[tls.keyFile, tls] as const])),
  );
  for (const tls of keys.values()) {
    try {
      readPem(tls);
    } catch (error) {
      yield finding("certificates", "problem", (error as Error).message);
    }
  }
}

/** A problem that would stop the node from starting, such as the key of another certificate; null if there is none. */
function keyFinding(files: TlsFiles, config: NodeConfig): Finding | null {
  try {
    checkedTls(files);
    ownAuthority(config);
    return null;
  } catch (error) {
    if (error instanceof ConfigError) return finding("certificates", "problem", error.message);
    throw error;
  }
}

/** Warns if a certificate is not renewed by 40 % of its lifetime: by default two days after that was due, and 18 before expiry. */
function renewal(file: string): Finding {
  const info = readCertificate(readFileSync(file));
  const what = `${file} (${info.name}) is valid until ${new Date(info.expiresMs).toISOString()}`;
  if (info.role !== null && Date.now() < renewalDueMs(info, 0.4))
    return finding(
      "certificates",
      "ok",
      `${what}, and renews itself${info.role === "issuer" ? "; the node is an issuer" : ""}`,
    );
  const remedy = "check that the node runs and reaches an issuer over TCP; its log says why not";
  return finding(
    "certificates",
    "warning",
    `${what}, and its renewal is overdue: ${remedy}`,
    "renewal_overdue",
  );
}

function expiry(check: string, file: string, caFile: string | null, config: NodeConfig): Finding {
  const advice = renewalAdvice(file, config);
  try {
    const pem = readFileSync(file, "utf8");
    const { expiresMs, name } = readCertificate(pem);
    const days = Math.floor((expiresMs - Date.now()) / dayMs);
    if (caFile !== null) {
      const authorities = parseCertificates(readFileSync(caFile, "utf8"));
      const why = refusalOf(parseCertificate(pem), authorities, Date.now(), intermediatesIn(pem));
      if (why !== null) return finding(check, "problem", `${file}: ${why}`);
    }
    const what = `${file} (${name}) is valid for ${days} more days`;
    if (days < 0) return finding(check, "problem", `${file} has expired: ${advice}`);
    if (days * dayMs < expiryWarningMs)
      return finding(check, "warning", `${what}: ${advice}`, "certificate_expiring");
    return finding(check, "ok", what);
  } catch (error) {
    return finding(check, "problem", `${file}: ${(error as Error).message}`);
  }
}

/** Checks that the schema files match the cluster's schema, if the cluster has one of its own. */
export async function checkSchemaFiles(config: NodeConfig): Promise<Finding[]> {
  const { path, schemaPaths } = config.db;
  if (schemaPaths.length === 0 || !existsSync(path)) return [];
  const unlike = await new SchemaFiles().compare(config);
  return Array.from(schemaProblems(unlike ?? []), findingOf);
}
