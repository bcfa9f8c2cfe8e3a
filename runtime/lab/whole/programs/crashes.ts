/** Decides whether an uncaught exception in a simulated program is a bug or only an outage, and formats it for the report. */
import { isAbsolute, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { inspect } from "node:util";
import { isUsersFile } from "../../../../sim/protocol/user-code.ts";

const maxFrames = 8;
const maxCauses = 4;
/** Taken now, since a program that is a function has a working folder of its own. */
const testFolder = process.cwd();

/**
 * The error codes that mean an outage: those of the system, of Patina's client, and of PostgreSQL (the classes 08, 53 and 57, and
 * a transaction that must be repeated).
 */
const outageCodes =
  /^(ECONN(REFUSED|RESET|ABORTED)|EPIPE|ETIMEDOUT|E(HOST|NET)UNREACH|ENOSPC|UND_ERR_(SOCKET|\w+_TIMEOUT)|CONNECTION_(CLOSED|ENDED)|unreachable|timeout|version_timeout|disk_full|store_failed|(08|53|57)\w{3}|40\w{3}|55P03)$/;
/** `pg` gives these no code. */
const outageMessages = /^(Connection terminated|Client has encountered a connection error)/;

interface Thrown {
  readonly name?: unknown;
  readonly code?: unknown;
  readonly status?: unknown;
  readonly message?: unknown;
  readonly cause?: unknown;
  readonly errors?: unknown;
}

/** Whether the error only says that a node or another program was unavailable. To crash then and be restarted is no bug. */
export function isOutage(error: unknown, depth = 0): boolean {
  const { name, code, status, message, cause, errors } = (error ?? {}) as Thrown;
  if (name === "AssertionError" || depth > maxCauses) return false;
  if (name === "TimeoutError" || (name === "PatinaError" && status === 503)) return true;
  if (outageCodes.test(String(code)) || outageMessages.test(String(message))) return true;
  const inner = [cause, ...(Array.isArray(errors) ? errors : [])];
  return inner.some((one) => one !== undefined && isOutage(one, depth + 1));
}

/** The message, and the frames of the program's own files. Their paths are relative, and so the same on every machine. */
export function crashText(error: unknown, depth = 0): string {
  if (!(error instanceof Error)) return `throws ${inspect(error, { breakLength: Infinity })}`;
  const frames = (error.stack ?? "").split("\n").flatMap(ownFrame).slice(0, maxFrames);
  const hasCause = error.cause !== undefined && depth < maxCauses;
  const cause = hasCause ? [`caused by ${crashText(error.cause, depth + 1)}`] : [];
  return [`${error.name}: ${error.message}`.trim(), ...frames, ...cause].join("\n");
}

function ownFrame(line: string): string[] {
  const [, call = "", file, place] =
    /^\s+at ((?:async )?(?:.* \()?)((?:file:\/\/)?\/.*?)(?:\?\w+)?(:\d+):\d+\)?$/.exec(line) ?? [];
  if (file === undefined || !isUsersFile(file)) return [];
  const path = isAbsolute(file) ? file : fileURLToPath(file);
  // Columns are left out, since compiling shifts them.
  return [`    at ${call}${relative(testFolder, path)}${place}${call.endsWith("(") ? ")" : ""}`];
}
