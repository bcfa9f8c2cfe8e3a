/**
 * By itself Node.js trusts only the certificate authorities that are built into it, so it refuses a company's servers that every
 * other program on the host accepts. Connections between nodes are not concerned: they name the cluster's authority.
 */

let trusted: readonly string[] | undefined;

/**
 * Adds the host's authorities to those that this thread's TLS connections trust by default. Reading them takes tens of
 * milliseconds, so call this only when a connection is about to need them.
 * @returns all default authorities, in PEM format
 */
export function trustHostAuthorities(): readonly string[] {
  if (trusted === undefined) {
    const tls = process.getBuiltinModule("node:tls");
    trusted = [...new Set([...tls.getCACertificates(), ...tls.getCACertificates("system")])];
    tls.setDefaultCACertificates(trusted);
  }
  return trusted;
}
