/** Runs CREATE, ALTER and DROP from the console: shows the node's plan, asks for confirmation, and applies it to the cluster. */
import type { PatinaClient } from "../../../runtime/client/client.ts";
import {
  destroyedBy,
  lossLines,
  noteLines,
  subscriptionLines,
} from "../../../runtime/client/wire/plan-lines.ts";
import { h } from "../../ui/dom.ts";
import { count } from "../format.ts";
import { bullets, confirmed, notice } from "../widgets.ts";
import type { ScriptStatement } from "./script.ts";

/** @returns what happened, to be shown @throws PatinaError */
export async function changeSchema(
  client: PatinaClient,
  statements: readonly ScriptStatement[],
): Promise<HTMLElement> {
  const plan = await client.draftSchema(statements.map(({ lead, sql }) => lead + sql).join(";"));
  if (plan.steps.length === 0) return notice("good", "The cluster already has this schema.");
  const destroys = destroyedBy(plan).length > 0;
  const [losses, subscriptions] = [lossLines(plan), subscriptionLines(plan)];
  const warning = `This ${destroys ? "destroys data" : "changes rows"} on every node.`;
  // The loss comes first, so that no list can push it out of sight.
  const detail = [
    losses.length > 0 &&
      notice(destroys ? "bad" : "warn", h("strong", {}, warning), bullets(losses)),
    bullets([...plan.steps, ...noteLines(plan)]),
    subscriptions.length > 0 &&
      h(
        "details",
        {},
        h(
          "summary",
          {},
          `${count(subscriptions.length, "live query is", "live queries are")} affected`,
        ),
        bullets(subscriptions),
      ),
  ];
  const options = destroys ? { word: "destroy" } : { look: "primary" };
  if (!(await confirmed("Change the schema of the whole cluster?", detail, "Apply", options)))
    return notice("warn", "The schema was not changed.");
  const changes = await client.applySchema(plan.files, { plan: plan.plan, allowDestructive: true });
  return notice("good", "The schema was changed.", bullets(changes));
}
