/** How long a front end waits for its clients, all in ms. */
export interface ClientTimeouts {
  /** For the first byte of a connection, and for the handshake of TLS. */
  readonly firstByteMs: number;
  /** For the headers of a request, from its first byte. */
  readonly headersMs: number;
  /** For the next byte of a body. */
  readonly bodyByteMs: number;
  /** For the whole request. */
  readonly requestMs: number;
  /** For the next request on a connection. */
  readonly keepAliveMs: number;
  /** For a client to read any of a pending response. */
  readonly stalledMs: number;
  /** For more of an unwanted body, from a client that has already been answered. */
  readonly lingerMs: number;
  /** How often to check for HTTP/1.1 headers and requests that have timed out. */
  readonly checkEveryMs: number;
}

export const defaultTimeouts: ClientTimeouts = {
  firstByteMs: 30_000,
  headersMs: 60_000,
  bodyByteMs: 30_000,
  requestMs: 300_000,
  // Longer than load balancers and client pools usually keep a connection, so that they close it first.
  keepAliveMs: 75_000,
  stalledMs: 60_000,
  lingerMs: 5_000,
  checkEveryMs: 15_000,
};
