/**
 * The client side of joining and certificate renewal: finds an issuer (a node with the CA's key) by asking any members, and sends
 * it a request. Each exchange is a visit, a short TLS connection for one request and its answer.
 */
import type { X509Certificate } from "node:crypto";
import type { GenericSchema } from "valibot";
import { latestEditions } from "../security/authority.ts";
import { describeCertificate, parseCertificates, pathTo } from "../security/certificate-info.ts";
import { formatHostPort, type HostPort, parseHostPort } from "../transport/address.ts";
import { Resolver } from "../transport/resolver.ts";
import { visit } from "../transport/tcp/visits.ts";
import type { TransportTls } from "../transport/transport.ts";
import { decode, directionsSchema, JoinError, type Request } from "./messages.ts";
import { pinOf } from "./token.ts";

export interface Search {
  /** Where members may be. */
  readonly addresses: readonly string[];
  /** The certificate authorities to trust, each identified by its pin: the hash that `pinOf` computes. */
  readonly pins: readonly string[];
  /** The certificates of those authorities, if the host has them. From a member, only later reissues of them are accepted. */
  readonly known?: readonly X509Certificate[];
  readonly isRevoked?: ((name: string) => boolean) | undefined;
  /** The name of the issuer to ask. Default: any. */
  readonly issuer?: string | undefined;
}

interface Found {
  readonly at: HostPort;
  /** The pinned authorities, in PEM. */
  readonly ca: string;
  readonly name: string;
  readonly cluster: string;
}

/** The limits on one search, and on the addresses taken from one DNS name. */
const maxVisits = 64;
const maxPerName = 8;

/** Sends the request to an issuer and returns its answer. If an issuer fails, asks the next. @throws JoinError */
export async function askIssuer<T>(
  search: Search,
  { cert, key }: Omit<TransportTls, "ca">,
  request: Request,
  answer: GenericSchema<unknown, T>,
): Promise<T> {
  const asked = new Set<string>();
  let found = await findIssuer(search, asked);
  for (;;) {
    const { at, ca, name, cluster } = found;
    asked.add(name);
    try {
      const text = await visit(at, { ca, cert, key }, ([own]) => {
        // Any member passes TLS's check, and must not get to see a token.
        const is = own && describeCertificate(own);
        if (is?.role !== "issuer" || is.name !== name || is.cluster !== cluster)
          throw new Error("not an issuer");
        return JSON.stringify(request);
      });
      return decode(answer, text);
    } catch (error) {
      const failure = failureOf(formatHostPort(at.host, at.port), error);
      if (search.issuer !== undefined || failure.code === "rekey") throw failure;
      found = await findIssuer(search, asked).catch(() => Promise.reject(failure));
    }
  }
}

/** The pinned authorities, as the members at these addresses have them. */
export async function askAuthorities(search: Search): Promise<X509Certificate[]> {
  const places = [...new Set(search.addresses)]
    .slice(0, maxVisits)
    .flatMap((one) => parseHostPort(one) ?? []);
  const answers = await Promise.allSettled(places.map((at) => askDirections(at, search)));
  return answers.flatMap((one) =>
    one.status === "fulfilled" ? parseCertificates(one.value.ca) : [],
  );
}

/** The names of the members at these addresses that present a certificate from a pinned authority. */
export async function askNames(search: Search): Promise<string[]> {
  const places = search.addresses.flatMap((one) => parseHostPort(one) ?? []);
  const names: string[] = [];
  while (places.length > 0) {
    const visits = places.splice(0, maxVisits).map((at) => askDirections(at, search));
    for (const answer of await Promise.allSettled(visits))
      if (answer.status === "fulfilled") names.push(answer.value.name);
  }
  return names;
}

/** Visits all addresses at once, so that those of lost hosts cost no time. */
async function findIssuer(search: Search, asked: ReadonlySet<string>): Promise<Found> {
  const { addresses, issuer, isRevoked } = search;
  const seen = new Set<string>();
  const failures: JoinError[] = [];
  let isReached = false;
  const through = async (address: string): Promise<Found> => {
    const at = parseHostPort(address);
    if (at === null || seen.has(address) || seen.size >= maxVisits) throw new Error("skipped");
    seen.add(address);
    let further: readonly string[] = [];
    try {
      const ips = await new Resolver().resolve(at.host, 0);
      if (ips[0] === at.host) {
        const { role, issuers, ...member } = await askDirections(at, search);
        isReached = true;
        const isWanted = member.name === (issuer ?? member.name) && !asked.has(member.name);
        if (role === "issuer" && isWanted && isRevoked?.(member.name) !== true)
          return { at, ...member };
        further = issuers;
      } else further = ips.slice(0, maxPerName).map((ip) => formatHostPort(ip, at.port));
    } catch (error) {
      failures.push(failureOf(address, error));
    }
    return await Promise.any(further.slice(0, maxVisits).map(through));
  };
  return await Promise.any(addresses.map(through)).catch(() => {
    const [first] = failures;
    if (!isReached && first !== undefined && failures.every(({ code }) => code === "refused"))
      throw first;
    const who = issuer === undefined ? "an issuer" : `the token's issuer, ${issuer}`;
    const why = failures
      .slice(0, 3)
      .map(({ message }) => message)
      .join("; ");
    const hint =
      issuer !== undefined && isReached
        ? `; if ${issuer} is gone, make a new token with patina join-token create on another issuer`
        : "";
    throw new JoinError(
      "unavailable",
      `could not reach ${who} (${why || "no member knows its address, or it was revoked"})${hint}`,
    );
  });
}

async function askDirections(at: HostPort, { pins, known }: Search) {
  let chain: readonly X509Certificate[] = [];
  const text = await visit(at, {}, (sent) => {
    chain = sent;
    return JSON.stringify({ type: "directions" } satisfies Request);
  });
  const { ca, issuers } = decode(directionsSchema, text);
  const { name, cluster, role } = describeCertificate(chain[0] as X509Certificate);
  const offered = parseCertificates(ca);
  const trusted = (known ?? offered).filter((one) => pins.includes(pinOf(one, cluster)));
  const pinned = latestEditions(trusted, offered, Date.now());
  if (pathTo(chain, pinned) !== null) return { name, cluster, role, issuers, ca: pinned.join("") };
  throw new JoinError(
    "refused",
    "wrong cluster: the node there has another authority, so it was sent no token; check the address, or use a new token if the authority has changed",
  );
}

function failureOf(address: string, error: unknown): JoinError {
  const code = error instanceof JoinError ? error.code : "unavailable";
  return new JoinError(code, `${address}: ${(error as Error).message}`);
}
