/** Shows the plan of a schema change, asks for consent, and applies it to the cluster. */
import type { PatinaClient, SchemaFile, SchemaPlan } from "../../client/client.ts";
import { destroyedBy, planLines } from "../../client/wire/plan-lines.ts";
import { CliError, exitCodes } from "../common/exit-codes.ts";
import type { Terminal } from "../common/terminal.ts";

export interface Consent {
  /** Applies changes that destroy nothing without asking. */
  readonly yes?: boolean;
  /** With `yes`, applies all others too. */
  readonly allowDestructive?: boolean;
  /** Converts or copies rows even if members are absent. */
  readonly allowAbsent?: boolean;
  /** Resolves to null if the question is cancelled. Absent if there is no terminal. */
  readonly ask?: ((question: string) => Promise<string | null>) | undefined;
}

export interface SchemaChange {
  /** The cluster's statements, from which `files` were derived. */
  readonly base: readonly string[];
  readonly files: readonly SchemaFile[];
}

/** Plans a change that was derived from the cluster's schema. Apply it with the plan's id. @throws CliError, PatinaError */
export async function planChange(
  client: PatinaClient,
  { base, files }: SchemaChange,
): Promise<SchemaPlan> {
  const plan = await client.planSchema(files);
  // The files would undo a change made since `base` was read. The plan's id guards against later ones.
  if (JSON.stringify(await client.schema()) !== JSON.stringify(base))
    throw unchanged("the cluster's schema was changed meanwhile; try again");
  return plan;
}

/** @returns whether there was anything to change @throws CliError without consent; PatinaError */
export async function changeSchema(
  client: PatinaClient,
  { base, files }: SchemaChange,
  consent: Consent,
  terminal: Terminal,
): Promise<boolean> {
  const all = files.length > 0 ? files : [{ name: "schema", text: "" }];
  const plan = await planChange(client, { base, files: all });
  if (plan.steps.length === 0) return false;
  await confirm(plan, consent, terminal);
  const { allowAbsent = false } = consent;
  await client.applySchema(all, { plan: plan.plan, allowDestructive: true, allowAbsent });
  return true;
}

async function confirm(plan: SchemaPlan, consent: Consent, terminal: Terminal): Promise<void> {
  const { loses, rewrites } = plan;
  const { yes = false, allowDestructive = false, ask } = consent;
  const destroys = destroyedBy(plan).length > 0;
  const isDestructive = loses.length > 0 || rewrites.length > 0;
  const text = planLines(plan).join("\n");
  if (yes && (allowDestructive || !isDestructive)) return terminal.talk(text);
  // Even with --quiet, nobody should decide without the plan.
  terminal.complain(text);
  if (ask === undefined) {
    const flags = [
      ...(yes ? [] : ["--yes"]),
      ...(isDestructive && !allowDestructive ? ["--allow-destructive"] : []),
    ];
    const effect = isDestructive ? `${worstEffect(plan)} and ` : "";
    const renames = plan.notes.filter((note) => note.includes("patina: was"));
    throw unchanged([`the change ${effect}needs ${flags.join(" ")}`, ...renames].join("; "));
  }
  const answer = await ask(
    destroys
      ? 'This destroys data on every node. Type "destroy" to apply it: '
      : "Apply to the whole cluster? [y/N] ",
  );
  if (!(destroys ? /^destroy$/i : /^y(es)?$/i).test(answer?.trim() ?? ""))
    throw unchanged("not confirmed");
}

function worstEffect(plan: SchemaPlan): string {
  const destroyed = destroyedBy(plan);
  if (destroyed.length > 0) return `destroys data (${destroyed.join("; ")})`;
  return plan.loses.length > 0
    ? `fills in existing rows (${plan.loses.join("; ")})`
    : "rewrites tables";
}

function unchanged(why: string): CliError {
  return new CliError(exitCodes.schemaRefused, `the schema was not changed: ${why}`);
}
