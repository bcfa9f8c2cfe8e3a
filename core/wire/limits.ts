/**
 * Upper bounds on the contents of messages. A reader refuses anything larger before it allocates. Our own writers stay
 * within them, because whatever produces the data is bounded by the same constants.
 */

/** Small enough for one UDP payload over IPv6's minimum MTU of 1,280 bytes, with room for QUIC's own header. */
export const maxDatagramBytes = 1200;

/** A value of this length can always be replicated (SQLite's own bound is 1 GB; too much to buffer). */
const maxValueBytes = 64 * 1024 * 1024;

/** A frame on a stream: the longest value plus headers. */
export const maxFrameBytes = maxValueBytes + 64 * 1024;

/** The same limit as documented for `Address` in `core/base/ids.ts`. */
export const maxAddressBytes = 255;

/** The longest table or column name. SQLite has no limit of its own, but a name of a thousand bytes is a mistake. */
export const maxNameBytes = 1000;

/** The target payload size of a chunk. A single longer row makes a longer chunk. */
export const targetChunkBytes = 32 * 1024;

/**
 * The longest payload of a chunk: enough for one row with the longest value. A store refuses to commit more. Values
 * have no other limit, so that no store commits what another refuses to read. The rest of a frame is for headers.
 */
export const maxPayloadBytes = maxValueBytes + 32 * 1024;

/** The longest seal (signature data) of a chunk: a key id, a link to the previous chunk, and a signature on P-384. */
export const maxSealBytes = 129;

/** The most chunks in one version. At the target size that is 32 GiB, far more than one transaction should hold. */
export const maxChunksPerVersion = 1 << 20;

/**
 * The most rows and values (keys and cells) in one payload. A decoded object takes about fifty times the bytes of the
 * shortest value on the wire, so a byte limit alone would not bound memory. The actor also starts a new chunk at these
 * limits. SQLite allows at most 32,767 columns in a table, so one row always fits.
 */
export const maxRowsPerPayload = 16 * 1024;
export const maxValuesPerPayload = 64 * 1024;
export const maxColumns = 32_767;

export const maxKeyColumns = 64;

/** The longest canonical key: the longest value plus its escapes. */
export const maxKeyBytes = maxPayloadBytes;

/** The most actors that may have added to one counter cell. */
export const maxCounterActors = 64 * 1024;
