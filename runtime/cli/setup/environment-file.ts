/**
 * Reads a file as systemd's `EnvironmentFile=` does (systemd.exec(5)). Node.js's `parseEnv` has other rules: it accepts `export`,
 * ends a value at `#`, and treats backslashes and quotes differently.
 */
import { usageError } from "../common/exit-codes.ts";

const blankOrComment = /[ \t\r\n]+|[#;][^\r\n]*/y;
/** A value is any number of quoted parts, and then unquoted text in which quotes are ordinary characters. */
const assignment =
  /([A-Za-z_]\w*)[ \t]*=((?:[ \t]*(?:'[^']*'|"(?:\\[^]|[^"\\])*"))*)[ \t]*(?![ \t'"])((?:\\[^]|[^\\\r\n])*)(?![^\r\n])/y;
const quotedPart = /'([^']*)'|"((?:\\[^]|[^"\\])*)"/g;

/**
 * systemd passes over a line that it cannot use, so the service would lack a setting that the operator believes it has. Such a
 * line is refused here.
 * @throws CliError
 */
export function parseEnvironmentFile(text: string, path: string): Map<string, string> {
  const variables = new Map<string, string>();
  for (let at = 0; at < text.length; ) {
    const skipped = matchAt(blankOrComment, text, at);
    const found = skipped ?? matchAt(assignment, text, at);
    // Before systemd 254, a backslash at the end of a comment made the next line part of it.
    if (found === null || skipped?.[0].endsWith("\\") === true) throw unusable(text, at, path);
    const [whole, name, quoted = "", rest = ""] = found;
    if (name !== undefined) variables.set(name, unquoted(quoted) + unescaped(rest));
    at += whole.length;
  }
  return variables;
}

function matchAt(pattern: RegExp, text: string, at: number): RegExpExecArray | null {
  pattern.lastIndex = at;
  return pattern.exec(text);
}

function unquoted(parts: string): string {
  const texts = parts.matchAll(quotedPart).map(
    ([, single, double = ""]) =>
      // Within double quotes, a backslash before any other character is kept.
      single ?? double.replace(/\\(?:(["\\`$])|\n)/g, "$1"),
  );
  return texts.toArray().join("");
}

/** Drops the blanks at the end, unless they are escaped, and joins continued lines. */
function unescaped(text: string): string {
  return text.replace(/\\(?:[\r\n]|([^]))|[ \t]+$/g, "$1");
}

/** The message does not quote the line, which may hold a secret. */
function unusable(text: string, at: number, path: string): Error {
  const line = text.slice(0, at).split("\n").length;
  const rest = text.slice(at);
  let problem =
    "systemd would not read this line as it is meant; write NAME=VALUE, and close any quotes";
  if (/^export\s/.test(rest))
    problem = "systemd ignores a line that begins with export; remove that word";
  else if (/^[#;]/.test(rest))
    problem = "releases of systemd differ on a comment that ends with a backslash; remove it";
  else if (rest.startsWith("\uFEFF"))
    problem =
      "systemd ignores a line that begins with a byte-order mark; save the file without one";
  return usageError(`${path}:${line}: ${problem}`);
}
