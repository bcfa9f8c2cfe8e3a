/**
 * Every setting: its name, allowed values, default and a one-line description. `docs/reference/configuration.md` covers them in
 * full, and a test keeps the two in sync.
 */
import { isIP } from "node:net";
import { hostname } from "node:os";
import * as v from "valibot";
import { lifetimeForm, lifetimeMs, lifetimePattern } from "./lifetime.ts";
import { parseNetwork } from "./networks.ts";
import { isUnspecified } from "../transport/address.ts";
import { minMemoryBytes } from "./memory.ts";

/** How a setting is parsed from plain text, in the environment and on the command line. */
type Form = "text" | "number" | "flag" | "list" | "tables";

export interface Setting {
  readonly form: Form;
  readonly schema: v.GenericSchema;
  /** The default value. Undefined if the setting is optional and has none. */
  readonly initial?: unknown;
  /** Set if the value is a path, relative to the file that sets it. `place` also allows a bucket address. */
  readonly path?: true | "place";
  readonly about: string;
}

// Patterns are copied into the JSON Schema, so they have no flags, and no "[" within a class, which Taplo misreads.
const hostPortForm = 'must be "host:port", such as "127.0.0.1:8787"';
const hostPort = v.config(
  v.pipe(
    v.string(hostPortForm),
    v.regex(/^(\[[0-9a-fA-F:.]+(%[\w.-]+)?\]|[^\s:\x5b\]]+):\d{1,5}$/, hostPortForm),
    v.check(
      (text) => Number(/\d+$/.exec(text)?.[0]) <= 65_535,
      "must have a port of at most 65535",
    ),
  ),
  { abortPipeEarly: true },
);
/** Text that names something, and so is neither empty nor only white space. */
const naming = (form: string, blank = form) => v.pipe(v.string(form), v.regex(/\S/, blank));
const filePath = naming("must be a file path");
const anyName = naming("must be a string", "must not be empty");
const labelLength = v.maxBytes<string, 63, string>(63, "must be at most 63 bytes long");
/** The empty string stands for no region. */
const region = v.pipe(
  v.string("must be a string"),
  v.regex(/^$|\S/, 'must be a name, or "" for none'),
  labelLength,
);
const whole = (least: number, most: number): v.GenericSchema => {
  const form = `must be an integer from ${least} to ${most}`;
  return v.config(
    v.pipe(
      v.number(form),
      v.safeInteger(form),
      v.minValue(least, `must be at least ${least}`),
      v.maxValue(most, `must be at most ${most}`),
    ),
    { abortPipeEarly: true },
  );
};
const flag = v.boolean("must be true or false");
const choice = (...values: readonly string[]): v.GenericSchema =>
  v.picklist(values, `must be one of ${values.map((value) => JSON.stringify(value)).join(", ")}`);
const names = v.array(naming("must be a table name"), "must be a list of table names");

/** Accepts a single value in place of a list of one. */
const oneOrMore = (one: v.GenericSchema, many: v.GenericSchema): v.GenericSchema =>
  v.lazy((given) =>
    Array.isArray(given)
      ? many
      : v.pipe(
          one,
          v.transform((value) => [value]),
        ),
  );

const pauseForm = "must be an integer from 1000 to 60000, or 0 for never";

const originForm = 'must be "*" or origins without a path, such as "https://app.example.org"';
const origin = v.pipe(v.string(originForm), v.check(isOrigin, originForm));

/** Also accepts the custom schemes of apps, for which a URL parser gives no origin. */
function isOrigin(text: string): boolean {
  if (text === "*") return true;
  if (!/^[a-z][a-z0-9+.-]*:\/\/[^\s/?#@,]+$/.test(text)) return false;
  return !/^https?:/.test(text) || URL.parse(text)?.origin === text;
}

const urlForm = "must be a URL, such as http://127.0.0.1:4318/v1/traces";
const hashForm = "must be sha256: and 64 hex digits, as printed by `patina token create`";
const scramForm = "must be the verifier that `patina token create` prints";
const scram = /^scram-sha-256:[0-9a-f]{8}:[\w-]{43}:[\w-]{43}$/;
const units: Readonly<Record<string, number>> = { k: 2 ** 10, m: 2 ** 20, g: 2 ** 30, t: 2 ** 40 };
/** "512MB", "512M" and "512MiB" are the same. */
function bytesOf(text: string): number {
  const unit = /[a-z]/i.exec(text)?.[0].toLowerCase() ?? "";
  return Math.floor(Number.parseFloat(text) * (units[unit] ?? 1));
}
/** The two forms of a size. A plain number means bytes. */
function sizes(least: number, form: string) {
  return [
    v.pipe(v.number(), v.safeInteger(form), v.minValue(least, form)),
    v.pipe(
      v.string(),
      v.regex(/^\s*\d+(\.\d+)?\s*[kmgtKMGT]([iI]?[bB])?\s*$/, form),
      v.check((text) => bytesOf(text) >= least, form),
      v.transform(bytesOf),
    ),
  ] as const;
}
const writeForm = 'must be a positive size, such as "100kB" or "10MB"';
const writeSize = v.optional(v.union(sizes(1, writeForm), writeForm));

export const keyPattern = /^(?:[^/*][^*]*\*?|\*)$/;
export const keyForm = 'must not be empty or begin with a slash, and may have "*" only at its end';
const keyNames = v.optional(
  v.array(
    v.pipe(v.string("must be a string"), v.regex(keyPattern, keyForm)),
    "must be a list of strings",
  ),
);

const expiryForm = 'must be a time in quotes, such as "2027-03-01T00:00:00Z"';
const expiry = v.pipe(
  v.string(expiryForm),
  v.isoTimestamp(expiryForm),
  v.check((text) => !Number.isNaN(Date.parse(text)), expiryForm),
);

export const tokenEntry = v.strictObject({
  name: anyName,
  hash: v.pipe(v.string(hashForm), v.regex(/^sha256:[0-9a-f]{64}$/, hashForm)),
  scram: v.optional(v.pipe(v.string(scramForm), v.regex(scram, scramForm))),
  read: v.optional(names, []),
  write: v.optional(names, []),
  admin: v.optional(flag, false),
  read_keys: keyNames,
  write_keys: keyNames,
  locks: keyNames,
  max_write: writeSize,
  write_rate: writeSize,
  expires: v.optional(expiry),
});

const pgTls = v.pipe(
  v.strictObject(
    {
      cert_file: filePath,
      key_file: filePath,
      ca_file: v.optional(filePath),
      verify_client: v.optional(flag, false),
    },
    "must be a table with cert_file and key_file",
  ),
  v.check(
    (tls) => !tls.verify_client || tls.ca_file !== undefined,
    "needs ca_file for verify_client",
  ),
);
const pgListener = v.strictObject(
  {
    addr: hostPort,
    readonly: v.optional(flag, false),
    dialect: v.optional(choice("postgres", "sqlite"), "postgres"),
    hide_catalog: v.optional(flag, true),
    tls: v.optional(pgTls),
  },
  'must be a table, such as { addr = "127.0.0.1:5432" }',
);
export type PgSetting = v.InferOutput<typeof pgListener>;

const sizeForm = `must be "auto" or a size of at least ${minMemoryBytes / 2 ** 20} MB, such as "512MB" or "2GB"`;
const memorySize = v.union([v.literal("auto"), ...sizes(minMemoryBytes, sizeForm)], sizeForm);

const dnsForm = "must be a DNS name of letters, digits and hyphens";
const dnsLabel = v.pipe(v.string(dnsForm), v.regex(/^[\w-]{1,63}$/, dnsForm), v.toLowerCase());
const dnsName = v.pipe(
  v.string(dnsForm),
  v.regex(/^[\w-]{1,63}(\.[\w-]{1,63})*\.?$/, dnsForm),
  v.transform((name) => name.toLowerCase().replace(/\.$/, "")),
);
const hostForm = "must be an IP address or a host name, without a port";
const host = v.pipe(
  v.string(hostForm),
  v.check((text) => (isIP(text) > 0 || v.is(dnsName, text)) && !isUnspecified(text), hostForm),
);
const networkForm = 'must be a network, such as "10.0.0.0/8"';
const network = v.pipe(
  v.string(networkForm),
  v.check((text) => parseNetwork(text) !== null, networkForm),
);

const lifetime = v.pipe(v.string(lifetimeForm), v.regex(lifetimePattern, lifetimeForm));

export const settings: Readonly<Record<string, Setting>> = {
  name: {
    form: "text",
    schema: v.pipe(anyName, labelLength),
    initial: hostname(),
    about: "the node's display name",
  },
  inherit: {
    form: "flag",
    schema: flag,
    initial: true,
    about: "false: ignore configuration files of lower precedence",
  },
  "db.path": {
    form: "text",
    schema: filePath,
    initial: "state.db",
    path: true,
    about: "the SQLite file",
  },
  "db.schema_paths": {
    form: "list",
    schema: v.array(filePath, "must be a list of files or folders"),
    initial: [],
    path: true,
    about: ".sql files, or folders of them, that define the schema",
  },
  "db.merge_modules": {
    form: "list",
    schema: v.array(filePath, "must be a list of files"),
    initial: [],
    path: true,
    about: ".ts or .js files that define custom merge policies",
  },
  "db.synchronous": {
    form: "text",
    schema: choice("full", "normal"),
    initial: "full",
    about: "full: a commit is on disk before it is acknowledged; normal: shortly after",
  },
  "db.scrub_hours": {
    form: "number",
    schema: whole(0, 8760),
    initial: 24,
    about: "interval of the incremental check of the log for corruption; 0: never",
  },
  "db.idempotency_hours": {
    form: "number",
    schema: whole(1, 8760),
    initial: 24,
    about: "how long a repeated idempotency key returns the stored result instead of running again",
  },
  "db.history_hours": {
    form: "number",
    schema: whole(0, 8760),
    initial: 24,
    about:
      "how long the node keeps the old and new values of its writes, for patina history; 0: not at all",
  },
  "db.history_mb": {
    form: "number",
    schema: whole(1, 1_000_000),
    initial: 256,
    about: "disk limit for that history; above it the oldest transactions are removed early",
  },
  "db.purge_within_minutes": {
    form: "number",
    schema: whole(1, 525_600),
    initial: 60,
    about:
      "the time within which a purge erases a deleted or overwritten value, unless it has to wait",
  },
  "db.forget_after_minutes": {
    form: "number",
    schema: whole(0, 525_600),
    initial: 10_080,
    about: "how long a purge waits for an absent node; 0: never purge, and erase nothing",
  },
  "db.forget_stopped_after_minutes": {
    form: "number",
    schema: whole(1, 525_600),
    about: "a shorter wait for a node that was shut down; default: db.forget_after_minutes",
  },
  "gossip.addr": {
    form: "text",
    schema: hostPort,
    initial: "127.0.0.1:8787",
    about: "where the node listens for its peers (UDP, and TCP as fallback)",
  },
  "gossip.external_addr": {
    form: "text",
    schema: hostPort,
    about: "the address that peers connect to, if it differs from gossip.addr",
  },
  "gossip.bootstrap": {
    form: "list",
    schema: v.array(hostPort, 'must be a list of "host:port"'),
    initial: [],
    about: "nodes to join through; host names are resolved",
  },
  "gossip.new_cluster": {
    form: "flag",
    schema: flag,
    initial: false,
    about: "true, at the first start only: found the cluster although bootstrap nodes are silent",
  },
  "gossip.merge_with": {
    form: "list",
    schema: v.array(hostPort, 'must be a list of "host:port"'),
    initial: [],
    about: "bootstrap nodes in another cluster, whose rows are to be merged with this one's",
  },
  "gossip.cluster_id": {
    form: "number",
    schema: whole(0, 0xffff_ffff),
    initial: 0,
    about: "nodes with different cluster ids reject each other",
  },
  "gossip.reseed_id": {
    form: "number",
    schema: whole(1, 0xffff_ffff),
    about: "the id printed by patina reseed, for nodes that join later",
  },
  "gossip.region": { form: "text", schema: region, initial: "", about: "the node's region" },
  "gossip.profile": {
    form: "text",
    schema: choice("lan", "wan", "fast"),
    initial: "lan",
    about: "the network that timers are tuned for; must be the same on all nodes",
  },
  "gossip.broadcast": {
    form: "text",
    schema: choice("tree", "flood"),
    initial: "tree",
    about: "how changes spread",
  },
  "gossip.detector_module": {
    form: "text",
    schema: filePath,
    path: true,
    about: "a .ts or .js file that defines a custom failure detector",
  },
  "gossip.silent_after_ms": {
    form: "number",
    schema: v.pipe(
      v.number(pauseForm),
      v.check((ms) => ms === 0 || (Number.isInteger(ms) && ms >= 1000 && ms <= 60_000), pauseForm),
    ),
    about:
      "how long a host may pause before its instances leave the answers; 0: until it is down; default: 1000",
  },
  "gossip.batch_ms": {
    form: "number",
    schema: whole(0, 100),
    about:
      "under load, versions are forwarded and stored together at this interval; 0: never; default: 15",
  },
  "gossip.max_mtu": {
    form: "number",
    schema: whole(1200, 65_535),
    about: "the largest UDP payload that QUIC sends, in bytes; default: found for each path",
  },
  "gossip.transport": {
    form: "text",
    schema: choice("auto", "quic", "tcp"),
    initial: "auto",
    about: "auto: QUIC, with TLS over TCP for peers that UDP does not reach",
  },
  "gossip.plaintext": {
    form: "flag",
    schema: v.union([v.boolean(), v.literal("force")], 'must be true, false or "force"'),
    initial: false,
    about:
      'admit peers without certificates although the node has API tokens; "force": also outside loopback',
  },
  "gossip.sign": {
    form: "flag",
    schema: flag,
    initial: true,
    about: "with TLS: changes carry their actor's signature and are checked",
  },
  "gossip.auto_renew": {
    form: "flag",
    schema: flag,
    initial: false,
    about: "have an issuer renew gossip.tls.cert_file before it expires",
  },
  "gossip.tls.ca_file": { form: "text", schema: filePath, path: true, about: "the cluster's CA" },
  "gossip.tls.cert_file": {
    form: "text",
    schema: filePath,
    path: true,
    about: "the node's certificate",
  },
  "gossip.tls.key_file": { form: "text", schema: filePath, path: true, about: "the node's key" },
  "issuer.key_file": {
    form: "text",
    schema: filePath,
    path: true,
    about: "the key of an authority in gossip.tls.ca_file; makes the node an issuer",
  },
  "issuer.certificate_lifetime": {
    form: "text",
    schema: v.pipe(
      lifetime,
      v.check((text) => !(lifetimeMs(text) < 5000), "must be at least 5s"),
    ),
    initial: "30d",
    about: "how long its certificates are valid; they are renewed after a third of that",
  },
  "issuer.renew_expired": {
    form: "text",
    schema: lifetime,
    initial: "90d",
    about: "how long after its expiry a certificate is still renewed without a token",
  },
  "api.addr": {
    form: "list",
    schema: oneOrMore(
      hostPort,
      v.pipe(v.array(hostPort), v.minLength(1, "must have at least one address")),
    ),
    initial: ["127.0.0.1:8080"],
    about: "where the HTTP API listens, one address or a list",
  },
  "api.endpoint_name": {
    form: "text",
    schema: anyName,
    about: "requests for another endpoint name get status 421",
  },
  "api.body_limit_bytes": {
    form: "number",
    schema: whole(1024, 2 ** 30),
    initial: 64 * 1024 * 1024,
    about: "maximum size of a request body",
  },
  "api.max_concurrent": {
    form: "number",
    schema: whole(1, 1_000_000),
    initial: 1024,
    about: "maximum requests of each kind in progress; further ones get status 503",
  },
  "api.max_streams": {
    form: "number",
    schema: whole(1, 1_000_000),
    initial: 16_384,
    about: "maximum open live streams, including subscriptions; further ones get status 503",
  },
  "api.workers": {
    form: "number",
    schema: v.union(
      [v.literal("auto"), whole(0, 256)],
      'must be "auto" or an integer from 0 to 256',
    ),
    initial: "auto",
    about: "extra processes that serve requests; auto: depends on the number of cores",
  },
  "api.cors_origins": {
    form: "list",
    schema: oneOrMore(origin, v.array(origin)),
    initial: [],
    about: 'origins allowed to use the API from a browser; "*": all',
  },
  "api.open": {
    form: "flag",
    schema: flag,
    initial: false,
    about: "allow listening outside loopback without tokens",
  },
  "api.plaintext": {
    form: "flag",
    schema: v.union([v.literal(false), v.literal("force")], 'must be false or "force"'),
    initial: false,
    about: '"force": accept API tokens without TLS outside loopback',
  },
  "api.tls.cert_file": {
    form: "text",
    schema: filePath,
    path: true,
    about: "the API's certificate",
  },
  "api.tls.key_file": { form: "text", schema: filePath, path: true, about: "the API's key" },
  "api.host_tokens": {
    form: "tables",
    schema: v.array(tokenEntry, "must be a list of [[api.host_tokens]]"),
    initial: [],
    about:
      "tokens that are valid besides api.tokens; --init and --join put the host's admin token here",
  },
  "api.tokens": {
    form: "tables",
    schema: v.array(tokenEntry, "must be a list of [[api.tokens]]"),
    initial: [],
    about:
      "API tokens and their rights: name, hash (or hash_file), scram, read, write, admin, max_write, write_rate",
  },
  "api.pg": {
    form: "tables",
    schema: oneOrMore(pgListener, v.array(pgListener)),
    initial: [],
    about:
      "listeners for PostgreSQL clients, one table or a list: addr, readonly, dialect, hide_catalog, tls",
  },
  "admin.path": {
    form: "text",
    schema: filePath,
    path: true,
    about: "a Unix socket with the admin commands of Corrosion, for the node's own user",
  },
  "backup.target": {
    form: "text",
    schema: naming("must be a folder or s3://BUCKET/PREFIX", "must not be empty"),
    path: "place",
    about: "where backups are kept: a folder, or s3://BUCKET/PREFIX; without it none are made",
  },
  "backup.interval_minutes": {
    form: "number",
    schema: whole(1, 525_600),
    initial: 60,
    about: "interval between backups",
  },
  "backup.keep_days": {
    form: "number",
    schema: whole(1, 36_500),
    initial: 30,
    about: "how long one backup per day is kept; all backups of the last two days are kept",
  },
  "backup.credentials_file": {
    form: "text",
    schema: filePath,
    path: true,
    about:
      "S3 credentials in the format of ~/.aws/credentials; default: the AWS_* environment " +
      "variables",
  },
  "catalog.enabled": {
    form: "flag",
    schema: flag,
    initial: false,
    about:
      "whether the node keeps the service catalog; any other setting under [catalog] turns it on",
  },
  "catalog.address": {
    form: "text",
    schema: host,
    about: "the address of instances that name none; default: the host of the gossip address",
  },
  "catalog.datacenter": {
    form: "text",
    schema: dnsLabel,
    initial: "dc1",
    about: "the datacenter that Consul's clients see; the same on all nodes",
  },
  "catalog.node_meta": {
    form: "tables",
    schema: v.record(
      naming("must have a name"),
      v.string("must be a string"),
      "must be a table of strings",
    ),
    about: 'metadata of this node, such as { rack = "r1" }',
  },
  "catalog.definition_paths": {
    form: "list",
    schema: v.array(filePath, "must be a list of files or folders"),
    initial: [],
    path: true,
    about: "files or folders of Consul's service definitions, .json and .hcl",
  },
  "catalog.script_checks": {
    form: "flag",
    schema: flag,
    initial: false,
    about: "whether definition files may have checks that run a program",
  },
  "catalog.reap_after_minutes": {
    form: "number",
    schema: whole(1, 525_600),
    initial: 4320,
    about: "how long the instances of a node that is down stay listed as critical",
  },
  "catalog.http_addr": {
    form: "list",
    schema: oneOrMore(hostPort, v.array(hostPort)),
    initial: [],
    about: "where Consul's HTTP API listens, one address or a list",
  },
  "catalog.dns_addr": {
    form: "list",
    schema: oneOrMore(hostPort, v.array(hostPort)),
    initial: [],
    about: "where DNS listens, over UDP and TCP; one address or a list",
  },
  "catalog.dns_domain": {
    form: "text",
    schema: dnsName,
    initial: "consul",
    about: "the domain of the names",
  },
  "catalog.dns_networks": {
    form: "list",
    schema: oneOrMore(network, v.array(network)),
    initial: [],
    about: "the networks, besides loopback, that DNS answers",
  },
  "catalog.dns_order": {
    form: "text",
    schema: choice("random", "nearest"),
    initial: "random",
    about: "nearest: DNS answers with the nearest region that has a healthy instance",
  },
  "catalog.dns_ttl_seconds": {
    form: "number",
    schema: whole(0, 86_400),
    initial: 0,
    about: "how long resolvers may cache an answer",
  },
  "consul.client.address": {
    form: "text",
    schema: hostPort,
    about:
      "the Consul agent that patina consul sync reads; default: 127.0.0.1:8500, or port 8501 with TLS",
  },
  "consul.client.tls.ca_file": {
    form: "text",
    schema: filePath,
    path: true,
    about: "the authority of that agent's certificate; turns HTTPS on",
  },
  "consul.client.tls.cert_file": {
    form: "text",
    schema: filePath,
    path: true,
    about: "a client certificate for that agent",
  },
  "consul.client.tls.key_file": {
    form: "text",
    schema: filePath,
    path: true,
    about: "the key of that client certificate",
  },
  "subscriptions.keep_minutes": {
    form: "number",
    schema: whole(1, 525_600),
    initial: 10,
    about: "how long a subscription without subscribers is kept, with its changes",
  },
  "subscriptions.log_mb": {
    form: "number",
    schema: whole(1, 1_048_576),
    initial: 256,
    about: "disk limit for those changes; above it the oldest are removed early",
  },
  "limits.memory": {
    form: "number",
    schema: memorySize,
    initial: "auto",
    about: "total memory limit of the node's processes; auto: half of the machine's memory",
  },
  "telemetry.prometheus_addr": {
    form: "text",
    schema: hostPort,
    about: "an extra address that serves /metrics, /livez and /readyz without a token",
  },
  "telemetry.otlp_endpoint": {
    form: "text",
    schema: v.pipe(v.string(urlForm), v.url(urlForm)),
    about: "endpoint for OpenTelemetry spans (OTLP over HTTP)",
  },
  "log.format": {
    form: "text",
    schema: choice("json", "text"),
    initial: "json",
    about: "format of log lines",
  },
  "log.level": {
    form: "text",
    schema: choice("trace", "debug", "info", "warn", "error", "fatal"),
    initial: "info",
    about: "minimum level that is logged",
  },
  "watchdog.stuck_ms": {
    form: "number",
    schema: whole(1000, 3_600_000),
    initial: 10_000,
    about: "report an event loop, and replace a writer, that does nothing for this long",
  },
  "watchdog.restart": {
    form: "flag",
    schema: flag,
    initial: false,
    about: "exit if a part stays stuck, so that the service manager restarts the node",
  },
};

/** Sections, for messages: every prefix of a setting's name. */
export const sections: ReadonlySet<string> = new Set(
  Object.keys(settings).flatMap((key) => {
    const parts = key.split(".");
    return parts.slice(1).map((_, i) => parts.slice(0, i + 1).join("."));
  }),
);

/** The settings that list API tokens. */
export const tokenSettings: readonly string[] = ["api.host_tokens", "api.tokens"];
