/** Does one step of a rebuild on a thread of its own: it takes as long as the databases are large. */
import { parentPort, workerData } from "node:worker_threads";
import { StoreOpenError } from "../../store/engine/open-database.ts";
import { storeError } from "../../store/file/store-error.ts";
import { digestOf } from "../../store/file/digest.ts";
import type { SchemaSource } from "../../store/sql/schema-source.ts";
import type { SigningKey } from "../signing-key.ts";
import { installSnapshot, fitSnapshot } from "./install-snapshot.ts";
import { type Proof, verifySnapshot, type Trust } from "./verify-snapshot.ts";

export type RebuildStep = { readonly path: string; readonly snapshot: string } & (
  | {
      /** The snapshot is made to fit this schema, and proven. */
      readonly type: "fit";
      readonly schema: readonly SchemaSource[];
      /** Null: whatever the peer says is believed. */
      readonly trust: Trust | null;
      /** SHA-256 of the snapshot, as its giver told it; null: it was looked at already. */
      readonly digest: string | null;
    }
  /** It takes the place of the database. `signing`: null where versions are not signed. */
  | { readonly type: "install"; readonly signing: SigningKey | null }
);

const step = workerData as RebuildStep;
const { path, snapshot } = step;
const answer =
  step.type === "install" ? installSnapshot(path, snapshot, step.signing) : await fit(step);
parentPort?.postMessage(answer);

async function fit({
  schema,
  trust,
  digest,
}: Extract<RebuildStep, { type: "fit" }>): Promise<Proof> {
  try {
    if (digest !== null && (await digestOf(snapshot)) !== digest) {
      return { type: "refused", why: "it is not what its giver has sent: its digest differs" };
    }
    return trust === null
      ? fitSnapshot(snapshot, schema)
      : await verifySnapshot(path, snapshot, schema, trust);
  } catch (error) {
    const told = storeError(snapshot, error);
    const isOfFile = told !== null || error instanceof StoreOpenError;
    // Whatever a peer that lies has put into it ends this node no more than any other message.
    if (!isOfFile && trust === null) throw error;
    // The disk may have no room for it now; another snapshot would need as much.
    const why = (error as Error).message;
    return { type: told?.damaged === false ? "unfit" : "refused", why };
  }
}
