/** An API token in a file, which an operator may replace while a command runs. */
import { statSync } from "node:fs";
import type { ConnectionOptions } from "../../client/connection.ts";
import { readText } from "../../engine/config/read-text.ts";

export interface TokenFile {
  readonly path: string;
  /** What the file held when the command started. */
  readonly first: string;
}

/** The options of a client, with the token's file in place of the function that reads it. */
export interface NodeAccess extends Omit<ConnectionOptions, "token"> {
  readonly token?: string | TokenFile;
}

export function withTokenReader({ token, ...options }: NodeAccess): ConnectionOptions {
  if (token === undefined) return options;
  return { ...options, token: typeof token === "string" ? token : tokenReader(token) };
}

/**
 * Returns a function that reads the file's present token. While the file is missing, empty or garbled, as it may be
 * in the middle of a rotation, the last token stays in use, and the server judges it.
 */
export function tokenReader({ path, first }: TokenFile): () => string {
  let token = first;
  return () => {
    try {
      // A pipe, as from `<(…)`, can be read only once.
      const text = statSync(path).isFile() ? readText(path).trim() : "";
      if (/^[ -~]+$/.test(text)) token = text;
    } catch {
      // The next request reads it again.
    }
    return token;
  };
}
