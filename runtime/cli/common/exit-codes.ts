import { NotTextError } from "../../engine/config/read-text.ts";

/** What the exit codes of `patina` mean. Scripts depend on the numbers: they never change. */
export const exitCodes = {
  ok: 0,
  /** The command ran and its result is negative: a violation, no convergence, runs that differ. */
  failure: 1,
  /** A usage error: an unknown name or option, a missing file, a path that cannot be written. */
  usage: 2,
  /** A configuration or scenario file that is not valid. */
  configuration: 3,
  /** No node answers at the address given. */
  unreachable: 4,
  /** The node rejected the token, or no token was given. */
  unauthorized: 5,
  notFound: 6,
  schemaRefused: 7,
  timeout: 8,
  /** `patina lock` stopped its command. */
  lockLost: 9,
  /** A node stopped with versions that no other member is known to hold. */
  notHandedOver: 10,
  /** A broken invariant: a bug in this program. */
  invariant: 70,
  /** A second SIGINT or SIGTERM interrupted a graceful stop. After a single signal the exit code is 0. */
  interrupted: 130,
  terminated: 143,
} as const;

export type ExitCode = (typeof exitCodes)[keyof typeof exitCodes];

/** Ends a command with a one-line message for the user. Any other exception is a bug. */
export class CliError extends Error {
  override name = "CliError";
  readonly exitCode: ExitCode;

  constructor(exitCode: ExitCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.exitCode = exitCode;
  }
}

export function usageError(message: string): CliError {
  return new CliError(exitCodes.usage, message);
}

/** The first line of an operating system error, without the path, which the caller already prints. */
export function systemReason(error: unknown): string {
  if (error instanceof NotTextError) return `it ${error.message}`;
  const code = (error as NodeJS.ErrnoException).code;
  switch (code) {
    case "ENOENT":
      return "no such file or folder";
    case "EACCES":
    case "EPERM":
      return "permission denied";
    case "EISDIR":
      return "it is a folder";
    case "ENOTDIR":
      return "a part of the path is not a folder";
    case "EROFS":
      return "the file system is read-only";
    case "ENOSPC":
      return "no space left on device";
    default:
      return error instanceof Error ? (error.message.split("\n")[0] ?? "") : String(error);
  }
}

/** The result of `work`, which uses a path that the user gave. @throws CliError (exit 2): `what`, and the system's reason */
export function orUsageError<T>(what: string, work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw usageError(`${what}: ${systemReason(error)}`);
  }
}

/** A full or failing disk may recover, so it gets a code after which service managers try again. */
export function fileError(what: string, error: unknown): CliError {
  const isDisk = ["ENOSPC", "EDQUOT", "EIO"].includes((error as NodeJS.ErrnoException).code ?? "");
  return new CliError(
    isDisk ? exitCodes.failure : exitCodes.usage,
    `${what}: ${systemReason(error)}`,
  );
}
