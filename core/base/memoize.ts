/**
 * Remembers the results of pure functions. Each change of a schema states the whole schema again, so nearly every
 * statement that it reads has been read before. Callers share the results, and must not change them.
 */

/** The size of one cache generation: about the text of a thousand tables. Parsed, it takes some twenty times as much memory. */
const generationCharacters = 1 << 20;
/** What an entry costs besides its text. */
const entryCharacters = 16;

/** For a function of text. A result is discarded once it has gone unused for a whole generation. */
export function memoize<T extends {} | null>(compute: (text: string) => T): (text: string) => T {
  let young = new Map<string, T>();
  let old = new Map<string, T>();
  let characters = 0;
  return (text) => {
    const known = young.get(text);
    if (known !== undefined) return known;
    const result = old.has(text) ? (old.get(text) as T) : compute(text);
    if (characters > generationCharacters) {
      old = young;
      young = new Map();
      characters = 0;
    }
    characters += text.length + entryCharacters;
    young.set(text, result);
    return result;
  };
}

/** For a function of an object that never changes. A result is kept as long as its object. */
export function memoizeWeakly<K extends object, T>(compute: (key: K) => T): (key: K) => T {
  const results = new WeakMap<K, T>();
  return (key) => {
    if (!results.has(key)) results.set(key, compute(key));
    return results.get(key) as T;
  };
}
