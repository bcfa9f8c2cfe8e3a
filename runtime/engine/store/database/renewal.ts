/**
 * Decides when a store must write under a new id. Version numbers that peers may have seen must never be reused, so a
 * file that may have lost commits, because it is a copy or the power failed, continues as a fresh actor. Its old
 * versions are treated like any other actor's: missing ones are fetched from peers.
 */
import { readFileSync } from "node:fs";
import type { ActorId, NodeId } from "../../../../core/base/ids.ts";
import { unlessThrown } from "../../../../core/base/unless-thrown.ts";
import type { Engine } from "./engine.ts";
import { isCopy, isSameDevice } from "../file/file-identity.ts";
import { StoreOpenError } from "./open-database.ts";
import type { StoredOpening, StoredState } from "./stored-state.ts";

/** The node id of a store that belongs to no node. */
export const noNode = "0".repeat(32) as NodeId;

export interface Renewal {
  /** `asked` by the options, a `backup` opened for the first time, a `copy` of the file, or `lost commits`. */
  readonly why: "asked" | "backup" | "copy" | "lost commits";
  /** `actor`: only the actor id is replaced. `node`: the node id too. */
  readonly what: "actor" | "node";
  readonly before: { readonly actor: ActorId; readonly node: NodeId };
}

export interface RenewalOptions {
  /** The database's path, for error messages. */
  readonly path: string;
  /** The ids to use if renewal is needed. */
  readonly actor: ActorId;
  readonly node: NodeId;
  readonly renew: Renewal["what"] | null;
  readonly bootId: string;
  /** The file's identity, from `file-identity.ts`. */
  readonly place: string;
}

export function renewalOf(state: StoredState, options: RenewalOptions): Renewal | null {
  const { actor, node, opened, clean } = state;
  const before = { actor, node };
  if (opened.backup) return { why: "backup", what: options.renew ?? "node", before };
  if (options.renew !== null) return { why: "asked", what: options.renew, before };
  if (isCopy(opened.place, options.place)) return { why: "copy", what: "actor", before };
  // Commits can only be lost across a reboot: a killed process loses nothing, but a stopped machine loses unsynced
  // writes.
  const sameBoot = opened.bootId !== "" && opened.bootId === options.bootId;
  if (clean || opened.durable || sameBoot) return null;
  return { why: "lost commits", what: "actor", before };
}

/**
 * Whether the file may be one of several disk images, so that its actor may be writing elsewhere too. True if the
 * operating system has rebooted since, or the file is on another device.
 */
export function mayBeImage(
  before: StoredOpening,
  now: Pick<StoredOpening, "bootId" | "place">,
): boolean {
  if (before.bootId !== "" && now.bootId !== "" && before.bootId !== now.bootId) return true;
  return before.place !== "" && !isSameDevice(before.place, now.place);
}

/** @throws StoreOpenError if the ids in the options are not fresh. */
export function renew(engine: Engine, renewal: Renewal, options: RenewalOptions): void {
  const { path, actor, node } = options;
  const needs = {
    asked: "was asked to continue",
    backup: "is a backup and must continue",
    copy: "is a copy of another file and must continue",
    "lost commits": "may have lost commits in a power failure and must continue",
  };
  const told = `${path} ${needs[renewal.why]} under a new id`;
  if (engine.actors.find(actor) !== undefined) {
    throw new StoreOpenError(
      `${told}; actor ${actor} has already been used, so supply a new random id`,
    );
  }
  if (renewal.what === "node" && node === renewal.before.node && node !== noNode) {
    throw new StoreOpenError(
      `${told}; node ${node} is its previous node id, so supply a new random id`,
    );
  }
  engine.renew(actor, renewal.what === "node" ? node : null);
}

/** An id that changes with each boot of the operating system; "" if unavailable. */
export function readBootId(): string {
  return unlessThrown(() => readFileSync("/proc/sys/kernel/random/boot_id", "latin1").trim(), "");
}
