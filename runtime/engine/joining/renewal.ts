/** Renews a node's certificate. The key stays, so peers need no new credential and one file changes. */
import { realpathSync } from "node:fs";
import type { NodeConfig, TlsFiles } from "../config/node-config.ts";
import { readAuthority, readTls } from "../config/tls-files.ts";
import type { Logger } from "../observe/logger.ts";
import {
  parseCertificate,
  parseCertificates,
  pathTo,
  readCertificate,
  renewalDueMs,
} from "../security/certificate-info.ts";
import { replaceFile } from "../store/file/sync.ts";
import { Credentials } from "../transport/credentials.ts";
import { askIssuer } from "./ask-issuer.ts";
import { JoinError, renewedSchema } from "./messages.ts";
import { type JoinToken, pinOf } from "./token.ts";

/** Replaces the certificate's file. An issuer needs nobody for that. @throws JoinError, or an error about the files */
export async function renew(
  { gossip, issuer }: NodeConfig,
  contacts: readonly string[],
  token?: JoinToken,
): Promise<void> {
  const files = gossip.tls as TlsFiles;
  const tls = readTls(files);
  const { name, cluster, hosts } = readCertificate(tls.cert);
  let cert: string;
  if (issuer) {
    const authority = readAuthority(files, issuer.keyFile);
    // Peers keep one credential for each key, so a new authority must come with a new key.
    if (pathTo(parseCertificates(tls.cert), authority.path) === null)
      throw new JoinError(
        "refused",
        "the certificate is not from the authority of issuer.key_file",
      );
    const { issueCertificate } = await import("../security/certificates.ts");
    const { publicKey } = parseCertificate(tls.cert);
    const times = { nowMs: Date.now(), lifetimeMs: issuer.lifetimeMs };
    cert = await issueCertificate(authority, {
      name,
      cluster,
      hosts,
      role: "issuer",
      publicKey,
      ...times,
    });
  } else {
    const pins = parseCertificates(tls.ca).map((one) => pinOf(one, cluster));
    const search = { addresses: [...contacts, ...gossip.bootstrap], pins, issuer: token?.issuer };
    ({ cert } = await askIssuer(
      search,
      tls,
      { type: "renew", secret: token?.secret },
      renewedSchema,
    ));
  }
  // Read again, since an operator may have replaced the key meanwhile.
  const checked = new Credentials({ ...readTls(files), cert }, Date.now());
  replaceFile(realpathSync(files.certFile), checked.tls.cert);
}

export interface RenewalOptions {
  readonly config: () => NodeConfig;
  readonly contacts: () => readonly string[];
  /** Puts the new file to use. @returns why that failed, or null */
  readonly apply: () => Promise<string | null>;
  readonly log: Logger;
}

const minPauseMs = 1000;
/** Also between looks at the clock, which may jump, as when a machine wakes. */
const maxPauseMs = 60_000;
const warnEveryMs = 600_000;

/** Keeps a running node's certificate fresh. */
export class Renewal {
  readonly #options: RenewalOptions;
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;
  /** When the pending renewal became due, in ms since 1970; null if none is. */
  #dueMs: number | null = null;
  /** By kind of failure, so that a refusal is logged even just after an outage. */
  readonly #warnedMs = new Map<string, number>();
  #renewals = 0;
  #failures = 0;

  constructor(options: RenewalOptions) {
    this.#options = options;
    void this.#run();
  }

  get counts(): Readonly<Record<string, number>> {
    return {
      certificate_renewal_overdue_seconds: this.#overdueMs / 1000,
      certificate_renewals_total: this.#renewals,
      certificate_renewal_failures_total: this.#failures,
    };
  }

  close(): void {
    this.#isClosed = true;
    clearTimeout(this.#timer);
  }

  get #overdueMs(): number {
    return this.#dueMs === null ? 0 : Math.max(0, Date.now() - this.#dueMs);
  }

  async #run(): Promise<void> {
    const pauseMs = await this.#renewIfDue().catch((error: Error) => {
      this.#failures++;
      const kind = error instanceof JoinError ? error.code : "local";
      if (performance.now() - (this.#warnedMs.get(kind) ?? -Infinity) > warnEveryMs) {
        this.#warnedMs.set(kind, performance.now());
        this.#options.log.warn(
          { why: error.message },
          "could not renew the node's certificate; trying again",
        );
      }
      // Random, so that the fleet does not arrive all at once when an issuer returns.
      return Math.min(maxPauseMs, this.#overdueMs / 10) * Math.random();
    });
    if (this.#isClosed) return;
    this.#timer = setTimeout(
      () => void this.#run(),
      Math.min(maxPauseMs, Math.max(minPauseMs, pauseMs)),
    ).unref();
  }

  /** @returns how long nothing is to be done */
  async #renewIfDue(): Promise<number> {
    const { apply, log } = this.#options;
    const [config, contacts, nowMs] = [
      this.#options.config(),
      this.#options.contacts(),
      Date.now(),
    ];
    const info = readCertificate(readTls(config.gossip.tls as TlsFiles).cert);
    const dueMs = info.role === (config.issuer ? "issuer" : "member") ? renewalDueMs(info) : nowMs;
    if (this.#dueMs === null && nowMs < dueMs) return dueMs - nowMs;
    this.#dueMs ??= dueMs;
    if (nowMs >= dueMs) await renew(config, contacts);
    if (this.#isClosed) return 0;
    const why = await apply();
    if (why !== null) throw new Error(why);
    this.#dueMs = null;
    this.#warnedMs.clear();
    this.#renewals++;
    log.info({}, "renewed the node's certificate");
    return 0;
  }
}
