/**
 * The bodies of `POST /v1/services/…`. These descriptions validate them, and give their part of the OpenAPI document.
 * A message follows the name of its field.
 */
import * as v from "valibot";
import {
  type CatalogAction,
  maxMaintenanceWaitSeconds,
  maxNotesLength,
} from "../service/catalog-service.ts";

const about = <Schema extends v.GenericSchema>(description: string, schema: Schema) =>
  v.pipe(schema, v.description(description));
const body = <Entries extends v.ObjectEntries>(entries: Entries, missing = "is required") =>
  v.object(entries, missing);

const text = v.pipe(
  v.string("must be a string"),
  v.check((one) => one.isWellFormed() && !one.includes("\0"), "must be valid Unicode without NUL"),
);
const filled = v.pipe(text, v.nonEmpty("is required"));
const optionalText = v.optional(text, "");
const flag = v.boolean("must be true or false");
const atMost = (length: number, schema: v.GenericSchema<string>) =>
  v.pipe(schema, v.maxLength(length, `may have at most ${length} characters`));
const waitSeconds = v.message(
  v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(maxMaintenanceWaitSeconds)),
  `must be an integer from 0 to ${maxMaintenanceWaitSeconds}`,
);
const file = v.object({ name: optionalText, text: optionalText }, "must be an object");
const statuses = ["passing", "warning", "critical"] as const;

export const catalogBodies = {
  register: body({
    service: v.optional(
      v.pipe(
        // `parseService` reads it, as it does for Consul's API and files.
        v.unknown(),
        v.metadata({ type: "object", description: "Consul's definition of a service" }),
      ),
    ),
    files: v.optional(
      about("Consul's definition files, JSON or HCL", v.array(file, "must be a list")),
      [],
    ),
  }),
  deregister: body({
    id: filled,
    node: about("Another node, whose instance is removed for good", optionalText),
    check: about("The id names a check of this node", v.optional(flag, false)),
  }),
  maintenance: body(
    {
      enable: flag,
      id: about("An instance; by default the whole node", optionalText),
      node: about("Another node, which may be down", optionalText),
      reason: v.optional(atMost(maxNotesLength, text), ""),
      wait: about(
        "Seconds to wait until all running members show the change",
        v.optional(waitSeconds, 0),
      ),
    },
    "is required: true or false",
  ),
  heartbeat: body({
    id: about("A check, or an instance that has one check", filled),
    status: v.optional(
      v.picklist(statuses, 'must be "passing", "warning" or "critical"'),
      "passing",
    ),
    output: optionalText,
  }),
  confirm: body({
    id: about("Random, and the same in each request of the program", atMost(512, filled)),
    name: about("Shown to an operator who waits for the program", atMost(512, filled)),
    changes: about(
      "From an earlier response",
      v.optional(v.array(text, "must be a list of strings"), []),
    ),
  }),
} satisfies Record<CatalogAction, v.GenericSchema>;

export type CatalogBody<Action extends CatalogAction> = v.InferOutput<
  (typeof catalogBodies)[Action]
>;
