/** Lifetimes of certificates and tokens, as settings and options give them. */
const unitMs: Readonly<Record<string, number>> = {
  s: 1000,
  m: 60_000,
  h: 3_600_000,
  d: 86_400_000,
};

export const lifetimePattern = /^\d{1,5}[smhd]$/;
export const lifetimeForm = 'must be a number and a unit, such as "90s", "15m", "12h" or "30d"';

/** When a token stops being valid; Infinity if it does not. */
export function expiryMsOf({ expires }: { readonly expires?: string }): number {
  return expires === undefined ? Infinity : Date.parse(expires);
}

/** @param text matches `lifetimePattern` */
export function lifetimeMs(text: string): number {
  return Number.parseInt(text, 10) * (unitMs[text.slice(-1)] ?? Number.NaN);
}
