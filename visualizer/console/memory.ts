/** Keeps the console's state across reloads of a tab. Nodes behind one proxy share an origin, so the keys include the path. */
import { unlessThrown } from "../../core/base/unless-thrown.ts";

const keyOf = (name: string): string => `patina ${location.pathname} ${name}`;

/** @returns "" if nothing is stored. */
export function recall(name: string): string {
  return unlessThrown(() => sessionStorage.getItem(keyOf(name)) ?? "", "");
}

export function discardAll(): void {
  try {
    for (const key of Object.keys(sessionStorage))
      if (key.startsWith(keyOf(""))) sessionStorage.removeItem(key);
  } catch {
    // Storage is off, so it holds nothing.
  }
}

export function remember(name: string, text: string): void {
  try {
    if (text === "") sessionStorage.removeItem(keyOf(name));
    else sessionStorage.setItem(keyOf(name), text);
  } catch {
    // Storage may be off or full. The page then forgets on reload.
  }
}
