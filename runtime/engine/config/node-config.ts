/** A node's configuration after all sources are merged and validated, with defaults filled in. Paths are absolute. */

/** A node's settings, with the defaults filled in. `docs/reference/configuration.md` describes them. */
export interface NodeConfig {
  readonly db: {
    readonly path: string;
    /** Files or folders of `.sql`. */
    readonly schemaPaths: readonly string[];
    readonly synchronous: "full" | "normal";
    readonly scrubHours: number;
    /** Files that define custom merge policies. */
    readonly mergeModules?: readonly string[] | undefined;
    readonly idempotencyHours: number;
    /** How long the history of the node's writes is kept, and how large it may be. If absent, none is recorded. */
    readonly historyHours?: number | undefined;
    readonly historyMb?: number | undefined;
    /**
     * The time within which a purge erases deleted values. It waits `forgetAfterMinutes` for an absent node; 0 there means no
     * purges.
     */
    readonly purgeWithinMinutes: number;
    readonly forgetAfterMinutes: number;
    /** Default: `forgetAfterMinutes`. */
    readonly forgetStoppedAfterMinutes?: number | undefined;
  };
  readonly gossip: {
    readonly addr: string;
    /** The address that peers dial; null to use `addr`. */
    readonly externalAddr: string | null;
    readonly bootstrap: readonly string[];
    /** Whether a bootstrap node may found the cluster although others do not answer. */
    readonly newCluster?: boolean | undefined;
    /** Bootstrap nodes in another cluster, whose rows are to be merged with this one's. */
    readonly mergeWith?: readonly string[] | undefined;
    /** The id that signatures cover. It never changes. */
    readonly clusterId: number;
    /** The id used between peers since a reseed reset the cluster to a snapshot; null: `clusterId` is used. */
    readonly reseedId: number | null;
    readonly region: string;
    readonly profile: "lan" | "wan" | "fast";
    readonly broadcast: "tree" | "flood";
    /** Default: that of the profile. */
    readonly batchMs?: number | undefined;
    readonly silentAfterMs?: number | undefined;
    readonly detectorModule?: string | undefined;
    readonly maxMtu?: number | undefined;
    readonly transport: "auto" | "quic" | "tcp";
    /** Whether a node with API tokens admits peers without certificates. `force`: on non-loopback addresses too. */
    readonly plaintext: boolean | "force";
    readonly tls: TlsFiles | null;
    /** Versions carry their actor's signature and are checked before they are applied. */
    readonly sign: boolean;
    /** Whether an issuer renews the node's certificate. */
    readonly autoRenew?: boolean;
  };
  /** Absent or null unless the node admits hosts and renews certificates. */
  readonly issuer?: {
    readonly keyFile: string;
    readonly lifetimeMs: number;
    readonly renewExpiredMs: number;
  } | null;
  readonly api: ApiConfig;
  /** The path of the admin socket; null for none. */
  readonly adminPath: string | null;
  readonly backup: BackupConfig;
  /** Absent or null if the service catalog is off. */
  readonly catalog?: CatalogConfig | null;
  readonly subscriptions: {
    /** How long a subscription without listeners is kept. */
    readonly keepMinutes: number;
    /** Approximate limit on the disk space of the subscription log. */
    readonly logMb: number;
  };
  /** Memory limit for all of the node's processes together, in bytes. */
  readonly memoryBytes: number;
  readonly telemetry: {
    readonly prometheusAddr: string | null;
    /** The endpoint for OpenTelemetry spans (OTLP over HTTP); null for none. */
    readonly otlpEndpoint: string | null;
  };
  readonly log: {
    readonly format: "json" | "text";
    readonly level: LogLevel;
  };
  readonly watchdog: {
    /** An event loop that stalls for this long is reported. */
    readonly stuckMs: number;
    /** Whether a stalled process is also restarted. */
    readonly restart: boolean;
  };
  /** A display name. Default: the host name. */
  readonly name: string;
}

export interface BackupConfig {
  /** Where backups are kept: a folder, or `s3://BUCKET/PREFIX`. Null turns backups off. */
  readonly target: string | null;
  readonly intervalMinutes: number;
  readonly keepDays: number;
  /** The file with S3 credentials; null to take them from the environment. */
  readonly credentialsFile: string | null;
}

export interface CatalogConfig {
  /** The default address of this node's service instances; null to use the host of its gossip address. */
  readonly address: string | null;
  readonly datacenter: string;
  readonly nodeMeta: Readonly<Record<string, string>>;
  /** Files or folders of Consul's definition files. */
  readonly definitionPaths: readonly string[];
  readonly scriptChecks: boolean;
  readonly reapAfterMinutes: number;
  /** Where Consul's HTTP API listens. */
  readonly httpAddrs: readonly string[];
  readonly dns: {
    readonly addrs: readonly string[];
    readonly domain: string;
    /** The networks, besides loopback, whose DNS queries are answered. */
    readonly networks: readonly string[];
    readonly order: "random" | "nearest";
    readonly ttlSeconds: number;
  };
}

export type LogLevel = "trace" | "debug" | "info" | "warn" | "error" | "fatal";

export interface TlsFiles {
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
}

export interface ApiConfig {
  /** One or more listen addresses, as "host:port". */
  readonly addrs: readonly string[];
  readonly endpointName: string | null;
  readonly bodyLimitBytes: number;
  /** Limit on all request bodies plus responses that clients have not read yet. Beyond it, the API answers 503. */
  readonly heldBytes: number;
  /** Whether the API may listen on a non-loopback address without tokens. */
  readonly open: boolean;
  /** `force` lets front ends that take tokens listen on a non-loopback address without TLS. */
  readonly plaintext?: false | "force";
  readonly tls: { readonly certFile: string; readonly keyFile: string } | null;
  readonly tokens: readonly TokenConfig[];
  /** Limit on requests in flight. Beyond it, the API answers 503. */
  readonly maxConcurrent: number;
  /** Limit on open live streams. Beyond it, the API answers 503. */
  readonly maxStreams: number;
  /** Origins whose web pages may use the API; "*" for all. */
  readonly corsOrigins: readonly string[];
  /** Processes that serve requests besides the main one. `auto` scales with the cores and the load. */
  readonly workers: number | "auto";
  /** The listeners for PostgreSQL clients. */
  readonly pg?: readonly PgConfig[];
}

export interface PgConfig {
  readonly addr: string;
  readonly readonly: boolean;
  /** `sqlite` passes statements through untranslated. */
  readonly dialect: "postgres" | "sqlite";
  /** Whether the system catalogs show the service catalog's tables outside the schema `public`, as they do by default. */
  readonly hideCatalog?: boolean;
  readonly tls: {
    readonly certFile: string;
    readonly keyFile: string;
    /** If set, clients must present a certificate of this authority. */
    readonly clientCaFile?: string;
  } | null;
}

export interface TokenConfig {
  readonly name: string;
  /** The token's hash, as `patina token create` prints it. */
  readonly hash: string;
  /** The token's SCRAM verifier, for PostgreSQL clients. */
  readonly scram?: string;
  /** The tables that the token may read; "*" means all. */
  readonly read: readonly string[];
  readonly write: readonly string[];
  readonly admin: boolean;
  /** The prefixes of the keys that it may read and write through Consul's API; "*" means all. */
  readonly read_keys?: readonly string[];
  readonly write_keys?: readonly string[];
  /** The locks that it may take. A final "*" stands for any ending. */
  readonly locks?: readonly string[];
  /** The most bytes of changes in one transaction, and per second. Default: no limit. */
  readonly max_write?: number;
  readonly write_rate?: number;
  /** When it stops being valid, in ISO 8601. Default: never. */
  readonly expires?: string;
}
