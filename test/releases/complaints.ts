/** Finds the log lines in which a node of a mixed cluster complains of what its peers have sent. */

const complaint = /rejected|malformed|violation|could not be merged/;
/** Releases up to 0.6.0 log this when a handshake is interrupted, whichever release the peer runs. */
const interruptedHandshake = /rejected a connection or packet .*QUIC error 1[02]"$/;

export function complaintsIn(log: string): string[] {
  return log.split("\n").filter((line) => complaint.test(line));
}

export function complaintsOfRelease(log: string): string[] {
  return complaintsIn(log).filter((line) => !interruptedHandshake.test(line));
}
