/** Loads the configuration that a command line names, and converts its errors to CliError. */
import { existsSync } from "node:fs";
import { ConfigError } from "../../engine/config/config-error.ts";
import {
  type ConfigSources,
  type LoadedConfig,
  loadConfig,
} from "../../engine/config/load-config.ts";
import type { ConfigFlags } from "./options.ts";
import { CliError, exitCodes } from "./exit-codes.ts";
import { orOfRunningNode } from "./running-settings.ts";
import { type Project, projectOf } from "./project-files.ts";

/** @throws CliError (exit 3) */
export function configOf(flags: ConfigFlags): LoadedConfig {
  try {
    return readConfig(flags);
  } catch (error) {
    throw asCliError(error);
  }
}

/**
 * The configuration of the running node that uses the given file (by default, the project's file), including that node's
 * environment and flags. If no such node is found, falls back to the files alone.
 * @throws CliError (exit 3)
 */
export function runningConfigOf(
  flags: ConfigFlags,
  project: Project | null = projectOf(flags),
): LoadedConfig {
  const ofProject = project && { file: project.devConfig, cwd: project.folder };
  try {
    return loadConfig(orOfRunningNode({ ...sourcesOf(flags), ...ofProject }));
  } catch (error) {
    throw asCliError(error);
  }
}

/** @throws ConfigError */
export function readConfig(flags: ConfigFlags): LoadedConfig {
  return loadConfig(sourcesOf(flags));
}

/** Whether nothing points to a node: no file, no setting, and no database at the default path. */
export function isUnconfigured({ files, settings, config }: LoadedConfig): boolean {
  const hasSettings = files.length > 0 || settings.some(({ origin }) => origin !== "default");
  return !hasSettings && !existsSync(config.db.path);
}

export function sourcesOf({ config, set }: ConfigFlags): ConfigSources {
  return { file: config ?? null, set: set ?? [], env: process.env, cwd: process.cwd() };
}

/** Converts a ConfigError to a CliError with exit code 3 and the first problem. Other errors pass through. */
export function asCliError(error: unknown): unknown {
  if (!(error instanceof ConfigError)) return error;
  const more = error.all.length - 1;
  const rest = more === 0 ? "" : ` (and ${more} more; patina config check lists all)`;
  return new CliError(exitCodes.configuration, error.message + rest);
}
