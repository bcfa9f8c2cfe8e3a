/** Which addresses are loopback, and which host names an HTTP server without tokens answers to. */
import { isIP } from "node:net";

/** The host of "host:port", "[::1]:port" or a Host header without its port. */
export function hostOf(address: string): string {
  const bracketed = /^\[([^\]]*)\]/.exec(address);
  if (bracketed !== null) return bracketed[1] as string;
  const colon = address.lastIndexOf(":");
  return colon < 0 || address.indexOf(":") !== colon ? address : address.slice(0, colon);
}

export function isLoopback(host: string): boolean {
  const name = host.toLowerCase().replace(/\.$/, "");
  if (name === "localhost" || name.endsWith(".localhost") || name === "::1") return true;
  return isIP(name.replace(/^::ffff:/, "")) === 4 && /^(::ffff:)?127\./.test(name);
}

/**
 * Whether a request without a token may be served under its Host header. Guards against DNS rebinding: a web page on
 * this machine can make its own host name resolve to 127.0.0.1, and then read and write data that only loopback
 * protects. IP addresses and localhost cannot be rebound.
 */
export function isOwnName(host: string | undefined, endpointName: string | null): boolean {
  if (host === undefined || host === lastAddress) return true;
  const name = hostOf(host);
  if (name === endpointName) return true;
  if (isIP(name) === 0 && !isLoopback(name)) return false;
  lastAddress = host;
  return true;
}

/** Caches the last Host header that was an IP address or localhost. Nearly all requests send the same one. */
let lastAddress = "";
