/**
 * A visit is one line of text and one in answer, over TLS on the peers' TCP port. It is for hosts that cannot open a
 * session because they have no valid certificate yet (`engine/joining`).
 */
import type { X509Certificate } from "node:crypto";
import { connect, type TLSSocket } from "node:tls";
import { peerChainOf } from "../../security/certificate-info.ts";
import { type HostPort, unmapped } from "../address.ts";
import { helloTimeoutMs } from "../limits.ts";
import type { TransportTls, Visit } from "../transport.ts";
import { reasonOf } from "./tcp-errors.ts";

/** The name in the TLS handshake (ALPN). */
export const visitProtocol = "patina-join/1";
const maxRequestBytes = 1024;
/** An answer may hold the whole schema. */
const maxAnswerBytes = 16 * 2 ** 20;
/** Tolerated, since renewal mends them. Node.js reports only the last error, so the issuer repeats the earlier checks. */
const dateErrors = ["CERT_HAS_EXPIRED", "CERT_NOT_YET_VALID"];

/** Reads a visitor's request and sends the answer. The caller limits how long the socket stays open. */
export async function serveVisit(
  socket: TLSSocket,
  answer: (visit: Visit) => Promise<string>,
): Promise<void> {
  const ip = unmapped(socket.remoteAddress ?? "");
  const chain = peerChainOf(socket).map(({ raw }) => raw);
  const isVerified = socket.authorized || dateErrors.includes(String(socket.authorizationError));
  const request = await readLine(socket, maxRequestBytes);
  socket.end(`${await answer({ ip, chain, isVerified, request })}\n`);
}

/**
 * Sends one request to a node, and returns its answer. @param tls without `ca`, any server is accepted
 * @param requestFor given the server's certificates, returns the request, or throws to send none
 * @throws Error with the reason
 */
export async function visit(
  to: HostPort,
  tls: Partial<TransportTls>,
  requestFor: (chain: readonly X509Certificate[]) => string,
): Promise<string> {
  const socket = connect({
    ...to,
    ...tls,
    minVersion: "TLSv1.3",
    ALPNProtocols: [visitProtocol],
    rejectUnauthorized: tls.ca !== undefined,
    // Certificates name members, not addresses.
    checkServerIdentity: () => undefined,
  });
  const late = setTimeout(() => socket.destroy(new Error("no answer")), helloTimeoutMs);
  socket.once("secureConnect", () => {
    try {
      socket.write(`${requestFor(peerChainOf(socket))}\n`);
    } catch (error) {
      socket.destroy(error as Error);
    }
  });
  try {
    return await readLine(socket, maxAnswerBytes);
  } catch (error) {
    const { code = "" } = error as NodeJS.ErrnoException;
    if (dateErrors.includes(code))
      throw new Error(
        "its certificate has expired or is not valid yet; check the clocks of both hosts",
        { cause: error },
      );
    const other = "not the gossip port of a node with TLS";
    throw new Error(code.startsWith("ERR_SSL") ? other : reasonOf(error as Error), {
      cause: error,
    });
  } finally {
    clearTimeout(late);
    socket.destroy();
  }
}

function readLine(socket: TLSSocket, maxBytes: number): Promise<string> {
  return new Promise((resolve, reject) => {
    const parts: Buffer[] = [];
    let bytes = 0;
    socket.on("data", (part: Buffer) => {
      bytes += part.length;
      parts.push(part);
      if (bytes > maxBytes) socket.destroy(new Error("the message is too long"));
      else if (part.includes("\n")) resolve(Buffer.concat(parts.splice(0)).toString());
    });
    socket.on("error", reject);
    socket.on("close", () => reject(new Error("the connection was closed")));
  });
}
