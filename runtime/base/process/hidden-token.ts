/** Takes the value of `--token` out of the process list, where every user of the host could read it while the process runs. */

/** Carries the true arguments across an exec. Only the process's user and root can read its environment. */
const variable = "PATINA_HIDDEN_ARGUMENTS";
const mask = "***";

/** The arguments without their tokens; null if they have none. */
function masked(args: readonly string[]): string[] | null {
  const shown = args.map((word, i) =>
    args[i - 1] === "--token" ? mask : word.replace(/^--token=.*/s, `--token=${mask}`),
  );
  return shown.some((word, i) => word !== args[i]) ? shown : null;
}

/** For a command. A title replaces the whole command line by one word. */
export function hideTokenByTitle(args: readonly string[]): void {
  const shown = masked(args);
  if (shown !== null) process.title = ["patina", ...shown].join(" ");
}

/** For a node, whose command line must keep its words because commands read it: what to exec, and what to add to the environment. */
export function hiddenForExec(args: readonly string[]): {
  readonly shown: readonly string[];
  readonly env: Readonly<Record<string, string>>;
} {
  const shown = masked(args);
  if (shown === null) return { shown: args, env: {} };
  return { shown, env: { [variable]: JSON.stringify(args) } };
}

/** The arguments from before such an exec. Removes them from the environment, which health checks inherit. */
export function takeArguments(): string[] {
  const hidden = process.env[variable];
  delete process.env[variable];
  return hidden === undefined ? process.argv.slice(2) : (JSON.parse(hidden) as string[]);
}
