/** An invalid configuration. Each line names the file, the key and the fix. */
export class ConfigError extends Error {
  override name = "ConfigError";
  /** All errors, one line each. `message` is the first. */
  readonly all: readonly string[];

  constructor(message: string, others: readonly string[] = []) {
    super(message);
    this.all = [message, ...others];
  }
}

/** Collects configuration errors, so that all are reported at once. */
export class ConfigErrors {
  readonly #messages: string[] = [];
  readonly #unknownKeys = new Set<string>();

  /** @param keys settings whose values are now unknown. Cross-checks skip them, to avoid confusing follow-on errors. */
  add(message: string, ...keys: readonly string[]): void {
    this.#messages.push(message);
    for (const key of keys) this.#unknownKeys.add(key);
  }

  /**
   * @param found a function that throws at its first error.
   * @param fallback the value to continue with if it throws.
   */
  catching<T>(found: () => T, fallback: T, ...keys: readonly string[]): T {
    try {
      return found();
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error;
      for (const line of error.all) this.add(line, ...keys);
      return fallback;
    }
  }

  /** Whether an earlier error left this setting, or a section that contains it, unknown. */
  doubts(key: string): boolean {
    return [...this.#unknownKeys].some((one) => key === one || key.startsWith(`${one}.`));
  }

  get all(): readonly string[] {
    return this.#messages;
  }

  /** @throws ConfigError if any error was reported */
  check(): void {
    const [first, ...others] = this.#messages;
    if (first !== undefined) throw new ConfigError(first, others);
  }
}
