/** JSON bodies. As in Consul, keys match in any letter case and `null` means that a field is absent. */
import * as v from "valibot";
import { Refusal } from "./reply.ts";

/** An object with these fields and no others. */
export function fields<Entries extends v.ObjectEntries>(entries: Entries) {
  const names = new Map(Object.keys(entries).map((name) => [name.toLowerCase(), name]));
  const spelled = (given: unknown): unknown => {
    if (typeof given !== "object" || given === null || Array.isArray(given)) return String(given);
    const present = Object.entries(given).filter(([, value]) => value !== null);
    return Object.fromEntries(
      present.map(([name, value]) => [names.get(name.toLowerCase()) ?? name, value]),
    );
  };
  return v.pipe(v.unknown(), v.transform(spelled), v.strictObject(entries));
}

export const text = v.optional(v.string(), "");
export const ignored = v.optional(v.unknown());

/** @throws Refusal */
export function parseJson(body: Buffer): unknown {
  try {
    return JSON.parse(body.toString());
  } catch (error) {
    throw new Refusal(400, `the body is not JSON: ${(error as Error).message}`);
  }
}

/** @throws Refusal */
export function parseBody<Schema extends v.GenericSchema>(
  schema: Schema,
  body: Buffer,
): v.InferOutput<Schema> {
  const result = v.safeParse(schema, parseJson(body), { abortEarly: true });
  if (result.success) return result.output;
  const [issue] = result.issues;
  const field = v.getDotPath(issue) ?? "the body";
  if (issue.expected === "never") throw new Refusal(400, `unknown field ${field}`);
  throw new Refusal(400, `${field}: ${issue.input === undefined ? "is missing" : issue.message}`);
}
