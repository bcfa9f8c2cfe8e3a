/** Formats numbers, sizes, times and lists for display in the console. */

export function count(n: number, one?: string, many = `${one}s`): string {
  const digits = n.toLocaleString("en");
  return one === undefined ? digits : `${digits} ${n === 1 ? one : many}`;
}

export function bytes(n: number): string {
  if (n < 1000) return count(n, "byte");
  const power = Math.min(4, Math.floor(Math.log10(n) / 3));
  return `${Number((n / 1000 ** power).toPrecision(3))} ${" kMGT"[power]}B`;
}

export function duration(seconds: number): string {
  if (seconds < 1) return `${Number((seconds * 1000).toFixed(seconds < 0.01 ? 1 : 0))} ms`;
  if (seconds < 90) return `${Number(seconds.toFixed(seconds < 10 ? 1 : 0))} s`;
  if (seconds < 5400) return `${Math.round(seconds / 60)} min`;
  if (seconds < 172_800) return `${Math.round(seconds / 3600)} h`;
  return `${Math.round(seconds / 86_400)} days`;
}

export function ago(ms: number): string {
  const seconds = (Date.now() - ms) / 1000;
  return seconds < 5 ? "just now" : `${duration(Math.round(seconds))} ago`;
}

/** Such as "2024-01-31 14:30:00", in the browser's time zone. @param time in ISO 8601 */
export function localTime(time: string): string {
  return new Date(time).toLocaleString("sv");
}

/** "a", "a and b", "a, b, c and 4 more". */
export function list(names: readonly string[]): string {
  const shown = names.length > 4 ? [...names.slice(0, 3), `${names.length - 3} more`] : names;
  return new Intl.ListFormat("en-GB").format(shown);
}
