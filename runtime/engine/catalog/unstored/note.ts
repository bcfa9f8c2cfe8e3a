/**
 * Encodes a node's catalog rows as notes, and decodes them. A note announces a row that members may not have stored yet; it
 * travels in the node's bulletin (its status message, see `core/stall`). The key is "node", "instance:ID" or "check:ID".
 */
import * as v from "valibot";
import type { OwnNote } from "../../../../core/stall/own-notes.ts";
import { nodeKey, splitKey } from "../own/definitions.ts";
import { instanceForm, status, tableOf, text } from "../own/stored.ts";
import type { AnyRecord } from "../records.ts";

/** A note shortens a check's output to this length. The stored row has all of it. */
const maxOutputLength = 256;

const ofNode = { node: text, registration: text };
const forms = {
  node: v.object({
    ...v.entriesFromList(["name", "id", "address", "region", "member"], text),
    ...v.entriesFromList(["meta", "taggedAddresses"], tableOf(v.string())),
  }),
  instance: v.object({ ...instanceForm.entries, ...ofNode }),
  check: v.object({
    ...v.entriesFromList(["id", "instance", "name", "type", "output", "notes"], text),
    ...ofNode,
    status,
  }),
};

/** @param record null if the row is deleted */
export function noteOf(key: string, record: AnyRecord | null, version: number | null): OwnNote {
  const isCheck = record !== null && "status" in record;
  const shortened = isCheck && { output: record.output.slice(0, maxOutputLength).toWellFormed() };
  const value = JSON.stringify(record && { ...record, ...shortened });
  return { key, value, version, rank: rankOf(key, record) };
}

/**
 * A note's priority, 0 first. Changes that take an instance out of service come first. A new instance comes after its checks,
 * since without them it would count as healthy.
 */
function rankOf(key: string, record: AnyRecord | null): number {
  if (record === null) return splitKey(key)[0] === "instance" ? 0 : 1;
  if ("status" in record) return record.status === "critical" ? 0 : 1;
  return "service" in record ? 2 : 0;
}

/** @returns null for a deleted row; undefined if the note is not one of this node's rows, or of a later release */
export function recordIn(node: string, key: string, value: string): AnyRecord | null | undefined {
  const [kind, id] = key === nodeKey ? [nodeKey, node] : splitKey(key);
  if (!Object.hasOwn(forms, kind) || id === "") return undefined;
  if (value === "null") return key === nodeKey ? undefined : null;
  const form = v.pipe(v.string(), v.parseJson(), forms[kind as keyof typeof forms]);
  const { success, output } = v.safeParse(form, value);
  if (!success) return undefined;
  const isOwn = "node" in output ? output.node === node && output.id === id : output.name === node;
  return isOwn ? output : undefined;
}
