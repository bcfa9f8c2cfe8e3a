/** The reasons for which the writer refuses a valid schema or an undo. Nothing has been changed. */
import { nodePrefixOf } from "../../../../core/node/region.ts";
import type { NotUndoable } from "../../store/migration/undo-choice.ts";
import type { OtherNode } from "../../store/migration/undo-sources.ts";
import { stateDigits } from "./schema-plan.ts";
import type { Mention } from "../messages.ts";

export class CommandRefusedError extends Error {
  override name = "CommandRefusedError";
  readonly code: "cluster_decides" | "destructive" | "nothing_to_undo" | "stale_plan";
  /** Another node that the message names, and the words that name it. The writer knows only its id. */
  readonly mentions: Mention | null;

  constructor(code: CommandRefusedError["code"], message: string, mentions: Mention | null = null) {
    super(message);
    this.code = code;
    this.mentions = mentions;
  }
}

/** The node's schema files ask for something that the cluster's schema does not have. */
export function clusterDecides(asked: readonly string[]): CommandRefusedError {
  const message = `the cluster's schema was set by patina schema apply, and these files differ from it: ${asked.join("; ")}; to change it on all nodes, run patina schema apply FILE…`;
  return new CommandRefusedError("cluster_decides", message);
}

/** A change would drop data without permission. The operator may have left something out by mistake. */
export function destructiveChange(
  loses: readonly string[],
  by: "drop" | "fill" | "change",
  hints: readonly string[] = [],
): CommandRefusedError {
  const list = loses.join("; ");
  const messages = {
    drop: `the new schema omits objects that the cluster has, which would be dropped: ${list}; put them back, or drop them with --allow-destructive`,
    fill: `this would fill in existing rows: ${list}; give a constant DEFAULT, allow NULL and give none, or go ahead with --allow-destructive`,
    change: `this would drop or change data: ${list}; correct the rows or the schema, or go ahead with --allow-destructive`,
  };
  return new CommandRefusedError("destructive", [messages[by], ...hints].join("; "));
}

/** @param change the change's name. By passing it, the operator is sure to undo the change that was described. */
export function destructiveUndo(loses: readonly string[], change: string): CommandRefusedError {
  const message = `undoing the change would drop or change data: ${loses.join("; ")}; other nodes may have more that has not arrived here; to go ahead, add --allow-destructive --change ${change}`;
  return new CommandRefusedError("destructive", message);
}

/** The change cannot be undone here. Dropped data is kept for a week, and only by nodes that were up at the time. */
export function nothingToUndo(found: NotUndoable): CommandRefusedError {
  const node = "ask" in found && found.ask !== null ? mentionOf(found.ask) : null;
  const toAsk = node?.text ?? "another node that was up when the change was made";
  return new CommandRefusedError("nothing_to_undo", notUndoableMessage(found, toAsk), node);
}

const afterReseed =
  " (a reseed restores undo data only for the region of its first node: a backup of this region from before the change has the values)";

function notUndoableMessage(found: NotUndoable, toAsk: string): string {
  switch (found.why) {
    case "none":
      return "no schema change to undo: patina schema apply has made none in the last seven days, or all have been undone";
    case "elsewhere":
      return `this node has no undo data for the last schema change (it was down, received several changes at once, or lacked disk space): ask ${toAsk}`;
    case "incomplete":
      return `this node may lack rows of table ${found.table} that the change dropped: run patina schema undo on ${toAsk}; if no node has them all, --allow-incomplete restores what this node has`;
    case "another": {
      const { next, undone } = found;
      const time = new Date(next.atMs).toISOString().slice(0, 16).replace("T", " ");
      const way = `the latest change still in effect was made at ${time} UTC: patina schema undo --change ${next.name}`;
      if (undone === null) return `that change is not the next one to undo; ${way}`;
      const where = {
        everywhere: "",
        here: ", also in this region",
        elsewhere: `, and this node has no saved rows for it: if rows are missing, ask another node of this region${afterReseed}`,
      };
      return `the last change is already undone${where[undone]}; ${way}`;
    }
  }
}

function mentionOf({ actor, name }: OtherNode): Mention {
  const id = nodePrefixOf(actor);
  return { id, text: `the node with id ${id}${name === "" ? "" : ` (${name})`}` };
}

/** The schema or the files have changed since the plan was made. */
export function stalePlan(planned: string, now: string): CommandRefusedError {
  const [was, is] = [planned, now].map((id) => id.slice(0, stateDigits));
  return new CommandRefusedError(
    "stale_plan",
    was === is
      ? `the files are not those that plan ${planned} was made for: make a new plan, and check it`
      : `the plan was made for schema ${was}, but the schema is ${is} now: make a new plan, and check it`,
  );
}
