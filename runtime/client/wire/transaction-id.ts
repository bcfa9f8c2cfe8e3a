/** How the history names a transaction: `NODE:VERSION`, or `NODE:VERSION@MARK` unless the node's present actor wrote it. */

export interface TransactionId {
  readonly node: string;
  readonly version: number;
  /** Identifies the actor (writer id) that wrote it. Null for the node's present actor for tables that are not regional. */
  readonly mark: string | null;
}

/**
 * Returns the mark: eight digits of an actor's id. A node may have had several actors, and each numbers its versions from 1. The
 * digits are taken from near the end, because the ids of a node's actors for regional tables differ only there.
 * @param present the node's present actor
 */
export function markOfActor(actor: string, present: string): string | null {
  return actor === present ? null : actor.slice(-16, -8);
}

export function transactionIdText({ node, version, mark }: TransactionId): string {
  return `${node}:${version}${mark === null ? "" : `@${mark}`}`;
}

/** @returns null if the text is no id */
export function parseTransactionId(text: string): TransactionId | null {
  const [, node, version, mark = null] = /^(.+):(\d{1,15})(?:@([\da-f]{8}))?$/s.exec(text) ?? [];
  return node === undefined ? null : { node, version: Number(version), mark };
}
