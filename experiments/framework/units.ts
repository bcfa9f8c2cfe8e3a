/** How claims print their figures. */

export interface Unit {
  readonly suffix: string;
  /** The most digits after the point. */
  readonly digits: number;
  /** Multiplies a value before it is printed; 1 by default. */
  readonly scale?: number;
}

export const whole: Unit = { suffix: "", digits: 0 };
export const decimal: Unit = { suffix: "", digits: 2 };
export const bytes: Unit = { suffix: " bytes", digits: 0 };
export const seconds: Unit = { suffix: " s", digits: 1 };
export const milliseconds: Unit = { suffix: " ms", digits: 0 };
export const fineMilliseconds: Unit = { suffix: " ms", digits: 1 };
/** For a share, in which 1 is the whole. */
export const percent: Unit = { suffix: " %", digits: 1, scale: 100 };

/** The number that is printed for `value`. */
export function roundedTo(value: number, { digits, scale = 1 }: Unit): number {
  return Number((value * scale).toFixed(digits));
}

/** Without the suffix. */
export function numberText(value: number, unit: Unit): string {
  return roundedTo(value, unit).toLocaleString("en", { maximumFractionDigits: unit.digits });
}
