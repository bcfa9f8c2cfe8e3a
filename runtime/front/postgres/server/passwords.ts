/** Checks a PostgreSQL client's password, which is an API token: by SCRAM-SHA-256 (RFC 5802, 7677), or in clear text. */
import { createHmac, hash, randomBytes, timingSafeEqual } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { Authenticator } from "../../../engine/rights/authenticator.ts";
import {
  type ScramKeys,
  scramIterations,
  scramKeys,
  scramSalt,
} from "../../../engine/rights/token.ts";
import type { Caller } from "../../../engine/service/permissions.ts";
import { PgError } from "../errors.ts";
import type { Connection } from "../wire/connection.ts";
import { type Message, violation } from "../wire/inbox.ts";

/** The longest message before a client is authenticated. */
export const maxStartupBytes = 10_000;
const mechanism = "SCRAM-SHA-256";

/** Each wrong password costs its address this much time. */
const failureMs = 200;
/** The cost that an address may run up before its attempts have to wait. */
const freeMs = 10 * failureMs;
const maxWaitMs = 5000;
const maxAddresses = 10_000;

/** Limits each address to five wrong passwords a second. A correct one is delayed too, or a delay would reveal a wrong guess. */
export class LoginLimit {
  /** For each address, the time at which the penalty for its wrong passwords ends. The oldest entry is first. */
  readonly #paidMs = new Map<string, number>();

  /** @param check returns null for a wrong password. @throws PgError */
  async attempt(address: string, check: () => Caller | null): Promise<Caller | null> {
    const waitMs = this.#charge(address, 0) - freeMs;
    if (waitMs > maxWaitMs) {
      throw new PgError("53300", `too many failed logins from ${address}`, {
        hint: "Try again in a few seconds.",
      });
    }
    this.#charge(address, failureMs);
    if (waitMs > 0) await sleep(waitMs, null, { ref: false });
    const caller = check();
    if (caller !== null) this.#charge(address, -failureMs);
    return caller;
  }

  /** @returns what the address owes, in ms. */
  #charge(address: string, ms: number): number {
    const nowMs = performance.now();
    const owed = Math.max(0, (this.#paidMs.get(address) ?? 0) - nowMs) + ms;
    this.#paidMs.delete(address);
    if (owed > 0) this.#paidMs.set(address, nowMs + owed);
    if (this.#paidMs.size > maxAddresses)
      this.#paidMs.delete(this.#paidMs.keys().next().value as string);
    return owed;
  }
}

export interface Login {
  readonly user: string;
  readonly address: string;
  /** Whether nobody else can read the connection: it uses TLS or loopback. */
  readonly isPrivate: boolean;
}

type Verifier = ScramKeys & { readonly hash: string };

/** @throws PgError */
export async function authenticate(
  connection: Connection,
  { user, address, isPrivate }: Login,
  tokens: Authenticator,
  limit: LoginLimit,
): Promise<Caller> {
  if (tokens.open) return { principal: tokens.authenticate(null), token: null };
  const verifiers: Verifier[] = [];
  let lacksVerifier = false;
  for (const token of tokens.configured) {
    const keys = scramKeys(token.scram ?? "", token.hash);
    if (keys !== null) verifiers.push({ ...keys, hash: token.hash });
    else if (token.name === user) lacksVerifier = true;
  }
  const inClear = lacksVerifier || verifiers.length === 0;
  if (inClear && !isPrivate) {
    throw new PgError("28000", "the password would have to be sent in clear text", {
      hint: "Connect with TLS, or use a new token from patina token create.",
    });
  }
  const check = await (inClear
    ? askInClear(connection, tokens)
    : askScram(connection, tokens, verifiers));
  const caller = await limit.attempt(address, check);
  if (caller !== null) return caller;
  throw new PgError("28P01", `password authentication failed for user "${user}"`, {
    hint: "The password is a token. If the token has no scram setting, the user must be the token's name.",
  });
}

async function ask(connection: Connection, code: number, data = ""): Promise<Message> {
  connection.out.authentication(code, data);
  const answer = await connection.next("p", maxStartupBytes);
  if (answer === null) throw new PgError("08006", "the client has disconnected");
  return answer;
}

async function askInClear(
  connection: Connection,
  tokens: Authenticator,
): Promise<() => Caller | null> {
  const token = (await ask(connection, 3)).string();
  return () => {
    const principal = tokens.authenticate(token);
    return principal === null ? null : { principal, token };
  };
}

async function askScram(
  connection: Connection,
  tokens: Authenticator,
  verifiers: readonly Verifier[],
): Promise<() => Caller | null> {
  const initial = await ask(connection, 10, `${mechanism}\0\0`);
  if (initial.string() !== mechanism)
    throw violation("client selected an invalid SASL authentication mechanism");
  const first = /^([ny],,)(n=[^,]*,r=([\x21-\x2b\x2d-\x7e]+)(?:,.*)?)$/s.exec(
    String(initial.value()),
  );
  if (first === null) throw violation("malformed SCRAM message");
  const [, header = "", clientFirst, clientNonce] = first;
  const nonce = `${clientNonce}${randomBytes(18).toString("base64")}`;
  const serverFirst = `r=${nonce},s=${scramSalt.toString("base64")},i=${scramIterations}`;
  const final = (await ask(connection, 11, serverFirst)).bytes().toString();
  const [, clientFinal = "", encoded = ""] = /^(.*),p=([^,]*)$/s.exec(final) ?? [];
  const proof = Buffer.from(encoded, "base64");
  if (proof.length !== 32 || !`${clientFinal},`.startsWith(`c=${btoa(header)},r=${nonce},`))
    throw violation("malformed SCRAM message");
  const sign = (key: Buffer): Buffer =>
    createHmac("sha256", key).update(`${clientFirst},${serverFirst},${clientFinal}`).digest();
  return () => {
    // Every verifier is tried, so that the time does not depend on which one matches.
    const [found] = verifiers.filter(({ storedKey }) => {
      const clientKey = sign(storedKey).map((byte, i) => byte ^ (proof[i] as number));
      return timingSafeEqual(hash("sha256", clientKey, "buffer"), storedKey);
    });
    const principal = found === undefined ? null : tokens.byHash(found.hash);
    if (found === undefined || principal === null) return null;
    connection.out.authentication(12, `v=${sign(found.serverKey).toString("base64")}`);
    return { principal, token: null, hash: found.hash };
  };
}
