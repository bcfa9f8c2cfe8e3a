/** Where backups are kept: a folder, or a bucket of an S3-compatible store. */

/**
 * - `backups/NAME`: one backup, which names all that it consists of (`manifest.ts`);
 * - `packs/NAME`: pieces of databases, each written once and never changed (`make-backup.ts`).
 */
export type Shelf = "backups" | "packs";

export interface Stored {
  readonly name: string;
  readonly bytes: number;
}

/** Every method reports failure with a BackupError. */
export interface Target {
  /** The target's location, as shown in messages. It contains no secrets. */
  readonly place: string;
  /** Lists the entries whose names have the expected form. */
  list(shelf: Shelf): Promise<readonly Stored[]>;
  /** Reads `length` bytes from offset `from`, or fewer if the file ends first. */
  read(shelf: Shelf, name: string, from: number, length: number): Promise<Buffer>;
  /** Stores a file atomically: completely or not at all. */
  write(shelf: Shelf, name: string, bytes: Buffer): Promise<void>;
  /** Like `write`, but may move `file`, which the caller no longer needs. Absent if the target would copy it anyway. */
  adopt?(shelf: Shelf, name: string, file: string): Promise<void>;
  /** Succeeds even if the entry is already gone. */
  remove(shelf: Shelf, name: string): Promise<void>;
  /** Removes the files left by interrupted writes whose names date from before that time. Absent if the target leaves none. */
  removeUnfinished?(beforeMs: number): Promise<void>;
}

/**
 * Why a backup could not be made or fetched, and what to do about it, in one line without secrets. `damaged` means that
 * what is stored differs from what was written, so retrying will not help.
 */
export class BackupError extends Error {
  override name = "BackupError";
  readonly kind: "damaged" | "missing" | "refused" | "failed";

  constructor(kind: BackupError["kind"], message: string) {
    super(message);
    this.kind = kind;
  }
}

const forms: Readonly<Record<Shelf, RegExp>> = {
  backups: /^\d{8}T\d{6}Z-[0-9a-f]{8}-[\w.-]{1,63}$/,
  packs: /^\d{8}T\d{6}Z-[0-9a-f]{8}-\d{4,6}$/,
};

export function isNameOf(shelf: Shelf, name: string): boolean {
  return forms[shelf].test(name) && !Number.isNaN(timeOf(name));
}

/** The common prefix of the names of a backup and its packs. @param run 8 random hex digits. */
export function nameStem(madeMs: number, run: string): string {
  const time = new Date(madeMs).toISOString().replace(/[-:]|\.\d+/g, "");
  return `${time}-${run}`;
}

export const stemLength = "20261224T140311Z-3f9c2a1b".length;

/** When the named backup or pack was made, in milliseconds since 1970. */
export function timeOf(name: string): number {
  const [, year, month, day, hour, minute, second] =
    /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z/.exec(name) ?? [];
  return Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}Z`);
}

/** A comparator that sorts the newest entry first. */
export function byTime(a: Pick<Stored, "name">, b: Pick<Stored, "name">): number {
  return a.name < b.name ? 1 : -1;
}
