/**
 * Finds a service's name in any letter case. The index on that column tells cases apart, so the name is followed through
 * it letter by letter, and only the spellings that begin some stored name are continued.
 */

/** Beyond this, Unicode has no capital letters. */
const lastCapital = 0x1e921;
const kelvinSign = "\u212a";

/** For each lower-case form, the other letters that have it. Built for the first name that is not ASCII. */
let capitals: Map<string, string[]> | undefined;

function capitalsOf(lower: string): readonly string[] {
  if (/^[\0-\x7f]$/.test(lower)) {
    if (lower === "k") return ["K", kelvinSign];
    return /[a-z]/.test(lower) ? [lower.toUpperCase()] : [];
  }
  if (capitals === undefined) {
    // A sigma has this form at the end of a word.
    capitals = new Map([["ς", ["Σ"]]]);
    for (let code = 0x80; code <= lastCapital; code++) {
      const letter = String.fromCodePoint(code);
      const folded = letter.toLowerCase();
      if (folded !== letter) capitals.set(folded, [...(capitals.get(folded) ?? []), letter]);
    }
  }
  return capitals.get(lower) ?? [];
}

/**
 * @param name in lower case
 * @param firstFrom gives the least stored name that is not less than a text
 */
export function spellingsOf(
  name: string,
  firstFrom: (text: string) => string | undefined,
): string[] {
  const spellings: string[] = [];
  const open = [{ prefix: "", rest: name, first: firstFrom("") }];
  for (let step = open.pop(); step !== undefined; step = open.pop()) {
    const { prefix, rest, first } = step;
    if (first?.startsWith(prefix) !== true) continue;
    const [letter] = rest;
    if (letter === undefined) {
      if (first === prefix && first.toLowerCase() === name) spellings.push(first);
      continue;
    }
    // Only the dotted capital I becomes two characters.
    for (const lower of rest.startsWith("i\u0307") ? [letter, "i\u0307"] : [letter]) {
      for (const written of lower === letter ? [letter, ...capitalsOf(lower)] : capitalsOf(lower)) {
        const longer = prefix + written;
        const next = first.startsWith(longer) ? first : firstFrom(longer);
        open.push({ prefix: longer, rest: rest.slice(lower.length), first: next });
      }
    }
  }
  return spellings;
}
