/** Reads `api.pg`, the listeners for PostgreSQL clients. As in Corrosion's configuration, it is one TOML table or a list of them. */
import { resolve } from "node:path";
import { isObject } from "../../../core/base/is-object.ts";
import type { PgConfig } from "./node-config.ts";
import type { PgSetting } from "./settings.ts";
import type { Given } from "./sources.ts";
import { absolutePath } from "./absolute-path.ts";

/** Puts single keys, as in `--set api.pg.addr=…`, into the table that earlier sources give, or the first of a list. */
export function mergePgKeys(given: readonly Given[]): Given[] {
  let value: unknown = {};
  return given.map((one) => {
    const [api, pg, ...path] = one.key.split(".");
    if (api !== "api" || pg !== "pg") return one;
    value = withPgPaths(withKey(value, path, one.value), one.folder);
    return { ...one, key: "api.pg", value };
  });
}

function withKey(table: unknown, path: readonly string[], value: unknown): unknown {
  const [name, ...rest] = path;
  if (name === undefined) return value;
  if (Array.isArray(table))
    return [withKey(table[0], path, value), ...(table as unknown[]).slice(1)];
  const known = isObject(table) ? table : {};
  return { ...known, [name]: withKey(known[name], rest, value) };
}

/** Makes the paths under `tls` absolute. The value is not validated yet. */
function withPgPaths(value: unknown, folder: string): unknown {
  if (Array.isArray(value))
    return value.map((one: unknown) => (isObject(one) ? withPgPaths(one, folder) : one));
  if (!isObject(value) || !isObject(value["tls"])) return value;
  const entries = Object.entries(value["tls"]).map(([key, path]) => {
    const isPath = key.endsWith("_file") && typeof path === "string" && path.trim() !== "";
    return [key, isPath ? resolve(absolutePath(path, folder)) : path] as const;
  });
  return { ...value, tls: Object.fromEntries(entries) };
}

/** The valid keys of a listener, or of its `tls`. */
export function pgKeysAt(parent: unknown): readonly string[] {
  return parent === "tls"
    ? ["cert_file", "key_file", "ca_file", "verify_client"]
    : ["addr", "readonly", "dialect", "hide_catalog", "tls"];
}

export function pgConfigOf({ tls, hide_catalog: hideCatalog, ...listener }: PgSetting): PgConfig {
  const ca = tls?.verify_client === true ? { clientCaFile: tls.ca_file } : {};
  const files =
    tls === undefined ? null : { certFile: tls.cert_file, keyFile: tls.key_file, ...ca };
  return { ...listener, hideCatalog, tls: files } as PgConfig;
}
