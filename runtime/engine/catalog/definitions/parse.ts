/** Parses and validates Consul's definitions of services and health checks, from a request's body or from a file. */
import { validateHeaderName, validateHeaderValue } from "../../../base/process/node-http.ts";
import { maxNotesLength } from "../../service/catalog-service.ts";
import { isUnspecified } from "../../transport/address.ts";
import type { CheckDefinition, Definitions, Probe } from "../own/definitions.ts";
import { type InstanceDefinition, isStatus } from "../records.ts";
import { Fields } from "./fields.ts";

/** Why a script check is refused; null if it is allowed. */
export type ScriptRule = string | null;

export const notFromRequests =
  "script checks can be defined only in the files of catalog.definition_paths";
const noMesh = "Patina has no service mesh";
const maxNameBytes = 512;
const maxMetaPairs = 64;
const maxChecks = 256;
/** Every node stores an instance, and sends it in every answer about its service. */
export const maxInstanceBytes = 128 * 1024;
export const minIntervalMs = 1000;
const minRemoveAfterMs = 60_000;

/** The body of `agent/service/register`. @throws DefinitionError */
export function parseService(body: unknown): Definitions {
  return serviceOf(new Fields(body, "service"), notFromRequests);
}

/** The body of `agent/check/register`. @throws DefinitionError */
export function parseCheck(body: unknown): Definitions {
  return { instances: [], checks: [loneCheckOf(new Fields(body, "check"), notFromRequests)] };
}

export function serviceOf(fields: Fields, scripts: ScriptRule): Definitions {
  const instance = instanceOf(fields, "name");
  const given = [...fields.objects("check"), ...fields.objects("checks", "check")];
  if (given.length > maxChecks) fields.fail(`an instance may have at most ${maxChecks} checks`);
  fields.finish();
  const checks = given.map((check, i) => {
    // As in Consul, the check belongs to this service, whichever it names.
    check.text("service_id");
    // Clients that send heartbeats compute these ids themselves, so the form must be Consul's.
    const id = `service:${instance.id}${given.length > 1 ? `:${i + 1}` : ""}`;
    return checkOf(
      check,
      { id, instance: instance.id, name: `Service '${instance.service}' check` },
      scripts,
    );
  });
  if (new Set(checks.map(({ id }) => id)).size < checks.length)
    fields.fail("two checks have the same id", "checks");
  return { instances: [instance], checks };
}

/** @param nameField the field that has the service's name */
export function instanceOf(fields: Fields, nameField = "service"): InstanceDefinition {
  const service = nameOf(fields, nameField) || fields.fail(`${nameField} is required`);
  const address = fields.text("address");
  if (isUnspecified(address.replace(/^\[|\]$/g, ""))) {
    fields.fail(
      `clients cannot reach the address ${address}; leave it out to use the node's`,
      "address",
    );
  }
  const [weights] = fields.objects("weights");
  // Go's clients send zeros for "none" to `catalog/register`, but an agent refuses them.
  if (
    weights === undefined &&
    nameField === "name" &&
    Object.keys(fields.value("weights") ?? {}).length > 0
  ) {
    fields.fail("weights: Passing must be an integer from 1 to 65535", "weights");
  }
  const instance = {
    id: nameOf(fields, "id") || service,
    service,
    tags: fields.texts("tags"),
    address,
    port: fields.integer("port", 0, 65_535),
    meta: metaOf(fields),
    taggedAddresses: fields.table(
      "tagged_addresses",
      "a table of addresses with ports",
      (value, key) => {
        const tagged = new Fields([value].flat().at(-1), `tagged address ${key}`);
        return { Address: tagged.text("address"), Port: tagged.integer("port", 0, 65_535) };
      },
    ),
    weights: {
      passing: weights?.integer("passing", 1, 65_535, 1) ?? 1,
      // Consul has one default for files and another for requests.
      warning: weights?.integer("warning", 0, 65_535, fields.isFromFile ? 1 : 0) ?? 1,
    },
    tagOverride: fields.flag("enable_tag_override"),
  };
  weights?.finish();
  if (fields.value("kind") !== "typical") fields.unsupported(["kind"], noMesh);
  // An empty `sidecar_service` in `connect` asks for a proxy; empty objects in `proxy` ask for nothing.
  fields.unsupportedStruct("connect", noMesh, (value) => !value);
  fields.unsupportedStruct("proxy", noMesh);
  fields.unsupported(["socket_path", "ports"], "give an address and a port");
  ignoreScope(fields);
  if (JSON.stringify(instance).length > maxInstanceBytes)
    fields.fail(`the definition is larger than ${maxInstanceBytes} bytes`);
  return instance;
}

/** A check that is defined apart from its service, or for the node. */
export function loneCheckOf(fields: Fields, scripts: ScriptRule): CheckDefinition {
  const name = fields.text("name") || fields.text("id") || fields.fail("name is required");
  return checkOf(fields, { id: name, name, instance: fields.text("service_id") }, scripts);
}

function checkOf(
  fields: Fields,
  initial: Pick<CheckDefinition, "id" | "instance" | "name">,
  scripts: ScriptRule,
): CheckDefinition {
  const status = fields.text("status") || "critical";
  if (!isStatus(status)) fields.fail('status must be "passing", "warning" or "critical"', "status");
  const ids = [nameOf(fields, "check_id"), nameOf(fields, "id")];
  const id = ids.find((one) => one !== "") ?? initial.id;
  if (id === "serfHealth") fields.fail("the id serfHealth is reserved for the node's membership");
  const notes = fields.text("notes");
  if (notes.length > maxNotesLength)
    fields.fail(`notes may have at most ${maxNotesLength} characters`, "notes");
  const failuresBeforeCritical = fields.integer("failures_before_critical", 0, 1e6);
  const failuresBeforeWarning =
    fields.integer("failures_before_warning", 0, 1e6) || failuresBeforeCritical;
  const removeAfterMs = fields.duration("deregister_critical_service_after");
  const check = {
    id,
    instance: initial.instance,
    name: nameOf(fields, "name") || initial.name,
    notes,
    status,
    probe: probeOf(fields, scripts),
    successBeforePassing: fields.integer("success_before_passing", 0, 1e6),
    failuresBeforeWarning: Math.min(failuresBeforeWarning, failuresBeforeCritical),
    failuresBeforeCritical,
    removeAfterMs: removeAfterMs === 0 ? null : Math.max(minRemoveAfterMs, removeAfterMs),
  };
  fields.value("output_max_size");
  ignoreScope(fields);
  fields.finish();
  return check;
}

function probeOf(fields: Fields, scripts: ScriptRule): Probe {
  const kinds = "use http, tcp, grpc, ttl or args";
  fields.unsupported(
    ["udp", "h2ping", "alias_service", "alias_node", "docker_container_id", "os_service", "script"],
    kinds,
  );
  for (const ignored of ["shell", "h2ping_use_tls"]) fields.value(ignored);
  const [ttlMs, intervalMs, timeoutMs] = [
    fields.duration("ttl"),
    fields.duration("interval"),
    fields.duration("timeout"),
  ];
  const [url, tcp, grpc] = [fields.text("http"), fields.text("tcp"), fields.text("grpc")];
  const args = [...fields.texts("args"), ...fields.texts("script_args")];
  const tls = {
    skipVerify: fields.flag("tls_skip_verify"),
    serverName: fields.text("tls_server_name"),
  };
  const [tcpTls, grpcTls] = [fields.flag("tcp_use_tls"), fields.flag("grpc_use_tls")];
  const request = requestOf(fields);
  const given = [ttlMs > 0, url !== "", tcp !== "", grpc !== "", args.length > 0].filter(
    Boolean,
  ).length;
  // A misspelt kind is best explained as an unknown field.
  if (given === 0) fields.finish();
  if (given !== 1) fields.fail(`a check needs exactly one kind: ${kinds}`);
  if (ttlMs > 0)
    return intervalMs === 0
      ? { type: "ttl", ttlMs }
      : fields.fail("a ttl check has no interval", "interval");
  if (intervalMs === 0) fields.fail('interval is required, such as "10s"');
  const repeated = {
    intervalMs: Math.max(minIntervalMs, intervalMs),
    timeoutMs: timeoutMs || (args.length > 0 ? 30_000 : 10_000),
  };
  if (args.length > 0)
    return scripts === null ? { type: "script", ...repeated, args } : fields.fail(scripts, "args");
  if (url !== "") {
    if (!/^https?:$/.test(URL.parse(url)?.protocol ?? ""))
      fields.fail("http must be a URL that begins with http:// or https://", "http");
    return { type: "http", ...repeated, url, ...request, tls };
  }
  const [type, target, hasTls] =
    tcp === "" ? (["grpc", grpc, grpcTls] as const) : (["tcp", tcp, tcpTls] as const);
  if (splitTarget(target) === null || (type === "tcp" && target.includes("/")))
    fields.fail(`${type} must be "host:port"`, type);
  return { type, ...repeated, target, tls: hasTls ? tls : null };
}

/** "host:port", or "host:port/service" for gRPC. */
export function splitTarget(
  target: string,
): { host: string; port: number; service: string } | null {
  const [, ipv6, name, port, service = ""] =
    /^(?:\[([\da-f:.]+)\]|([\w.-]*)):(\d{1,5})(?:\/(.*))?$/i.exec(target) ?? [];
  return Number(port) <= 65_535
    ? { host: ipv6 ?? (name || "localhost"), port: Number(port), service }
    : null;
}

function requestOf(
  fields: Fields,
): Pick<Extract<Probe, { type: "http" }>, "method" | "headers" | "body" | "followsRedirects"> {
  const method = fields.text("method").toUpperCase() || "GET";
  if (!/^[A-Z]+$/.test(method) || method === "CONNECT")
    fields.fail("method must be an HTTP method, such as GET", "method");
  const headers = fields.table(
    "header",
    'a table of valid headers with lists of values, such as { Accept = ["*/*"] }',
    (values, name) => {
      if (!Array.isArray(values) || values.some((value) => typeof value !== "string")) return null;
      try {
        validateHeaderName(name);
        for (const value of values) validateHeaderValue(name, value);
        return values as string[];
      } catch {
        return null;
      }
    },
  );
  return {
    method,
    headers,
    body: fields.text("body"),
    followsRedirects: !fields.flag("disable_redirects"),
  };
}

function nameOf(fields: Fields, field: string): string {
  const name = fields.text(field);
  return Buffer.byteLength(name) <= maxNameBytes
    ? name
    : fields.fail(`${field} is longer than ${maxNameBytes} bytes`, field);
}

export function metaOf(fields: Fields, field = "meta"): Record<string, string> {
  const meta = fields.table(field, "a table of strings", (value) =>
    typeof value === "string" || value === null ? (value ?? "") : null,
  );
  const pairs = Object.entries(meta);
  if (pairs.length > maxMetaPairs)
    fields.fail(`${field} may have at most ${maxMetaPairs} pairs`, field);
  for (const [key, value] of pairs) {
    const shown = JSON.stringify(key.slice(0, 128));
    if (!/^[\w-]{1,128}$/.test(key) || key.startsWith("consul-")) {
      fields.fail(
        `${field} key ${shown} must be 1 to 128 letters, digits, "_" or "-", and not begin with "consul-"`,
        field,
      );
    }
    if (value.length > 512)
      fields.fail(`${field} value of ${shown} is longer than 512 characters`, field);
  }
  return meta;
}

/** Fields of Consul's ACLs and enterprise edition that change nothing here. */
function ignoreScope(fields: Fields): void {
  for (const ignored of ["token", "locality"]) fields.value(ignored);
  for (const scope of ["namespace", "partition"]) {
    if (!["", "default"].includes(fields.text(scope)))
      fields.fail(`Patina has only the default ${scope}`, scope);
  }
}
