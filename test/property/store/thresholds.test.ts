/** Some histories of `npm run search:store`, which runs thousands. */
import { expect, test } from "vitest";
import {
  parseThresholds,
  thresholdsOf,
  usualThresholds,
} from "../../../runtime/base/process/thresholds.ts";
import { deep } from "../../depth.ts";
import { tryHistory } from "../../search/store/store-world.ts";

test("BK39: stores with small thresholds hold what plain SQLite holds", () => {
  for (let n = 0; n < deep(15); n++) expect(tryHistory(`suite ${n}`)).toBeNull();
});

test("BK39: a process takes the thresholds that were drawn for it, and refuses others", () => {
  const drawn = thresholdsOf("seed");
  expect(drawn).not.toEqual(usualThresholds);
  expect(parseThresholds(JSON.stringify(drawn))).toEqual(drawn);
  expect(parseThresholds('{"spanRows":2}')).toEqual({ ...usualThresholds, spanRows: 2 });
  expect(() => parseThresholds('{"span":2}')).toThrow("no such threshold: span");
  expect(() => parseThresholds('{"insertRows":3}')).toThrow("insertRows must be one of 32, 1, 2");
});
