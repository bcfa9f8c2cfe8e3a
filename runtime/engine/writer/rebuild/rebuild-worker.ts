/** Runs one step of a rebuild on its own thread, because the time it takes grows with the size of the databases. */
import { parentPort, workerData } from "node:worker_threads";
import { StoreOpenError } from "../../store/database/open-database.ts";
import { InconsistencyError, storeError } from "../../../base/sqlite/store-error.ts";
import { digestOf } from "../../store/file/digest.ts";
import type { SchemaSource } from "../../../../core/schema/schema-source.ts";
import type { SigningKey } from "../signing-key.ts";
import { readDownloadNote, writeDownloadNote } from "./download-note.ts";
import { installSnapshot, fitSnapshot, schemaForSnapshot } from "./install-snapshot.ts";
import type { ReceivedSnapshot } from "./peer-file.ts";
import { isOfOwnDisk, type Trust, type Verdict, verifySnapshot } from "./verify-snapshot.ts";
import { installMergeModules } from "../../config/merge-modules.ts";
import { requireRoomToOverwrite } from "../../store/copies/overwrite.ts";

export type RebuildStep = {
  readonly path: string;
  readonly snapshot: string;
  readonly mergeModules: readonly string[] | undefined;
} & (
  | {
      /** Verify the snapshot and apply this schema to it. */
      readonly type: "fit";
      readonly schema: readonly SchemaSource[];
      readonly received: ReceivedSnapshot;
      /** The unconfirmed snapshots of other members. */
      readonly earlier: readonly ReceivedSnapshot[];
      /** What signatures are checked against; null to trust the peer without checking. */
      readonly trust: Trust | null;
      /** The snapshot's SHA-256 according to its sender; null if it was already checked. */
      readonly digest: string | null;
    }
  /** Replace the database with the snapshot. `signing` is null if versions are not signed. */
  | { readonly type: "install"; readonly signing: SigningKey | null; readonly region: string }
);

const step = workerData as RebuildStep;
const { path, snapshot } = step;
installMergeModules(step.mergeModules);
const answer =
  step.type === "install"
    ? await installSnapshot(path, snapshot, step.signing, step.region)
    : await fit(step);
parentPort?.postMessage(answer);

async function fit({
  schema: files,
  trust,
  digest,
  received,
  earlier,
}: Extract<RebuildStep, { type: "fit" }>): Promise<Verdict> {
  try {
    const note = readDownloadNote(path);
    if (digest !== null && note?.isChecked !== true) {
      if ((await digestOf(snapshot)) !== digest)
        return { type: "refused", why: "the snapshot's checksum differs from the sender's" };
      // If this fails, a restart only fetches another snapshot.
      if (note !== null)
        await writeDownloadNote(path, { ...note, isChecked: true }).catch(() => {});
    }
    // Checked while the node still answers reads.
    requireRoomToOverwrite(path, snapshot);
    const schema = schemaForSnapshot(path, files);
    return trust === null
      ? fitSnapshot(snapshot, schema)
      : await verifySnapshot(path, received, schema, trust, earlier);
  } catch (error) {
    const storeFailure = storeError(snapshot, error);
    const isOfFile =
      storeFailure !== null ||
      error instanceof StoreOpenError ||
      error instanceof InconsistencyError;
    // Like any other message, a snapshot from a malicious peer must not be able to crash this node.
    if (!isOfFile && trust === null) throw error;
    // A disk error such as a full disk is retried, not refused: another snapshot would need as much space.
    const why = (error as Error).message;
    return { type: isOfOwnDisk(snapshot, error) ? "unfit" : "refused", why };
  }
}
