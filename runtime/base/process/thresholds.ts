/**
 * The sizes at which the store, the writer, snapshots and backups take another path. Results must not depend on them. Randomized
 * tests pick small values, so that ten rows take the same paths as a million. They are not settings for operators.
 * `runtime/engine/store/DESIGN.md` defines the store's terms, such as clock, span, pack and origin.
 */
import { hashText } from "../../../core/base/hash.ts";
import type { Rng } from "../../../core/base/rng.ts";

const KiB = 1024;
const MiB = 1024 * KiB;

/** For each threshold: its default, then the small values that randomized tests choose from. */
const values = {
  // Clocks
  /** From this many consecutive rows on, one record for the range (a span) is cheaper than a clock (CRDT metadata) for each row. */
  spanRows: [16, 2, 3, 5],
  /** This many rows with close keys fill pages of their own, so their clocks are written directly. */
  denseRows: [16, 1, 2, 4],
  /** From this many consecutive integer keys on, rows or clocks are read or deleted as a range. */
  rangeRows: [8, 2, 3],
  /** The longest run of single clocks that is updated in place instead of becoming a span. */
  rewrittenClocks: [1024, 0, 4],
  /** The most clocks that are read ahead. They take less memory than the captured changes of their rows. */
  clocksAhead: [8_000_000, 0, 4],
  /** A transaction that changes more clocks writes them directly, and not into its redo record. */
  clocksInLog: [1024, 1, 4, 12],

  // Flushing. These bound memory use and the replay after a crash.
  flushAtVersions: [3072, 1, 3, 8],
  flushAtClocks: [8192, 2, 8, 30],
  flushAtUnpackedBytes: [512 * KiB, 100, 600],

  // The log
  /** Payloads of at least this size are compressed individually; for smaller ones it is not worth the time. */
  compressFromBytes: [2 * KiB, 20, 100],
  /** Payloads of this size or more are not packed: they compress as well on their own. */
  packBelowBytes: [16 * KiB, 40, 150],
  /** A pack is full at this many versions or bytes. A larger one hardly compresses better, and must be read in full. */
  packVersions: [512, 1, 2, 3, 20],
  packBytes: [32 * KiB, 80, 400],
  /** How many timestamps of stripped versions (those without content) share a row. All are rewritten when one is removed. */
  timestampsInRow: [128, 1, 4, 8],
  /** Versions whose content is dropped in one batch. Few, because a content may be large. */
  strippedVersions: [64, 1, 2],
  /** A redo record up to this size stays in its version's row permanently: writing another page costs more. */
  redoInRowBytes: [64, 0, 30],
  /** The limit on a redo record in a row that will be packed soon, which frees the space of its redo record. */
  redoUntilPackedBytes: [4 * KiB, 0, 50],

  // Caches
  /** Origins (which version made a write) cached as objects; a power of two. More would outlive V8's young generation. */
  cachedOrigins: [2048, 1, 4],
  /** The number of origins cached in numeric form, at 36 bytes each; a power of two. */
  cachedVersions: [65_536, 1, 8],
  /** The cache size for pack heads: enough for about 200,000 versions that changed one row each. */
  cachedHeadBytes: [2 * MiB, 0, 400],
  /** The number of decoded chunks that are cached while a column's type changes. */
  cachedChunks: [256, 1, 2],
  /** The cache sizes for the store's prepared statements and for its users'. The oldest statement is evicted first. */
  ownStatements: [512, 24],
  userStatements: [256, 1, 3],

  // Batches of the store
  /** Rows per statement. More gains nothing; 64 keys of 64 columns stay below SQLite's 32,766 parameters. */
  statementRows: [64, 2, 3, 5],
  /** Consecutive plain inserts that become one statement; a power of two. */
  insertRows: [32, 1, 2, 4],
  /** Rows of a local transaction whose clocks are read together. */
  commitRows: [256, 1, 3, 7],
  /** Rows read at once when a table is scanned. */
  scanRows: [512, 1, 2, 5],
  /** Rows that get their default written in one transaction. At least 2: each slice begins with the last one's last row. */
  backfillRows: [2048, 2, 5],
  /** A rewritten table with at least this many rows is copied by SQLite, and not merged row by row. */
  transferRows: [0, 5, 1000],
  /** Changes gathered before rows are read and written. More would outlive V8's young generation. */
  mergeChanges: [1000, 1, 3, 8],
  /** The limit on the bytes of the gathered changes, and on the bytes of the rows that they change. */
  mergeBytes: [2 * MiB, 1, 200],
  /** The bytes of staged versions that are merged at a time, and that share a row of the stage. */
  stageBatchBytes: [MiB, 1, 300],
  stageSegmentBytes: [16 * KiB, 1, 300],
  /** From this many changes in a merge on, the triggers that capture local writes are switched off for the merged tables. */
  silenceAtChanges: [4096, 1, 6],
  /** This much of a version is decoded before its merge begins, and the rest chunk by chunk. */
  decodedBytes: [64 * KiB, 0, 100],
  /** Above this many changed rows, a table is reported to live queries as a whole: querying it again is cheaper. */
  reportedRows: [1000, 2, 6],
  /** Limits for one batch of rows written under a former key, which travels as one row of the schema table. */
  lateRows: [500, 1, 3],
  lateBytes: [128 * KiB, 100],
  /** Keys reserved in advance, so that `patina_key` is not written in every transaction. */
  keysAhead: [2 ** 20, 1, 3],
  /** Smaller tables get no statistics: they are fast to scan, and may be large before the next analysis. */
  analyzeFromRows: [200, 1, 5],

  // The writer
  /** The most transactions in one group commit, and the bytes of their statements. */
  groupTransactions: [64, 1, 2, 4],
  groupBytes: [MiB, 300],
  /** Bytes of the node's own versions per answer when catching up after a restart. */
  catchUpBytes: [8 * MiB, 1, 300],
  /** An idle writer flushes at this many versions. Flushing thousands at the next checkpoint would block it for 30 ms. */
  idleFlushAtVersions: [128, 1, 4],
  /** A purge round needs this many tombstones. */
  purgeAtTombstones: [1000, 1, 5],
  /** A purge round is also due when the file has grown by this much. */
  purgeAtGrowthBytes: [32 * MiB, MiB],
  /** Tombstones dropped in one step of a purge. */
  purgeClocks: [2048, 1, 4],
  /** A table with more rows with tombstones than this is scanned by a purge. */
  listedTombstones: [16_384, 1, 6],
  /** Expired answers deleted in one slice of upkeep. */
  expiredAnswers: [5000, 1, 3],
  /** With this many free pages the file is shrunk, `vacuumPages` at a time. */
  vacuumAtPages: [256, 1, 4],
  vacuumPages: [64, 1, 2],
  /** The pages, or stored rows, that one step of erasing works on. */
  erasedPages: [1024, 3, 16],
  /** A smaller write-ahead log is left alone. */
  walCopyBytes: [4 * MiB, 0, 64 * KiB],
  /** While writes go on, a checkpoint waits until it has this many pages to copy. */
  walCopyPages: [4000, 1, 30],
  /** A larger write-ahead log is restarted, which waits briefly for readers. */
  walRestartBytes: [64 * MiB, 128 * KiB],

  // Snapshots
  snapshotPartBytes: [256 * KiB, 1000, 8 * KiB],
  /** The bytes sent per request. A transfer between nodes that differ in this may pause after each window. */
  snapshotWindowBytes: [2 * MiB, 64 * KiB],
  /** Bytes of versions that are read at once to verify a snapshot, or to copy them into one. */
  snapshotVerifyBytes: [8 * MiB, 1, 500],

  // Backups
  /** 8 pages of SQLite's usual size: small enough for scattered changes, large enough to keep manifests short. */
  backupBlockBytes: [32 * KiB, 4 * KiB, 8 * KiB],
  /** The size of a pack, which is sent in one request and held in memory meanwhile. */
  backupPackBytes: [16 * MiB, 1, 4 * KiB],
  /** Above this many packs, the blocks of the smallest are repacked. */
  backupPacks: [256, 2, 6],
  /** Each backup verifies at least this many bytes of what it reuses. */
  backupVerifyBytes: [32 * MiB, 1],
  /** Bytes fetched in the first request when only the head of a manifest is needed. */
  backupHeadBytes: [16 * KiB, 128],
  /** The most bytes fetched in one request, and the largest unneeded gap between two blocks that it still spans. */
  restoreRangeBytes: [8 * MiB, 1, 2 * KiB],
  restoreGapBytes: [256 * KiB, 0],
  /** The approximate size of one read of the write-ahead log. */
  walScanBytes: [MiB, 1, 16 * KiB],
} satisfies Record<string, readonly [usual: number, small: number, ...more: number[]]>;

export type Thresholds = { readonly [name in keyof typeof values]: number };

function choose(index: (name: string, smallValues: number) => number): Thresholds {
  const entries = Object.entries(values).map(([name, choices]) => {
    return [name, choices[index(name, choices.length - 1)]];
  });
  return Object.fromEntries(entries) as Thresholds;
}

export const usualThresholds = choose(() => 0);

/**
 * The thresholds of a seed; adding a threshold does not change the others. At least 40 % are small. The rest stay as
 * usual, since a store that always flushes at once never has much to replay.
 */
export function thresholdsOf(seed: string): Thresholds {
  const percent = 40 + ((hashText(seed).lo >>> 0) % 61);
  return choose((name, smallValues) => {
    const { hi, lo } = hashText(`${seed}/${name}`);
    return (hi >>> 0) % 100 < percent ? 1 + ((lo >>> 0) % smallValues) : 0;
  });
}

export function drawThresholds(rng: Rng): Thresholds {
  return thresholdsOf(String(rng.uint32()));
}

/** The environment variable that gives thresholds to a node and all its processes, as a JSON object. */
export const thresholdsVariable = "PATINA_TEST_THRESHOLDS";

/** @throws RangeError for a name or a value that is not listed above */
export function parseThresholds(json: string): Thresholds {
  const given = JSON.parse(json) as Record<string, number>;
  for (const [name, value] of Object.entries(given)) {
    if (!Object.hasOwn(values, name))
      throw new RangeError(`${thresholdsVariable}: no such threshold: ${name}`);
    const choices: readonly number[] = values[name as keyof Thresholds];
    if (!choices.includes(value))
      throw new RangeError(`${thresholdsVariable}: ${name} must be one of ${choices.join(", ")}`);
  }
  return { ...usualThresholds, ...given };
}

/** The thresholds of this process. A store may be given its own (`SqliteStoreOptions`). */
export const thresholds = parseThresholds(process.env[thresholdsVariable] ?? "{}");
