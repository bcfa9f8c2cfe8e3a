/**
 * An issuer's handling of requests to join and to renew: decides who gets a certificate, and under which name. The visitor (the
 * host that asks) has already proved in the TLS handshake that it holds its key.
 */
import { isInFuture } from "../../../core/clock/stored-time.ts";
import { createPublicKey, type X509Certificate } from "node:crypto";
import { type Authority, checkNodeName, maxNameLength, pathToRoot } from "../security/authority.ts";
import {
  describeCertificate,
  parseCertificate,
  keyHashOf,
  readCertificate,
  renewalDueMs,
} from "../security/certificate-info.ts";
import { issueCertificate, type Subject, whyUnfit } from "../security/certificates.ts";
import { HandshakeLimits } from "../transport/handshake-limits.ts";
import type { Visit } from "../transport/transport.ts";
import type { IssuerRecords, TokenRecord } from "./issuer-records.ts";
import { JoinError, joinAgainHint, replacedHint, type Request } from "./messages.ts";
import { actorsRemedy, actorsText, maxActorsForJoins } from "../../../core/sync/actor-limit.ts";
import type { Ruling } from "../../../core/wire/decree-messages.ts";
import { isReplaced, nameGiven, replacedReason } from "../security/rulings.ts";
import { leftReason } from "../security/void-keys.ts";

/** The status of a node name; the first that applies. `living`: a running member has it. `used`: some member has had it. */
export type Standing = "revoked" | "living" | "issuer" | "used" | "unused";

export interface IssuerOptions {
  readonly records: IssuerRecords;
  readonly cluster: string;
  readonly lifetimeMs: number;
  readonly renewExpiredMs: number;
  readonly authority: () => Authority;
  /** The certificates of an authority whose members are moving to this one; usually none. */
  readonly former: () => readonly X509Certificate[];
  /** The decree (a statement signed by the CA for all members) that says which keys belong to a node's name. */
  readonly keyRuling: (name: string) => Ruling | undefined;
  /** Whether the holder of the certificate has left the cluster. */
  readonly hasVoidKey: (certificate: X509Certificate) => boolean;
  /** Signs the ruling (the content of a decree), stores it, and spreads it to the members. */
  readonly decree: (ruling: Ruling) => Promise<void>;
  readonly standing: (name: string) => Promise<Standing>;
  /** How many actors the cluster has had. */
  readonly actors: () => Promise<number>;
  /** The time in ms since 1970. */
  readonly nowMs: () => number;
}

export interface Issued {
  readonly cert: string;
  /** The id of the token that was used. */
  readonly token: string | null;
}

type Join = Extract<Request, { type: "join" }>;
type Renew = Extract<Request, { type: "renew" }>;
type Keyed = Pick<X509Certificate, "publicKey">;
type Visitor = Omit<Visit, "request">;

/** The rate limit for each source address. Hosts behind one NAT get through by repeating theirs. */
const attemptBurst = 30;
const attemptsPerSecond = 5;
/** The longest queue of requests. Further ones could not be answered before their connections time out. */
const maxWaiting = 128;

const remedy = "make a new one with patina join-token create";
const refused = (why: string): JoinError => new JoinError("refused", why);

export class Issuer {
  readonly #options: IssuerOptions;
  readonly #attempts = new HandshakeLimits(attemptBurst, attemptsPerSecond);
  #last: Promise<unknown> = Promise.resolve();
  #waiting = 0;

  constructor(options: IssuerOptions) {
    this.#options = options;
  }

  /** Requests run one at a time, so that no two get one name or a token's last use. @throws JoinError, CertificateError */
  async answer(
    visitor: Visitor,
    request: Exclude<Request, { type: "directions" }>,
  ): Promise<Issued> {
    if (
      this.#waiting >= maxWaiting ||
      this.#attempts.refusal(visitor.ip, performance.now()) !== null
    )
      throw new JoinError("unavailable", "too many attempts; try again later");
    const [own, ...above] = visitor.chain.map(parseCertificate);
    if (own === undefined) throw refused("no certificate was presented");
    this.#waiting++;
    const issued = this.#last.then(() =>
      request.type === "join"
        ? this.#join(own, request)
        : this.#renew(own, above, visitor.isVerified, request),
    );
    this.#last = issued.catch(() => {}).then(() => this.#waiting--);
    return await issued;
  }

  async #join(own: X509Certificate, request: Join): Promise<Issued> {
    const token = this.#token(request.secret);
    const actors = await this.#options.actors();
    if (actors >= maxActorsForJoins) throw refused(`${actorsText(actors)}; ${actorsRemedy}`);
    const earlier = this.#options.records.holder("key", keyHashOf(own));
    // A host that missed the answer asks again, which is no further use.
    const isRepeated =
      earlier?.token === token.id && (!request.isChosen || request.name === earlier.name);
    if (isRepeated) await this.#checkMember(parseCertificate(earlier.cert));
    else checkUses(token);
    const name = isRepeated ? earlier.name : await this.#nameFor(own, request, token);
    if (token.name !== null) await this.#give(name, [own]);
    return await this.#issue(own, { name, role: token.role, hosts: [] }, token.id, !isRepeated);
  }

  /** Chooses the host's name. Only an operator may reassign one, since its holder can sign its past versions and may be a voter. */
  async #nameFor(own: X509Certificate, request: Join, token: TokenRecord): Promise<string> {
    const name = request.isChosen ? request.name : (token.name ?? request.name);
    checkNodeName(name);
    checkName(token, name);
    const standing = await this.#options.standing(name);
    const holder = this.#options.records.holder("name", name);
    if (standing === "unused" && (holder === undefined || holder.key === keyHashOf(own)))
      return name;
    if (token.name === null && !request.isChosen) {
      const other = `${name.slice(0, maxNameLength - 7)}-${keyHashOf(own).slice(0, 6)}`;
      return await this.#nameFor(own, { ...request, name: other, isChosen: true }, token);
    }
    await this.#checkNotRevoked(name);
    if (standing === "living") {
      const remedy =
        token.name === null
          ? "choose another with --name"
          : "stop the former host, or wait until patina members shows it as down, and try again";
      throw refused(`the name ${name} belongs to a running member; ${remedy}`);
    }
    const isIssuer =
      standing === "issuer" ||
      (holder !== undefined && readCertificate(holder.cert).role === "issuer");
    if (token.name !== null && (!isIssuer || token.role === "issuer")) return name;
    throw refused(
      `the name ${name} is taken; choose another with --name, or replace that host with a token from patina join-token create --name ${name}${isIssuer ? " --issuer" : ""}`,
    );
  }

  async #renew(
    own: X509Certificate,
    above: readonly X509Certificate[],
    isVerified: boolean,
    { secret, nextKey }: Renew,
  ): Promise<Issued> {
    const { authority, former, renewExpiredMs, nowMs } = this.#options;
    const { name, cluster, role, hosts, expiresMs } = describeCertificate(own);
    const isOfNode =
      !own.ca && cluster === this.#options.cluster && (role !== null || hosts.length > 0);
    // Other authorities in `ca_file` do not count: they may be on their way out because their key has leaked.
    const current = pathToRoot([own, ...above], authority().path);
    const path = current ?? pathToRoot([own, ...above], former());
    if (!isVerified || !isOfNode || path === null || whyUnfit(own, path.slice(1)) !== null)
      throw refused("the certificate is not a member's, from this issuer's authority");
    await this.#checkMember(own);
    // The hosts of a certificate made by hand are kept, since API clients check them.
    const subject = { name, role: "member", hosts } as const;
    const hasLapsed = nowMs() > expiresMs + (role === null ? 0 : renewExpiredMs);
    const token = hasLapsed ? this.#tokenForLapsed(name, secret) : null;
    // A key that was certified by hand is about to get a role, and with that it must be the name's.
    if (current !== null && role === null && this.#options.keyRuling(name) !== undefined)
      await this.#give(name, [own]);
    const key = current === null ? await this.#move(own, nextKey) : own;
    return await this.#issue(key, subject, token, hasLapsed);
  }

  /** @returns the token's id */
  #tokenForLapsed(name: string, secret: string | undefined): string {
    if (secret === undefined) {
      const how =
        "keep the folder, and start the node once with --join and a token from patina join-token create";
      throw new JoinError("lapsed", `the certificate expired too long ago to be renewed; ${how}`);
    }
    const token = this.#token(secret);
    checkUses(token);
    checkName(token, name);
    return token.id;
  }

  /** Moves a member to the new CA. The old CA's key may have leaked, so only known members move, each once. @returns its new key */
  async #move(own: X509Certificate, nextKey: string | undefined): Promise<Keyed> {
    const { records, standing, keyRuling } = this.#options;
    const { name } = describeCertificate(own);
    const holder = records.holder("name", name);
    const isKnown =
      holder === undefined
        ? (await standing(name)) !== "unused"
        : holder.key === keyHashOf(own) || keyRuling(name)?.body.includes(keyHashOf(own)) === true;
    if (!isKnown)
      throw refused(
        `the authority is being replaced, and the issuer does not know this key; ${joinAgainHint(name)}`,
      );
    if (nextKey === undefined)
      throw new JoinError(
        "rekey",
        "the authority is being replaced, so the request must name a new key",
      );
    const next = { publicKey: createPublicKey(nextKey) };
    await this.#give(name, [own, next]);
    return next;
  }

  /** Assigns the name to these keys by a decree, which invalidates all its other keys on every member. */
  async #give(name: string, keys: readonly Keyed[]): Promise<void> {
    const { keyRuling, decree, nowMs } = this.#options;
    const known = keyRuling(name);
    const ruling = nameGiven(name, keys.map(keyHashOf), nowMs(), known);
    if (ruling.body !== known?.body) await decree(ruling);
  }

  async #checkMember(certificate: X509Certificate): Promise<void> {
    const { name } = describeCertificate(certificate);
    await this.#checkNotRevoked(name);
    if (this.#options.hasVoidKey(certificate))
      throw refused(`${leftReason(name)}; ${joinAgainHint(name)}`);
    if (isReplaced(certificate, this.#options.keyRuling(name)))
      throw refused(`${replacedReason(name)}; ${replacedHint}`);
  }

  async #checkNotRevoked(name: string): Promise<void> {
    if ((await this.#options.standing(name)) === "revoked")
      throw refused(
        `the member ${name} was revoked; join under another name, from an empty folder`,
      );
  }

  #token(secret: string): TokenRecord {
    const token = this.#options.records.token(secret);
    if (token === undefined) throw refused(`wrong token: its issuer does not know it; ${remedy}`);
    if (token.withdrawn === 1) throw refused(`the token was withdrawn; ${remedy}`);
    // A token made while the clock was ahead would otherwise stay valid for that much longer.
    if (isInFuture(token.madeMs ?? 0, this.#options.nowMs()))
      throw refused(
        `the token is dated in the future: its issuer's clock was or is wrong; ${remedy}`,
      );
    if (this.#options.nowMs() > token.expiresMs)
      throw refused(`the token expired at ${new Date(token.expiresMs).toISOString()}; ${remedy}`);
    return token;
  }

  async #issue(
    own: Keyed,
    subject: Pick<Subject, "name" | "role" | "hosts">,
    token: string | null,
    usesToken: boolean,
  ): Promise<Issued> {
    const { records, authority, cluster, lifetimeMs, renewExpiredMs } = this.#options;
    const [nowMs, key, { name }] = [this.#options.nowMs(), keyHashOf(own), subject];
    const last = records.holder("name", name);
    if (last?.key === key && !usesToken) {
      // Each certificate lets its holder fill some of every node's memory (`actor-keys.ts`), so none is made early.
      const info = readCertificate(last.cert);
      if (info.role === subject.role && info.notBeforeMs < nowMs && nowMs < renewalDueMs(info))
        return { cert: last.cert, token };
    }
    const cert = await issueCertificate(authority(), {
      ...subject,
      cluster,
      publicKey: own.publicKey,
      nowMs,
      lifetimeMs,
    });
    records.record(
      { name, key, cert, token, keptUntilMs: nowMs + lifetimeMs + renewExpiredMs },
      usesToken,
      nowMs,
    );
    return { cert, token };
  }
}

function checkUses({ uses, maxUses }: TokenRecord): void {
  if (maxUses !== null && uses >= maxUses) throw refused(`the token is used up; ${remedy}`);
}

function checkName(token: TokenRecord, name: string): void {
  if (token.name !== null && token.name !== name)
    throw refused(`the token is only for the name ${token.name}`);
}
