/**
 * Manages a running node's certificates. It renews the node's own, stores the decrees (facts signed by the certificate authority,
 * such as API tokens), directs joining hosts to the issuers, and issues certificates if this node is an issuer.
 */
import type { X509Certificate } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import type { Decree, Ruling } from "../../core/wire/decree-messages.ts";
import { clusterTokensIn, readDecrees, writeDecrees } from "../engine/config/decree-file.ts";
import type { LoadedConfig } from "../engine/config/load-config.ts";
import type { TlsFiles } from "../engine/config/node-config.ts";
import { readTls } from "../engine/config/tls-files.ts";
import { Contacts } from "../engine/joining/contacts.ts";
import type { Issuer, Standing } from "../engine/joining/issuer.ts";
import { IssuerRecords } from "../engine/joining/issuer-records.ts";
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
import { isIssuing, ownAuthority } from "../engine/joining/own-authority.ts";
import { Renewal } from "../engine/joining/renewal.ts";
import type { Logger } from "../engine/observe/logger.ts";
import type { MainCalls } from "../engine/replication/net-messages.ts";
import { type Authority, rootOf } from "../engine/security/authority.ts";
import {
  CertificateError,
  describeCertificate,
  keyHashOf,
  parseCertificates,
  readCertificate,
} from "../engine/security/certificate-info.ts";
import { signedCluster } from "../engine/security/revocation-proof.ts";
import {
  decreeToJson,
  type Exclusion,
  isReplaced,
  nameGiven,
  signRuling,
  subjectOfName,
  successionsIn,
} from "../engine/security/rulings.ts";
import { hasVoidKey, prolonged } from "../engine/security/void-keys.ts";
import type { FrontEnds } from "../front/common/running-front-ends.ts";
import type { Visit } from "../engine/transport/transport.ts";
import type { LocalNode } from "./local-node.ts";
import type { Reloading } from "./reloading.ts";
import { joiningProblems } from "./problems/joining.ts";
import { actorCount } from "./problems/actors.ts";
import { refuseVoidKey } from "./left-mark.ts";

/** How many bootstrap nodes a joining host is given, besides the issuer itself. */
const bootstrapCount = 3;
/** Refusals are all counted, but anybody can cause them, so few are logged. */
const refusalLogMs = 1000;

export class NodeCertificates implements MainCalls {
  readonly #reloading: Reloading;
  readonly #log: Logger;
  readonly #fronts: FrontEnds;
  readonly #dbPath: string;
  readonly #revoked = new Set<string>();
  #decrees: readonly Decree[];
  readonly #contacts: Contacts;
  readonly #counts = { joins_total: 0, joins_refused_total: 0 };
  #node: LocalNode | null = null;
  #address = "";
  #exclusion: Exclusion | null = null;
  #records: IssuerRecords | null = null;
  #issuer: Issuer | null = null;
  #renewal: Renewal | null = null;
  #loggedMs = -Infinity;

  /** @throws ConfigError if an issuer's key or the file of decrees is unusable, or the node's key is void */
  constructor({ config }: LoadedConfig, reloading: Reloading, fronts: FrontEnds, log: Logger) {
    ownAuthority(config);
    this.#reloading = reloading;
    this.#log = log;
    this.#contacts = new Contacts(config.db.path);
    this.#fronts = fronts;
    this.#dbPath = config.db.path;
    this.#decrees = config.gossip.tls === null ? [] : readDecrees(config.db.path);
    refuseVoidKey(config, this.#decrees);
    fronts.setClusterTokens(clusterTokensIn(this.#decrees));
  }

  start(node: LocalNode, address: string): void {
    this.#node = node;
    this.#address = address;
    this.endorse();
    this.#prolongVoidKeys();
    node.problems.watch(() =>
      joiningProblems({
        exclusion: this.#exclusion,
        lacksIssuer: node.hasCaughtUp && this.#lacksIssuer,
        successions: successionsIn(this.#decrees),
      }),
    );
    if (this.#reloading.config.gossip.autoRenew !== true) return;
    node.onMember(() => {
      if (this.#contacts.isAlone) this.#currentContacts();
    });
    this.#renewal = new Renewal({
      config: () => this.#reloading.config,
      circumstances: () => ({
        contacts: this.#currentContacts().addresses,
        successions: successionsIn(this.#decrees),
        keepName: (certificate) => this.#keepName(node, certificate),
        isRevoked: (name) => this.#revoked.has(name),
      }),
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
    this.#records?.close();
  }

  get isLastIssuer(): boolean {
    if (!isIssuing(this.#reloading.config)) return false;
    const others = this.#othersAlive();
    return others.length > 0 && !others.some(({ name }) => this.#contacts.isIssuer(name));
  }

  get #lacksIssuer(): boolean {
    if (this.#renewal === null || isIssuing(this.#reloading.config)) return false;
    return !this.#othersAlive().some(({ name }) => this.#contacts.isIssuer(name));
  }

  metIssuer(name: string, address: string): void {
    this.#contacts.metIssuer(name, address);
  }

  metMember(name: string): void {
    this.#contacts.discardIssuer(name);
  }

  excluded(why: Exclusion | null): void {
    this.#exclusion = why;
  }

  revoked(name: string): void {
    this.#revoked.add(name);
    this.#contacts.discardIssuer(name);
  }

  get decrees(): readonly Decree[] {
    return this.#decrees;
  }

  decreed(decrees: readonly Decree[]): string | null {
    const hasSuccession = !isDeepStrictEqual(successionsIn(decrees), successionsIn(this.#decrees));
    this.#decrees = decrees;
    this.#fronts.setClusterTokens(clusterTokensIn(decrees));
    if (hasSuccession) this.#renewal?.wake();
    this.#prolongVoidKeys();
    try {
      writeDecrees(this.#dbPath, decrees);
      return null;
    } catch (error) {
      return (error as Error).message;
    }
  }

  /** On an issuer, extends the decrees that void the keys of departed nodes. A failure is retried at the next decree or start. */
  #prolongVoidKeys(): void {
    const node = this.#node;
    if (node === null || !isIssuing(this.#reloading.config)) return;
    const rulings = prolonged(this.#decrees, this.#reloading.config.issuer?.renewExpiredMs ?? 0);
    if (rulings.length === 0) return;
    this.#decree(node, ...rulings).catch(({ message }: Error) =>
      this.#log.warn({ why: message }, "could not prolong the decree about a void key"),
    );
  }

  /** Call when the CA may have changed. An issuer then signs again the decrees and revocations that former CAs have signed. */
  endorse(): void {
    try {
      const authority = ownAuthority(this.#reloading.config);
      if (authority !== null) void this.#node?.endorse(authority);
    } catch (error) {
      this.#log.warn({ why: (error as Error).message }, "could not read the authority's key");
    }
  }

  /** Answers a host that asks to join, to renew its certificate, or where the issuers are. Returns JSON, also for a refusal. */
  async visited(visit: Visit): Promise<string> {
    try {
      return JSON.stringify(await this.#answer(visit));
    } catch (error) {
      const why = (error as Error).message;
      if (error instanceof JoinError && (error.code === "unavailable" || error.code === "rekey"))
        return encodeRefusal(error);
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
    const exclusion = this.#exclusion;
    if (exclusion !== null)
      throw new JoinError(
        "refused",
        `this issuer ${exclusion === "left" ? "has" : "was"} ${exclusion}; use a token of another issuer`,
      );
    // Until then it does not know the schema, nor which names are taken.
    if (request.type === "join" && !node.hasCaughtUp)
      throw new JoinError("unavailable", "the issuer is not ready yet");
    const { cert, token } = await (await this.#openIssuer(node)).answer(visit, request);
    if (request.type === "renew") return { cert, ca: readTls(this.#files).ca };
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
      seeds: [this.#address, ...this.#currentContacts().addresses.slice(0, bootstrapCount)],
      schema: [...node.schema().statements],
      settings: Object.fromEntries(settings.map(({ key, value }) => [key, value as string])),
      reseedId: node.backupOrigin.cluster.reseedId ?? null,
    };
  }

  get #files(): TlsFiles {
    return this.#reloading.config.gossip.tls as TlsFiles;
  }

  #authority(): Authority {
    const authority = ownAuthority(this.#reloading.config);
    if (authority === null) throw new JoinError("unavailable", "not an issuer");
    return authority;
  }

  #formerAuthority(): X509Certificate[] {
    const { root } = this.#authority();
    const succession = successionsIn(this.#decrees).find(
      ({ to, isFinished }) => to === root && !isFinished,
    );
    const all = parseCertificates(readTls(this.#files).ca);
    return all.filter((one) => rootOf([one], all) === succession?.from);
  }

  #keyRuling(name: string): Decree | undefined {
    return this.#decrees.find(({ subject }) => subject === subjectOfName(name));
  }

  async #decree(node: LocalNode, ...rulings: readonly Ruling[]): Promise<void> {
    const cluster = signedCluster(
      this.#reloading.config.gossip.clusterId,
      readTls(this.#files).cert,
    );
    const authority = this.#authority();
    const signed = rulings.map((ruling) => decreeToJson(signRuling(ruling, cluster, authority)));
    await node.decrees(signed, false);
  }

  /** Decrees that the node's name now belongs to a key that an operator has certified by hand, if a decree gave it to another. */
  async #keepName(node: LocalNode, certificate: X509Certificate): Promise<void> {
    const { name } = describeCertificate(certificate);
    const known = this.#keyRuling(name);
    if (known !== undefined && !isReplaced(certificate, known))
      await this.#decree(node, nameGiven(name, [keyHashOf(certificate)], Date.now(), known));
  }

  async #openIssuer(node: LocalNode): Promise<Issuer> {
    const { issuer, db } = this.#reloading.config;
    if (!issuer) throw new JoinError("unavailable", "not an issuer");
    // Loaded late, since the library that makes certificates is large.
    const module = await import("../engine/joining/issuer.ts");
    return (this.#issuer ??= new module.Issuer({
      ...issuer,
      records: (this.#records ??= new IssuerRecords(db.path)),
      cluster: readCertificate(readTls(this.#files).cert).cluster,
      authority: () => this.#authority(),
      former: () => this.#formerAuthority(),
      keyRuling: (name) => this.#keyRuling(name),
      hasVoidKey: (certificate) => hasVoidKey(certificate, this.#decrees),
      decree: (ruling) => this.#decree(node, ruling),
      standing: (name) => this.#standing(node, name),
      actors: async () => actorCount(await node.status(true)),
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
    const isKnown = members.length > 0 || this.#keyRuling(name) !== undefined;
    return isKnown || (await node.hasSigned(name)) ? "used" : "unused";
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
