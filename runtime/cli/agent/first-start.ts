/**
 * The first start of a node, with `--init` or `--join`: writes its keys, certificates and configuration into a new folder. The
 * configuration comes last, so an interrupted attempt is simply made again.
 */
import { existsSync, readFileSync, rmSync } from "node:fs";
import { isIP } from "node:net";
import { dirname, resolve } from "node:path";
import { stringify } from "smol-toml";
import { ConfigError } from "../../engine/config/config-error.ts";
import {
  type ConfigSources,
  type LoadedConfig,
  loadConfig,
} from "../../engine/config/load-config.ts";
import { pathOf } from "../../engine/config/member-files.ts";
import type { NodeConfig } from "../../engine/config/node-config.ts";
import { settings } from "../../engine/config/settings.ts";
import { askIssuer } from "../../engine/joining/ask-issuer.ts";
import { equalSettings, sharedSettings, welcomeSchema } from "../../engine/joining/messages.ts";
import type { JoinToken } from "../../engine/joining/token.ts";
import { createToken, scramVerifier } from "../../engine/rights/token.ts";
import { checkNodeName, openAuthority } from "../../engine/security/authority.ts";
import {
  keyHashOf,
  parseCertificate,
  readCertificate,
} from "../../engine/security/certificate-info.ts";
import {
  checkAuthority,
  issueCertificate,
  type KeyAndCertificate,
  makeApplicant,
  makeLastingAuthority,
} from "../../engine/security/certificates.ts";
import { readDecrees, writeDecrees } from "../../engine/config/decree-file.ts";
import { checkClock } from "../../engine/joining/renew.ts";
import { signedCluster } from "../../engine/security/revocation-proof.ts";
import { nameGiven, signRuling, subjectOfName } from "../../engine/security/rulings.ts";
import { reseedIdOf } from "../../engine/store/database/reseed-id.ts";
import { makeFolder } from "../../engine/store/file/sync.ts";
import { parseHostPort } from "../../engine/transport/address.ts";
import { Credentials } from "../../engine/transport/credentials.ts";
import { whyUnencrypted } from "../../front/common/listener.ts";
import { frontEndKinds } from "../../node/front-end-list.ts";
import { makeEmpty } from "../../node/reseeded.ts";
import { ignoreInGit, isInRepository } from "../common/git-ignore.ts";
import { tokenFileName } from "../common/project-files.ts";
import type { Terminal } from "../common/terminal.ts";
import { ownStatements } from "../schema/schema-model.ts";
import { readTextFile, writeFiles } from "../tls/tls-files.ts";
import { makeJoinToken } from "./join-token.ts";
import { readRestoreNote, removeRestoreNote } from "./restore-note.ts";
import { TakenFolderError } from "./taken-folder.ts";
import { nodeFolderMode } from "../../engine/store/file/private-files.ts";

type Values = Record<string, unknown>;

const configFile = "patina.toml";
/** Holds the host's key until it has joined. A retry with the same key does not take a second name, or a second use of the token. */
const applicantFile = "joining.key";
/**
 * Holds a new CA until both `ca.pem` and `ca.key` are written. One of them alone would look like an operator's own, incomplete CA.
 */
const authorityFile = "founding.key";
const ofMember = {
  "gossip.auto_renew": true,
  "gossip.tls.ca_file": "ca.pem",
  "gossip.tls.cert_file": "node.pem",
  "gossip.tls.key_file": "node.key",
};
const ofIssuer = { ...ofMember, "issuer.key_file": "ca.key" };
export const defaultCluster = "patina";
const firstTokenMs = 86_400_000;

/** Writes the files of a new cluster's first node. Uses the folder's CA if it has one. @returns the first join token */
export async function foundCluster(
  sources: ConfigSources,
  chosenCluster: string | undefined,
  firstToken: { readonly file: string; readonly uses: number },
  terminal: Terminal,
): Promise<string> {
  const loaded = planned(sources, ofIssuer);
  const { name, issuer, db, gossip } = loaded.config;
  const restored = readRestoreNote(db.path);
  const cluster = chosenCluster ?? restored?.cluster ?? defaultCluster;
  checkNodeName(name);
  const own = await applicant(restored ? [] : [db.path], terminal);
  const nowMs = Date.now();
  if (!existsSync("ca.pem") && !existsSync("ca.key")) {
    write({ [authorityFile]: JSON.stringify(await makeLastingAuthority(cluster, nowMs)) });
    if (restored !== null)
      terminal.talk(
        "The folder had no ca.pem and ca.key, so the cluster has a new certificate authority, and its former API tokens do not work. To keep both, restore into an empty folder, and copy the saved files there before --init.",
      );
  }
  if (existsSync(authorityFile)) {
    const made = JSON.parse(readFileSync(authorityFile, "utf8")) as KeyAndCertificate;
    write({ "ca.key": made.key, "ca.pem": made.cert });
    rmSync(authorityFile);
  }
  const hint = "an authority of your own needs both ca.pem and ca.key";
  const ca = readTextFile("ca.pem", hint);
  const authority = openAuthority(ca, readTextFile("ca.key", hint));
  checkAuthority(authority, nowMs);
  const cert = await issueCertificate(authority, {
    name,
    cluster,
    role: "issuer",
    hosts: [],
    publicKey: parseCertificate(own.cert).publicKey,
    nowMs,
    lifetimeMs: issuer?.lifetimeMs ?? 0,
  });
  write({ "node.key": own.key, "node.pem": new Credentials({ ...own, ca, cert }, nowMs).tls.cert });
  if (restored !== null) {
    // The lost host of this name may turn up again, so sign a decree (a CA-signed record) that binds the name to the new key.
    const decrees = readDecrees(db.path);
    const known = decrees.find(({ subject }) => subject === subjectOfName(name));
    const ruling = nameGiven(name, [keyHashOf(parseCertificate(cert))], nowMs, known);
    const decree = signRuling(ruling, signedCluster(gossip.clusterId, cert), authority);
    writeDecrees(db.path, [...decrees.filter((one) => one !== known), decree]);
  }
  const { token } = makeJoinToken(loaded.config, {
    role: "member",
    name: null,
    expiresMs: nowMs + firstTokenMs,
    maxUses: firstToken.uses,
  });
  write({ [firstToken.file]: `${token}\n` });
  finish(loaded, { "gossip.addr": "0.0.0.0:8787" }, { name, ...ofIssuer });
  return token;
}

/** Gets a certificate and the cluster's settings from an issuer (a node with the CA's key), and writes them. @throws JoinError */
export async function joinCluster(
  sources: ConfigSources,
  addresses: readonly string[],
  { issuer, pin, secret }: JoinToken,
  terminal: Terminal,
): Promise<void> {
  const loaded = planned(sources, ofMember);
  const { db, gossip } = loaded.config;
  const restored = readRestoreNote(db.path);
  const own = await applicant([...(restored ? [] : [db.path]), "ca.pem", "ca.key"], terminal);
  const given = givenIn(loaded);
  const request = {
    type: "join",
    secret,
    name: loaded.config.name,
    isChosen: given.has("name"),
  } as const;
  const welcome = await askIssuer({ addresses, pins: [pin], issuer }, own, request, welcomeSchema);
  const { ca, cert, authorityKey, seeds: bootstrapNodes, reseedId } = welcome;
  checkClock(cert);
  if (restored !== null && reseedIdOf(db.path) !== reseedId)
    throw new ConfigError(
      `${db.path} is from before the cluster's last reseed; move it away, and join without it`,
    );
  const shared: Values = {};
  for (const key of sharedSettings) {
    const [here, value] = [given.get(key), welcome.settings[key]];
    if (here !== undefined && here.value !== value && equalSettings.includes(key))
      throw new ConfigError(
        `${here.origin}: ${key} must be ${JSON.stringify(value)}, as in the cluster; remove the setting`,
      );
    if (value !== undefined && (value !== settings[key]?.initial || key === "catalog.enabled"))
      shared[key] = value;
  }
  write({ "ca.pem": ca, "node.key": own.key, "node.pem": cert });
  if (authorityKey !== undefined) write({ "ca.key": authorityKey });
  const schema = ownStatements(welcome.schema);

  write({ [pathOf("schema", db.path)]: schema.map((sql) => `${sql}\n;\n`).join("") });
  if (reseedId !== null && restored === null) await makeEmpty(db.path, reseedId);
  const { name, cluster } = readCertificate(cert);
  const isV6 = isIP(parseHostPort(bootstrapNodes[0] ?? "")?.host ?? "") === 6;
  finish(
    loaded,
    { ...shared, "gossip.addr": isV6 ? "[::]:8787" : "0.0.0.0:8787" },
    {
      name,
      "gossip.bootstrap": [...new Set([...addresses, ...bootstrapNodes, ...gossip.bootstrap])],
      ...(authorityKey === undefined ? ofMember : ofIssuer),
    },
  );
  terminal.talk(`Joined the cluster ${cluster} as ${name}. The node's files are in ${resolve()}.`);
}

/** Checks the configuration as it will be, before anything is written. */
function planned(sources: ConfigSources, values: Values): LoadedConfig {
  const load = (more: Values): LoadedConfig => {
    const set = Object.entries(more).map(([key, value]) => `${key}=${String(value)}`);
    return loadConfig({ ...sources, set: [...sources.set, ...set] });
  };
  const own = load(values);
  const ofBackup = Object.entries(readRestoreNote(own.config.db.path)?.settings ?? {}).filter(
    ([key]) => !givenIn(own).has(key),
  );
  const loaded = load({ ...Object.fromEntries(ofBackup), ...values });
  const inherit = givenIn(loaded).get("inherit");
  if (inherit?.value === false)
    throw new ConfigError(
      `${inherit.origin}: remove inherit = false, or the node could not read its ${configFile}`,
    );
  if (existsSync(configFile))
    throw new TakenFolderError(
      `${resolve(configFile)} already exists, without certificates: rename it, and pass it to patina agent with -c`,
    );
  if (getsTokens(loaded.config)) requireEncryption(loaded.config);
  makeFolder(dirname(loaded.config.db.path), nodeFolderMode);
  return loaded;
}

function getsTokens({ api }: NodeConfig): boolean {
  return !api.open || api.tokens.length > 0;
}

/**
 * Checks early that API tokens will be encrypted. The node checks too, but only after it has used its join token and written its
 * configuration.
 */
function requireEncryption(config: NodeConfig): void {
  for (const listener of frontEndKinds(config).flatMap((kind) => kind.listener(config) ?? [])) {
    const why = whyUnencrypted(listener, config.api);
    if (why !== null) throw new ConfigError(why);
  }
}

/** The host's new key, which is kept across attempts. @param paths further files that must not exist before the first attempt */
async function applicant(paths: readonly string[], terminal: Terminal): Promise<KeyAndCertificate> {
  if (!existsSync(applicantFile)) {
    const there = [...paths, "node.key", "node.pem", tokenFileName].find((path) =>
      existsSync(path),
    );
    if (there !== undefined)
      throw new TakenFolderError(
        `${resolve(there)} already exists: a new node needs a folder of its own, into which patina restore --dir can bring any rows`,
      );
    write({ [applicantFile]: JSON.stringify(await makeApplicant(Date.now())) });
    if (isInRepository(".")) ignoreInGit(".", ["*.key", "*.token", "*state.db*"], terminal);
  }
  return JSON.parse(readFileSync(applicantFile, "utf8")) as KeyAndCertificate;
}

/**
 * Writes the configuration. It keeps the values of `--set`, so that other commands and a plain `patina agent` see them.
 * @param defaults are left out if another source gives the setting
 */
function finish(loaded: LoadedConfig, defaults: Values, fixed: Values): void {
  const { token, hash } = createToken();
  const { tokens } = loaded.config.api;
  const name = tokens.some((one) => one.name === "admin") ? "host-admin" : "admin";
  const admin = { name, hash, scram: scramVerifier(token), admin: true };
  const values = new Map<string, unknown>(
    Object.entries({ "db.path": "state.db", ...defaults, "api.host_tokens": [admin] }),
  );
  const given = givenIn(loaded);
  for (const { key, value, origin } of given.values()) {
    if (origin === "--set") values.set(key, value);
    else values.delete(key);
  }
  if (!getsTokens(loaded.config)) values.delete("api.host_tokens");
  else if (!given.has("api.host_tokens")) write({ [tokenFileName]: `${token}\n` });
  const tree: Values = {};
  for (const [key, value] of [...values, ...Object.entries(fixed)]) {
    const path = key.split(".");
    const table = path.slice(0, -1).reduce((above, part) => (above[part] ??= {}) as Values, tree);
    table[path.at(-1) as string] = value;
  }
  write({
    [configFile]: `# Written at the first start; yours to edit. patina config show lists all settings.\n${stringify(tree)}\n`,
  });
  rmSync(applicantFile);
  removeRestoreNote(loaded.config.db.path);
}

function givenIn(loaded: LoadedConfig) {
  return new Map(
    loaded.settings.filter(({ origin }) => origin !== "default").map((one) => [one.key, one]),
  );
}

function write(texts: Readonly<Record<string, string>>): void {
  const files = Object.entries(texts).map(([path, text]) => ({
    path,
    text,
    secret: !/\.(pem|toml)$/.test(path),
  }));
  writeFiles(files, true, "");
}
