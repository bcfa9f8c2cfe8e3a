/** SQLite's date and time functions, each with the positions of its time arguments. An omitted first one means now. */
export const timeFunctions: Readonly<Record<string, readonly number[]>> = {
  date: [0],
  time: [0],
  datetime: [0],
  julianday: [0],
  unixepoch: [0],
  strftime: [1],
  timediff: [0, 1],
};

/** The keywords that read the clock, each with the function that gives the same result. */
export const timeKeywords: Readonly<Record<string, string>> = {
  current_date: "date",
  current_time: "time",
  current_timestamp: "datetime",
};

/** The arguments of a time function, with each one that means the current time replaced by the fixed time `nowMs`. */
export function withNow(name: string, given: readonly unknown[], nowMs: number): unknown[] {
  const now = (): string => new Date(nowMs).toISOString();
  const args = [...given];
  for (const at of timeFunctions[name] ?? []) {
    const arg = args[at];
    if (typeof arg === "string" && /^now$/i.test(arg)) args[at] = now();
    // An omitted time means now, and so does a lone "subsec" modifier.
    const isLeftOut =
      args.length === at || (typeof arg === "string" && /^subsec(ond)?$/i.test(arg));
    if (isLeftOut && name !== "timediff") args.splice(at, 0, now());
  }
  return args;
}
