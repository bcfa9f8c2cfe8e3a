/** Parses the options of `patina token` that say how long an API token is valid. */
import { lifetimeForm, lifetimeMs, lifetimePattern } from "../../engine/config/lifetime.ts";
import { usageError } from "../common/exit-codes.ts";

/** @throws CliError */
export function spanMsOf(option: string, text: string): number {
  if (!lifetimePattern.test(text)) throw usageError(`${option} ${lifetimeForm}`);
  return lifetimeMs(text);
}

/** The expiry fields of a token that is valid for `lifetime` from now. @param lifetime as for `--expires` @throws CliError */
export function expiryOf(lifetime = "never"): { expires?: string; lifetime?: string } {
  if (lifetime === "never") return {};
  const ms = spanMsOf("--expires", lifetime);
  if (ms === 0) throw usageError("--expires must be more than 0, or never");
  return { expires: new Date(Date.now() + ms).toISOString(), lifetime };
}

/** Formats a time in ISO 8601 as "2026-12-24 03:00:00", in UTC. */
export function secondOf(time: string): string {
  return new Date(time).toISOString().slice(0, 19).replace("T", " ");
}
