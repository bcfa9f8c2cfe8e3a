/** Readable messages for socket and TLS errors. */
import type { TLSSocket } from "node:tls";
import type { Cause } from "../transport.ts";

export const refusedHere = "refused by this node: ";
const refusedByPeer = "refused by the peer: ";

/** The peer disconnected; neither side rejected the other. */
const broke = "connection reset by peer";

const system: Readonly<Partial<Record<string, string>>> = {
  ECONNREFUSED: "connection refused",
  ECONNRESET: broke,
  EPIPE: broke,
  ENETUNREACH: "network is unreachable",
  EHOSTUNREACH: "no route to host",
  ETIMEDOUT: "no answer",
};

/** What OpenSSL finds wrong with the other side's certificate. */
const verification: Readonly<Partial<Record<string, string>>> = {
  ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE: "no certificate was presented",
  ERR_SSL_CERTIFICATE_VERIFY_FAILED: "the certificate was not accepted",
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: "the certificate was not issued by the cluster's authority",
  SELF_SIGNED_CERT_IN_CHAIN: "the certificate was not issued by the cluster's authority",
  DEPTH_ZERO_SELF_SIGNED_CERT: "the certificate was not issued by the cluster's authority",
  UNABLE_TO_GET_ISSUER_CERT: "the certificate was not issued by the cluster's authority",
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: "the certificate was not issued by the cluster's authority",
  CERT_SIGNATURE_FAILURE: "the certificate was not issued by the cluster's authority",
  CERT_HAS_EXPIRED: "the certificate has expired",
  CERT_NOT_YET_VALID: "the certificate is not valid yet",
};

export function reasonOf(error: Error): string {
  const { code } = error as NodeJS.ErrnoException;
  if (code === undefined) return error.message;
  const cause = causeOf(error);
  if (cause === "refusedByPeer") {
    if (code.endsWith("UNKNOWN_CA"))
      return `${refusedByPeer}the certificate was not issued by its authority`;
    if (code.endsWith("EXPIRED"))
      return `${refusedByPeer}the certificate has expired or is not valid yet`;
    if (code.endsWith("CERTIFICATE_REQUIRED"))
      return `${refusedByPeer}no certificate was presented`;
    return refusedByPeer + code;
  }
  if (cause === "refusedHere") return refusedHere + (verification[code] ?? code);
  return system[code] ?? `${code}: ${error.message}`;
}

/** Why the peer's certificate failed verification. */
export function certificateFault(socket: TLSSocket): string {
  // `authorizationError` is typed as an Error, but is an error code.
  const code =
    socket.getPeerX509Certificate() === undefined
      ? "ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE"
      : String(socket.authorizationError);
  return verification[code] ?? code;
}

export function causeOf({ code = "" }: NodeJS.ErrnoException): Cause {
  // Alerts that the other side sent: ERR_SSL_TLSV1_ALERT_UNKNOWN_CA and the like.
  if (code.startsWith("ERR_SSL_TLSV1") || code.startsWith("ERR_SSL_SSLV3")) return "refusedByPeer";
  if (code.startsWith("ERR_SSL") || code in verification) return "refusedHere";
  return code === "ECONNREFUSED" ? "closed" : "other";
}

/** Whether the peer just disconnected, as a dialling node does when another connection wins or it times out. */
export function wentAway({ code }: NodeJS.ErrnoException): boolean {
  return code === "ECONNRESET" || code === "EPIPE";
}
