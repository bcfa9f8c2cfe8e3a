/** Readable messages for QUIC and TLS error codes. */

import { Buffer } from "node:buffer";
import type { QuicheConnection } from "./quic-config.ts";
import type { Cause } from "../transport.ts";

interface ConnectionError {
  readonly isApp: boolean;
  readonly errorCode: number;
  readonly reason: Uint8Array;
}

/** TLS alerts, which QUIC carries from 0x100 on (RFC 9001, section 4.8; RFC 8446, section 6.2). */
const alerts: Readonly<Partial<Record<number, string>>> = {
  40: "no common cipher or signature",
  42: "the certificate is not valid",
  43: "the certificate is of an unsupported kind",
  44: "the certificate was revoked",
  45: "the certificate has expired or is not valid yet",
  46: "the certificate was not accepted",
  48: "the certificate was not issued by the cluster's authority",
  51: "could not verify that the certificate's private key is held",
  116: "no certificate was presented",
  120: "unsupported application protocol",
};

/** APPLICATION_ERROR, the code of any close by a session before the handshake is complete (RFC 9000, section 10.2.3). */
const abandoned = 0x0c;

/**
 * Whether quiche could not decrypt an accepted connection's first packet. It never throws for later packets. Initial packets have
 * keys that derive from the first one's id, so only a node that saw the handshake begin can read the others.
 */
export function isUndecryptable(thrown: unknown): boolean {
  return thrown instanceof Error && thrown.message === "CryptoFail";
}

/** @param whose the side that raised the error. A certificate in the message is the other side's. */
export function describeError(error: ConnectionError, whose: "ours" | "theirs"): string {
  const subject = whose === "ours" ? "refused by this node" : "refused by the peer";
  if (!error.isApp && error.errorCode >= 0x100 && error.errorCode <= 0x1ff) {
    const alert = error.errorCode - 0x100;
    return `${subject}: ${alerts[alert] ?? `TLS alert ${alert}`}`;
  }
  const reason = new TextDecoder().decode(error.reason);
  return `${subject}: ${reason === "" ? `QUIC error ${error.errorCode}` : reason}`;
}

/** How a closed connection ended: the close code, if the peer's session closed it, and the reason. */
export function endOf(
  connection: QuicheConnection,
): [code: number | null, why: string, cause?: Cause] {
  const theirs = connection.peerError();
  if (theirs?.isApp) return [theirs.errorCode, Buffer.from(theirs.reason).toString()];
  if (theirs?.errorCode === abandoned) return [null, "the peer gave up the handshake"];
  if (theirs !== null) return [null, describeError(theirs, "theirs"), "refusedByPeer"];
  const ours = connection.localError();
  if (ours !== null) return [null, describeError(ours, "ours"), "refusedHere"];
  return [null, connection.isTimedOut() ? "no answer" : "the connection ended"];
}
