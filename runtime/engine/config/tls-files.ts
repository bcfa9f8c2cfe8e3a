/** Reads and checks the certificates and keys that a node's configuration names. */
import { readFileSync } from "node:fs";
import { Credentials } from "../transport/credentials.ts";
import { type Authority, openAuthority } from "../security/authority.ts";
import { CertificateError } from "../security/certificate-info.ts";
import type { TransportTls } from "../transport/transport.ts";
import { ConfigError } from "./config-error.ts";
import type { TlsFiles } from "./node-config.ts";

/** @throws ConfigError */
export function readTls({ caFile, certFile, keyFile }: TlsFiles): TransportTls {
  return {
    ca: readPem("gossip.tls.ca_file", caFile),
    cert: readPem("gossip.tls.cert_file", certFile),
    key: readPem("gossip.tls.key_file", keyFile),
  };
}

/**
 * Reads the files, and checks that they match and that peers would accept them now.
 * @throws ConfigError naming the file at fault
 */
export function checkedTls(files: TlsFiles): TransportTls {
  const tls = readTls(files);
  try {
    return new Credentials(tls, Date.now()).tls;
  } catch (error) {
    if (!(error instanceof CertificateError)) throw error;
    const { message, file } = error;
    throw new ConfigError(`gossip.tls.${file}_file: ${files[`${file}File`]}: ${message}`);
  }
}

/** An issuer's authority. @throws ConfigError */
export function readAuthority({ caFile }: TlsFiles, keyFile: string): Authority {
  try {
    return openAuthority(
      readPem("gossip.tls.ca_file", caFile),
      readPem("issuer.key_file", keyFile),
    );
  } catch (error) {
    if (!(error instanceof CertificateError)) throw error;
    throw new ConfigError(`issuer.key_file: ${keyFile}: ${error.message} (${caFile})`);
  }
}

function readPem(key: string, path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    const why = code === "ENOENT" ? "no such file" : `cannot be read: ${code}`;
    throw new ConfigError(`${key}: ${path}: ${why}`);
  }
}
