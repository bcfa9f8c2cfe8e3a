import { Difference, differenceNames } from "../../model/diff.ts";

/** The symbol for each kind of difference in the Data view, so that none depends on colour alone. */
export const signs: Readonly<Record<(typeof differenceNames)[number], string>> = {
  same: "·",
  missing: "∅",
  differs: "≠",
  extra: "+",
};

export function differenceName(code: number): (typeof differenceNames)[number] {
  return differenceNames[code] ?? "same";
}

/** The most nodes shown; if there are more, those furthest from the reference. */
export const maxNodes = 48;

export const isDifferent = (code: number): boolean => code !== Difference.same;
