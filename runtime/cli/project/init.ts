/** `patina init`: everything that one node, or each node of a cluster, needs to start. */
import { existsSync } from "node:fs";
import { isIP } from "node:net";
import { join } from "node:path";
import { shellQuoted } from "../../../core/base/shell-word.ts";
import { isLoopback } from "../../engine/config/listen-guard.ts";
import { readText } from "../../engine/config/read-text.ts";
import { createToken } from "../../engine/rights/token.ts";
import { CertificateError } from "../../engine/security/certificate-info.ts";
import { makeAuthority, makeNodeCertificate } from "../../engine/security/certificates.ts";
import { formatRefusal, splitSchema } from "../../../core/schema/schema-source.ts";
import { formatHostPort, isUnspecified } from "../../engine/transport/address.ts";
import {
  CliError,
  type ExitCode,
  exitCodes,
  orUsageError,
  usageError,
} from "../common/exit-codes.ts";
import { ignoreInGit } from "../common/git-ignore.ts";
import { configSchemaLine } from "../config/json-schemas.ts";
import type { Terminal } from "../common/terminal.ts";
import { type FileToWrite, writeFiles } from "../tls/tls-files.ts";
import { exampleTable, tokenFileName } from "../common/project-files.ts";

export interface InitFlags {
  readonly dir: string;
  readonly cluster: string;
  readonly gossipPort: number;
  readonly apiPort: number;
  readonly json?: true;
}

interface Host {
  readonly name: string;
  readonly host: string;
  readonly folder: string;
}

const authorityFolder = "authority";
const privateFiles = ["*.key", tokenFileName, "state.db*"];

/** @throws CliError, before it has written anything */
export async function initCommand(
  words: readonly string[],
  flags: InitFlags,
  terminal: Terminal,
): Promise<ExitCode> {
  const { dir } = flags;
  if (flags.apiPort === flags.gossipPort)
    throw usageError("--api-port and --gossip-port must differ");
  const isSingle = words.length === 0;
  const hosts = isSingle ? [{ name: "n1", host: "127.0.0.1", folder: dir }] : hostsOf(words, dir);
  const files = await filesFor(hosts, flags).catch((error: unknown) => {
    throw error instanceof CertificateError ? usageError(error.message) : error;
  });
  writeFiles(files, false, "patina init never overwrites; choose another folder with --dir");
  ignoreInGit(dir, privateFiles, terminal);
  if (flags.json === true) {
    terminal.print(JSON.stringify({ nodes: hosts, files: files.map(({ path }) => path) }));
    return exitCodes.ok;
  }
  const [first] = hosts as [Host];
  const enter = first.folder === "." ? "" : `cd ${shellWord(first.folder)} && `;
  const contents = `patina.toml, schema.sql, certificates and ${tokenFileName}`;
  const lines = [
    ...hosts.map(({ folder, host }) => `${join(folder, "/")}: ${contents} for ${host}`),
    `${join(dir, authorityFolder, "/")}: the key that issues certificates; keep it private and off the nodes`,
    "",
    isSingle
      ? "Next, start the node:"
      : `Next, copy each folder to its host, open port ${flags.gossipPort} between them (UDP and TCP), and start each node:`,
    `  ${enter}patina agent`,
    "Commands such as patina sql then find the node and its token in that folder.",
    `The console is at /ui/ on port ${flags.apiPort} of loopback; the token for it is in ${tokenFileName}.`,
  ];
  terminal.print(lines.join("\n"));
  return exitCodes.ok;
}

function hostsOf(words: readonly string[], dir: string): Host[] {
  const hosts = words
    .flatMap((word) => word.split(","))
    .filter((word) => word !== "")
    .map((word) => {
      const at = word.indexOf("=");
      const host = word
        .slice(at + 1)
        .trim()
        .replace(/^\[(.*)\]$/, "$1")
        .toLowerCase();
      if (isIP(host) === 0 && /:\d+$/.test(host))
        throw usageError(`${word}: give the host without a port, and the port with --gossip-port`);
      if (isUnspecified(host) || /^[\d.]*$/.test(host) !== (isIP(host) === 4))
        throw usageError(`${word}: not an address that other nodes can connect to`);
      const name =
        at < 0 ? host.replaceAll(":", "-").replace(/^-/, "0-") : word.slice(0, at).trim();
      if (/^(ca|authority)$/i.test(name))
        throw usageError(`the name ${name} is reserved; write NAME=${host}`);
      return { name, host, folder: join(dir, name) };
    });
  if (hosts.length === 0) throw usageError("the list of hosts is empty");
  for (const field of ["host", "name"] as const) {
    const all = hosts.map((one) => one[field].toLowerCase());
    const twice = all.find((one, i) => all.indexOf(one) !== i);
    if (twice !== undefined)
      throw usageError(
        `${twice} is listed twice; for several nodes on one machine, use patina dev`,
      );
  }
  return hosts;
}

async function filesFor(hosts: readonly Host[], flags: InitFlags): Promise<FileToWrite[]> {
  const { dir, cluster } = flags;
  const nowMs = Date.now();
  const authority = await makeAuthority({ cluster, nowMs });
  const { token, hash } = createToken();
  const ownSchema = join(dir, "schema.sql");
  const hasSchema = existsSync(ownSchema);
  const schema = hasSchema
    ? checkedSchema(ownSchema)
    : `-- After a change, run: patina schema apply schema.sql\n${exampleTable}`;
  const files: FileToWrite[] = [];
  const add = (folder: string, name: string, text: string): void => {
    const path = join(folder, name);
    const isKept = (path === ownSchema || name === ".gitignore") && existsSync(path);
    if (!isKept)
      files.push({ path, text, secret: name.endsWith(".key") || name === tokenFileName });
  };
  for (const node of hosts) {
    const { name, host, folder } = node;
    const { cert, key } = await makeNodeCertificate({ authority, name, hosts: [host], nowMs });
    add(folder, "patina.toml", configText(node, hosts, hash, flags));
    add(folder, "schema.sql", schema);
    add(folder, "ca.pem", authority.cert);
    add(folder, "node.key", key);
    add(folder, "node.pem", cert);
    add(folder, tokenFileName, `${token}\n`);
    // `patina tls rotate` renews the certificate from this copy.
    add(join(dir, authorityFolder), `${name}.pem`, cert);
  }
  add(join(dir, authorityFolder), "ca.key", authority.key);
  add(join(dir, authorityFolder), "ca.pem", authority.cert);
  add(dir, ".gitignore", `${privateFiles.join("\n")}\n`);
  return files;
}

function checkedSchema(path: string): string {
  const text = orUsageError(`cannot read ${path}`, () => readText(path));
  const split = splitSchema([{ name: path, text }]);
  if (!split.ok) throw new CliError(exitCodes.schemaRefused, formatRefusal(split.refusal));
  return text;
}

function configText(
  { name, host }: Host,
  hosts: readonly Host[],
  hash: string,
  flags: InitFlags,
): string {
  const gossip = (to: string): string => JSON.stringify(formatHostPort(to, flags.gossipPort));
  const peers = hosts.length > 1 ? hosts.map((other) => gossip(other.host)) : [];
  const addr =
    isIP(host) === 0
      ? `addr = ${gossip(isLoopback(host) ? "127.0.0.1" : "0.0.0.0")}\nexternal_addr = ${gossip(host)}`
      : `addr = ${gossip(host)}`;
  // Nodes on different loopback addresses can share a machine.
  const api = isIP(host) !== 0 && isLoopback(host) ? host : "127.0.0.1";
  return `${configSchemaLine()}

# patina config show lists all settings.
name = "${name}"
inherit = false

[db]
path = "state.db"
schema_paths = ["schema.sql"]

[gossip]
${addr}
bootstrap = [${peers.join(", ")}]

[gossip.tls]
ca_file = "ca.pem"
cert_file = "node.pem"
key_file = "node.key"

[api]
addr = "${formatHostPort(api, flags.apiPort)}"

# The token itself is in ${tokenFileName}.
[[api.tokens]]
name = "admin"
hash = "${hash}"
admin = true
`;
}

function shellWord(path: string): string {
  return /^[\w./][\w./-]*$/.test(path) ? path : shellQuoted(path.replace(/^-/, "./-"));
}
