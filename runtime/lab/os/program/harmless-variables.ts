/**
 * Variables of the node's program that all simulated threads may share, although their syntax does not prove it: constants
 * that a call builds, buffers that are used within one call, and caches of pure functions. A cache must not save a call of
 * the system or of SQLite, since that takes virtual time. Only files that are hot or widely imported are worth listing.
 */
export const harmlessVariables: Readonly<Record<string, readonly string[]>> = {
  "runtime/base/sqlite/pg-values/functions.ts": ["strict", "pgFunctions"],
  "runtime/base/sqlite/pg-values/text-forms.ts": ["plainText", "textForms"],
  "runtime/base/sqlite/pg-values/time-zones.ts": ["abbreviations", "formats"],
  "runtime/base/sqlite/sql-value.ts": ["halves", "whole", "lowHalf"],
  "runtime/client/wire/json-text.ts": ["numberForm"],
  "runtime/engine/catalog/statements.ts": ["isMirrored"],
  "runtime/engine/joining/messages.ts": [
    "requestSchema",
    "directionsSchema",
    "renewedSchema",
    "welcomeSchema",
    "refusalSchema",
  ],
  "runtime/engine/rights/token.ts": ["scramSalt"],
  "runtime/engine/security/credential-owner.ts": ["commonName"],
  "runtime/engine/security/credentials.ts": ["actorPrefix"],
  "runtime/engine/service/query-rules.ts": ["notReadonly"],
  "runtime/engine/store/clocks/clock-blob.ts": ["writer"],
  "runtime/engine/store/clocks/clock-text.ts": ["codes", "text", "at", "read"],
  "runtime/engine/store/database/summary.ts": ["summed"],
  "runtime/engine/store/log/payload.ts": ["copied", "copiedView", "beginnings"],
  "runtime/engine/store/schema/stored-objects.ts": ["traitsOf"],
  "runtime/engine/store/schema/table-shapes.ts": ["parentsIn"],
  "runtime/engine/transport/session.ts": ["scratch"],
  "runtime/engine/writer/process/node-store.ts": ["jsonOf"],
  "runtime/front/consul/reply.ts": ["done", "succeeded"],
  "runtime/front/http/api-error.ts": ["hintFor"],
  "runtime/front/postgres/constraints.ts": ["objectsIn", "parsed", "ofIndex", "ofTable"],
  "runtime/front/postgres/types/types.ts": ["all", "byName", "byOid"],
};

/** All variables in the other files of `core/` are harmless. */
export const statefulInCore: readonly string[] = ["core/crdt/custom-policy.ts"];
