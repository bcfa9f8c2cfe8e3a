/** Limits of the network layer, each with its reason. Times are milliseconds. */

/** The limit on connections to peers, dialled and accepted. A gateway has one to each host of a fleet that writes. */
export const maxConnections = 1024;

/** Accepted connections that have not identified themselves yet. More are rejected. */
export const maxHandshakes = 256;

/** How many of those may come from one source address, so that no single host can lock out all others. */
export const maxHandshakesPerAddress = 128;

/** With this many unfinished handshakes, a new client must prove its address before any state is kept for it. */
export const retryFromHandshakes = 16;

/** The burst of handshakes that one source address may start. A machine with thirty nodes starts them together. */
export const handshakeBurst = 100;
/** The handshakes per second that one source address may start after its burst. */
export const handshakesPerSecond = 50;

/**
 * The timeout from dialling until the peer's welcome. As in the simulator, a handshake with retries takes about 2 s.
 */
export const dialTimeoutMs = 3000;

/** With kind `auto`: UDP's head start before TCP is tried as well. */
export const udpHeadStartMs = 1200;
/** With kind `auto`: a peer that only TCP reached is dialled by TCP first for this long. */
export const tcpRememberedMs = 120_000;

/** With kind `auto`: the delay before the first attempt to move a TCP connection to UDP. */
export const firstMoveMs = 3000;
/** The delay doubles after each failed move, up to this. */
export const lastMoveMs = 300_000;

/** The round-trip estimate of a carrier (QUIC or TCP) counts as wrong only if it exceeds this. */
export const lateRttMs = 1000;
/** The estimate must also be this many times a ping's round trip. */
export const lateRttFactor = 20;
/** Both must hold for this many pings in a row, because delays on a busy machine are temporary. */
export const lateRttPings = 3;

/** An accepted connection must identify itself within this time. */
export const helloTimeoutMs = 5000;

/** A live peer acknowledges within milliseconds; one that is silent for this long is gone. */
export const silenceMs = 6000;
/** TCP's acknowledgements are invisible to us, so the peer is pinged after this much silence. */
export const pingAfterMs = 2000;

/** A peer that answers, but has taken no data for this long, is reported. */
export const stalledMs = 10_000;

/** A connection that carried nothing for this long is ended. Dialling again costs 5 ms. */
export const idleMs = 300_000;

/** A graceful close is aborted after this long without progress. */
export const endingMs = 3000;
/** The longest a graceful close may take. The largest frame needs this long at 20 Mbit/s. */
export const maxEndingMs = 30_000;

/** How often connections are checked. */
export const tickMs = 1000;

/** How often a connection in use reports its round-trip time. */
export const rttEveryMs = 5000;
/** The least time between a node's round-trip measurements. Without it, they would outnumber all other packets in a fleet. */
export const rttGapMs = 4000;

/** The first backoff after a failed dial. */
export const minBackoffMs = 100;
/** The backoff doubles up to this. A restarted peer dials us itself, which ends the wait. */
export const maxBackoffMs = 2000;

/**
 * Bytes that may be queued for one peer. A larger message is still accepted if the queue is empty, so that the largest
 * frame always gets through.
 */
export const maxQueuedBytes = 32 * 1024 * 1024;

/**
 * Datagrams queued while connecting. Few are needed: a membership probe is useless after more than a handshake's wait.
 */
export const maxEarlyDatagrams = 16;

/**
 * Message bytes that a carrier delivers per event loop turn, across all connections. That is 2 ms of work with large
 * versions, and several with the smallest.
 */
export const turnBytes = 128 * 1024;

/** A datagram of up to this size is sent on every path: the protocol's 1,200 bytes, and the headers around them. */
export const promisedDatagramBytes = 1232;

/** The most bytes written to a connection at a time. */
export const writeBytes = 64 * 1024;

/** The size limit of a control frame, which holds only names and addresses. */
export const maxControlBytes = 4096;

/** How long a resolved name is cached. */
export const resolvedMs = 30_000;
/** The most names cached. */
export const maxResolved = 1024;

/** Rejections reported individually per second. Further ones are only counted. */
export const maxReportsPerSecond = 20;
