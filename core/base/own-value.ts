/** Looks up a name that a user has chosen. `record[name]` would also find `constructor` and the rest of `Object.prototype`. */
export function ownValue<T>(record: Readonly<Record<string, T>>, name: string): T | undefined {
  return Object.hasOwn(record, name) ? record[name] : undefined;
}
