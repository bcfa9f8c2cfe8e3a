/** `patina config check` and `patina config show`. */
import type { LoadedConfig } from "../../engine/config/load-config.ts";
import type { ConfigFlags } from "../common/options.ts";
import { formatTable } from "../common/table.ts";
import { checkConfig } from "./config-refusals.ts";
import { configOf } from "../common/config-source.ts";
import { CliError, type ExitCode, exitCodes } from "../common/exit-codes.ts";
import type { Terminal } from "../common/terminal.ts";
import { tokenSettings } from "../../engine/config/settings.ts";

export interface ConfigCheckFlags extends ConfigFlags {
  readonly json?: true;
}

export interface ConfigShowFlags extends ConfigCheckFlags {
  readonly origin?: true;
}

/**
 * Reports everything that would stop a node from starting, one line each.
 * @throws CliError with exit code 3, 7 if only the schema is at fault, or 1
 */
export function configCheck(flags: ConfigCheckFlags, terminal: Terminal): ExitCode {
  const { loaded, tables, refusals, warnings, code } = checkConfig(flags);
  if (flags.json === true) {
    const files = loaded === null ? { file: null, files: [] } : filesOf(loaded);
    const ok = refusals.length === 0;
    terminal.print(
      JSON.stringify({
        ok,
        ...files,
        tables,
        ...(ok ? {} : { refusals }),
        ...(warnings.length === 0 ? {} : { warnings }),
      }),
    );
  }
  if (refusals.length > 0) {
    throw new CliError(code, refusals.join("\npatina: "));
  }
  for (const warning of warnings) terminal.complain(warning);
  if (flags.json !== true) {
    const files = loaded?.files ?? [];
    const from = files.length === 0 ? "no configuration file" : files.join(", then ");
    terminal.print(`ok: ${from}; ${tables} ${tables === 1 ? "table" : "tables"} in the schema`);
  }
  return exitCodes.ok;
}

/** @throws CliError (exit 3) */
export function configShow(flags: ConfigShowFlags, terminal: Terminal): ExitCode {
  const loaded = configOf(flags);
  const { settings } = loaded;
  if (flags.json === true) {
    const shown = settings.map(({ key, value, origin }) => {
      return [
        key,
        flags.origin === true ? { value: redacted(key, value), origin } : redacted(key, value),
      ];
    });
    const all = { ...filesOf(loaded), settings: Object.fromEntries(shown) as object };
    terminal.print(JSON.stringify(all));
    return exitCodes.ok;
  }
  const rows = settings.map(({ key, value, origin }) => {
    const shown = [key, "=", JSON.stringify(redacted(key, value))];
    return flags.origin === true ? [...shown, origin] : shown;
  });
  for (const line of formatTable(rows)) terminal.print(line);
  return exitCodes.ok;
}

/** `file` is the file with the highest precedence. */
function filesOf({ files }: LoadedConfig): {
  readonly file: string | null;
  readonly files: readonly string[];
} {
  return { file: files[0] ?? null, files };
}

/** Shows tokens by name only. Their hashes grant no access, but nobody needs them in a listing. */
function redacted(key: string, value: unknown): unknown {
  if (!tokenSettings.includes(key)) return value;
  return (value as readonly { readonly name: string }[]).map(({ name }) => name);
}
