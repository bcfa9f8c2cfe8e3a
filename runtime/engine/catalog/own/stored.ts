/**
 * Reads and writes `catalog_registrations`, the local table in which a node keeps its registrations across restarts. Earlier
 * releases let SQL write that table, so what is read from it is validated like a request.
 */
import * as v from "valibot";
import { isObject } from "../../../../core/base/is-object.ts";
import type { Statement } from "../../service/node-service.ts";
import { maxInstanceBytes, minIntervalMs, splitTarget } from "../definitions/parse.ts";
import type { InstanceDefinition } from "../records.ts";
import type { CheckDefinition, Kind, Own, OwnCheck, Source } from "./definitions.ts";

export interface StoredRow {
  readonly kind: string;
  readonly id: string;
  readonly node: string;
  readonly registration: string;
  readonly source: Source;
  /** JSON. A check's also has `last`: a new column would need a change of every cluster's schema. */
  readonly definition: string;
}

type Last = Pick<OwnCheck, "status" | "output" | "renewedAtMs">;

export type Stored =
  | { readonly kind: "instance"; readonly definition: InstanceDefinition }
  /** Release 0.3.0 stored no `last`. */
  | {
      readonly kind: "check";
      readonly definition: CheckDefinition;
      readonly last: Last | undefined;
    }
  | { readonly kind: "invalid"; readonly why: string };

const textWhere = (test: (text: string) => boolean) => v.pipe(v.string(), v.check(test));
export const text = textWhere((one) => one.isWellFormed());
const name = v.pipe(text, v.nonEmpty());
const texts = v.array(v.string());
const atLeast = (min: number) => v.pipe(v.number(), v.finite(), v.minValue(min));
const uint16 = v.pipe(atLeast(0), v.integer(), v.maxValue(65_535));
export const status = v.picklist(["passing", "warning", "critical"]);
// `v.record` takes arrays, and skips keys such as "constructor".
export const tableOf = <T>(form: v.GenericSchema<T>) =>
  v.custom<Record<string, T>>(
    (table) => isObject(table) && Object.values(table).every((one) => v.is(form, one)),
  );

export const instanceForm = v.object({
  id: name,
  service: name,
  tags: texts,
  address: text,
  port: uint16,
  meta: tableOf(v.string()),
  taggedAddresses: tableOf(v.strictObject({ Address: text, Port: uint16 })),
  weights: v.object({ passing: uint16, warning: uint16 }),
  tagOverride: v.boolean(),
});

const repeated = { intervalMs: atLeast(minIntervalMs), timeoutMs: atLeast(0) };
const tls = v.object({ skipVerify: v.boolean(), serverName: text });
const dialled = {
  ...repeated,
  target: textWhere((target) => splitTarget(target) !== null),
  tls: v.nullable(tls),
};

const checkForm = v.object({
  id: name,
  instance: text,
  name: text,
  notes: text,
  status,
  probe: v.variant("type", [
    v.object({ type: v.literal("ttl"), ttlMs: atLeast(0) }),
    v.object({ type: v.literal("maintenance") }),
    v.object({
      type: v.literal("http"),
      ...repeated,
      url: textWhere((url) => /^https?:$/.test(URL.parse(url)?.protocol ?? "")),
      method: textWhere((method) => /^[A-Z]+$/.test(method) && method !== "CONNECT"),
      headers: tableOf(texts),
      body: text,
      followsRedirects: v.boolean(),
      tls,
    }),
    v.object({ type: v.literal("tcp"), ...dialled }),
    v.object({ type: v.literal("grpc"), ...dialled }),
    v.object({ type: v.literal("script"), ...repeated, args: texts }),
  ]),
  successBeforePassing: atLeast(0),
  failuresBeforeWarning: atLeast(0),
  failuresBeforeCritical: atLeast(0),
  removeAfterMs: v.nullable(atLeast(0)),
  last: v.optional(v.object({ status, output: text, renewedAtMs: atLeast(0) })),
});

export function parseRow(row: StoredRow): Stored {
  const invalid = (why: string): Stored => ({ kind: "invalid", why });
  const { kind } = row;
  if (kind !== "instance" && kind !== "check") return invalid("kind must be instance or check");
  if (!/^[\w-]{1,64}$/.test(row.registration)) return invalid("invalid registration");
  if (kind === "instance" && row.definition.length > maxInstanceBytes)
    return invalid(`the definition is larger than ${maxInstanceBytes} bytes`);
  try {
    const json: unknown = JSON.parse(row.definition);
    if (!isObject(json) || json["id"] !== row.id) return invalid("the definition has another id");
    const options = { abortEarly: true };
    if (kind === "instance") return { kind, definition: v.parse(instanceForm, json, options) };
    const { last, ...definition } = v.parse(checkForm, json, options);
    if (definition.probe.type === "script" && row.source === "api")
      return invalid("only a file can define a script check");
    return { kind, definition, last };
  } catch (error) {
    // The value is left out, since it may be a secret header.
    return invalid(
      v.isValiError(error)
        ? `${v.getDotPath(error.issues[0])} is missing or invalid`
        : "the definition is not JSON",
    );
  }
}

/** @param own undefined deletes the row */
export function storeRow(node: string, kind: Kind, id: string, own: Own | undefined): Statement {
  if (own === undefined) {
    const sql = "DELETE FROM catalog_registrations WHERE kind = ? AND id = ?";
    return { sql, parameters: [kind, id] };
  }
  return {
    sql: "REPLACE INTO catalog_registrations (kind, id, node, registration, source, definition) VALUES (?, ?, ?, ?, ?, ?)",
    parameters: [kind, id, node, own.registration, own.source, jsonOf(own)],
  };
}

export function storedRowOf(node: string, kind: Kind, own: Own): StoredRow {
  const { registration, source } = own;
  return { kind, id: own.definition.id, node, registration, source, definition: jsonOf(own) };
}

/** Changes nothing if the check's registration is not the stored one. */
export function storeHeartbeat(own: OwnCheck): Statement {
  return {
    sql: "UPDATE catalog_registrations SET definition = ? WHERE kind = 'check' AND id = ? AND registration = ?",
    parameters: [jsonOf(own), own.definition.id, own.registration],
  };
}

function jsonOf(own: Own): string {
  if (!("status" in own)) return JSON.stringify(own.definition);
  const last: Last = { status: own.status, output: own.output, renewedAtMs: own.renewedAtMs };
  return JSON.stringify({ ...own.definition, last });
}
