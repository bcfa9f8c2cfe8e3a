/** A running node's part in joining: it renews its certificate, directs hosts to the issuers, and may be one. */
import type { LoadedConfig } from "../engine/config/load-config.ts";
import type { TlsFiles } from "../engine/config/node-config.ts";
import { readAuthority, readTls } from "../engine/config/tls-files.ts";
import { Contacts } from "../engine/joining/contacts.ts";
import type { Issuer, Standing } from "../engine/joining/issuer.ts";
import { Ledger } from "../engine/joining/ledger.ts";
import {
  decode,
  type Directions,
  encodeRefusal,
  equalSettings,
  JoinError,
  requestSchema,
  sharedSettings,
  type Welcome,
} from "../engine/joining/messages.ts";
import { Renewal } from "../engine/joining/renewal.ts";
import type { Logger } from "../engine/observe/logger.ts";
import type { MainCalls } from "../engine/replication/net-messages.ts";
import type { Authority } from "../engine/security/authority.ts";
import { CertificateError, readCertificate } from "../engine/security/certificate-info.ts";
import type { Visit } from "../engine/transport/transport.ts";
import type { LocalNode } from "./local-node.ts";
import type { Reloading } from "./reloading.ts";

/** Besides the issuer itself. */
const seedCount = 3;
/** Refusals are all counted, but anybody can cause them, so few are logged. */
const refusalLogMs = 1000;

export class NodeCertificates implements MainCalls {
  readonly #reloading: Reloading;
  readonly #log: Logger;
  readonly #contacts: Contacts;
  readonly #counts = { joins_total: 0, joins_refused_total: 0 };
  #node: LocalNode | null = null;
  #address = "";
  #ledger: Ledger | null = null;
  #issuer: Issuer | null = null;
  #renewal: Renewal | null = null;
  #loggedMs = -Infinity;

  /** @throws ConfigError if an issuer's key is unusable */
  constructor({ config }: LoadedConfig, reloading: Reloading, log: Logger) {
    if (config.issuer && config.gossip.tls) readAuthority(config.gossip.tls, config.issuer.keyFile);
    this.#reloading = reloading;
    this.#log = log;
    this.#contacts = new Contacts(config.db.path);
  }

  start(node: LocalNode, address: string): void {
    this.#node = node;
    this.#address = address;
    if (this.#reloading.config.gossip.autoRenew !== true) return;
    node.onMember(() => {
      if (this.#contacts.isAlone) this.#currentContacts();
    });
    this.#renewal = new Renewal({
      config: () => this.#reloading.config,
      contacts: () => this.#currentContacts().addresses,
      apply: () => this.#reloading.certificates(),
      log: this.#log,
    });
  }

  get counts(): Readonly<Record<string, number>> {
    return { ...this.#renewal?.counts, ...(this.#reloading.config.issuer ? this.#counts : {}) };
  }

  close(): void {
    if (this.#renewal !== null) this.#currentContacts();
    this.#node = null;
    this.#renewal?.close();
    this.#ledger?.close();
  }

  get isLastIssuer(): boolean {
    if (!this.#reloading.config.issuer) return false;
    const others = this.#othersAlive();
    return others.length > 0 && !others.some(({ name }) => this.#contacts.isIssuer(name));
  }

  metIssuer(name: string, address: string): void {
    this.#contacts.metIssuer(name, address);
  }

  async visited(visit: Visit): Promise<string> {
    try {
      return JSON.stringify(await this.#answer(visit));
    } catch (error) {
      const why = (error as Error).message;
      if (error instanceof JoinError && error.code === "unavailable") return encodeRefusal(error);
      this.#counts.joins_refused_total++;
      if (performance.now() - this.#loggedMs > refusalLogMs) {
        this.#loggedMs = performance.now();
        this.#log.warn({ from: visit.ip, why }, "refused to issue a certificate");
      }
      if (error instanceof JoinError) return encodeRefusal(error);
      if (error instanceof CertificateError) return encodeRefusal(new JoinError("refused", why));
      return encodeRefusal(new JoinError("unavailable", "the issuer failed; see its log"));
    }
  }

  async #answer(visit: Visit): Promise<Directions | Partial<Welcome>> {
    const node = this.#node;
    const request = decode(requestSchema, visit.request);
    if (node === null) throw new JoinError("unavailable", "the node is starting or stopping");
    if (request.type === "directions")
      return { ca: readTls(this.#files).ca, issuers: this.#contacts.issuers };
    // Until then it does not know the schema, nor which names are taken.
    if (request.type === "join" && !node.hasCaughtUp)
      throw new JoinError("unavailable", "the issuer is not ready yet");
    const { cert, token } = await (await this.#openIssuer(node)).answer(visit, request);
    if (request.type === "renew") return { cert };
    const { name, role } = readCertificate(cert);
    this.#counts.joins_total++;
    this.#log.info({ member: name, role, from: visit.ip, token_id: token }, "admitted a host");
    const settings = this.#reloading.loaded.settings.filter(({ key, origin }) =>
      (origin === "default" ? equalSettings : sharedSettings).includes(key),
    );
    return {
      cert,
      ca: readTls(this.#files).ca,
      authorityKey:
        role === "issuer"
          ? this.#authority().key.export({ type: "pkcs8", format: "pem" })
          : undefined,
      seeds: [this.#address, ...this.#currentContacts().addresses.slice(0, seedCount)],
      schema: [...node.schema().statements],
      settings: Object.fromEntries(settings.map(({ key, value }) => [key, value as string])),
      reseedId: node.backupOrigin.cluster.reseedId ?? null,
    };
  }

  get #files(): TlsFiles {
    return this.#reloading.config.gossip.tls as TlsFiles;
  }

  #authority(): Authority {
    return readAuthority(this.#files, this.#reloading.config.issuer?.keyFile ?? "");
  }

  async #openIssuer(node: LocalNode): Promise<Issuer> {
    const { issuer, db } = this.#reloading.config;
    if (!issuer) throw new JoinError("unavailable", "not an issuer");
    // Loaded late, since the library that makes certificates is large.
    const module = await import("../engine/joining/issuer.ts");
    return (this.#issuer ??= new module.Issuer({
      ...issuer,
      ledger: (this.#ledger ??= new Ledger(db.path)),
      cluster: readCertificate(readTls(this.#files).cert).cluster,
      authority: () => this.#authority(),
      standing: (name) => this.#standing(node, name),
      nowMs: Date.now,
    }));
  }

  async #standing(node: LocalNode, name: string): Promise<Standing> {
    if (await node.isRevoked(name)) return "revoked";
    const members = node
      .members()
      .filter((member) => member.name.toLowerCase() === name.toLowerCase());
    if (members.some(({ state }) => state === "alive" || state === "suspect")) return "living";
    if (this.#contacts.isIssuer(name)) return "issuer";
    return members.length > 0 || (await node.hasSigned(name)) ? "used" : "unused";
  }

  #othersAlive() {
    const members = this.#node?.members() ?? [];
    return members.filter(({ state, addr }) => state === "alive" && addr !== this.#address);
  }

  #currentContacts(): Contacts {
    this.#contacts.update(this.#othersAlive());
    return this.#contacts;
  }
}
