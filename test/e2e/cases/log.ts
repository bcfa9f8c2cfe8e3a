/** The page of a program's failure. */
import { describe, expect } from "vitest";
import { linkOf, openFile, retriedCredit } from "../browser.ts";
import { eventually, type Here, pageTest } from "../case.ts";

export function logCases(here: Here): void {
  describe("log", () => {
    pageTest(
      here,
      "a program's failure opens on the calls that led to it, and a click selects one",
      (world) => world.server.url.replace(/\?.*/, ""),
      async (page) => {
        await openFile(page, retriedCredit);
        const log = page.getByRole("list", { name: "Log" });
        const inSight = await log.evaluate((list) => {
          const { top, bottom } = list.getBoundingClientRect();
          const isSeen = (box: DOMRect): boolean => box.top >= top && box.top < bottom;
          return [...list.children]
            .filter((item) => isSeen(item.getBoundingClientRect()))
            .map(({ textContent }) => textContent);
        });
        expect(inSight.slice(-4).join("\n")).toMatch(
          /key 1149fb8d.*\n.*the write has committed\n.*key 8511fe55.*\n.*✗ always:credits-once/,
        );
        expect(await log.textContent()).not.toContain("livez");
        expect(await page.locator(".inspector").textContent()).not.toContain("unknown kind");

        await log.getByRole("button", { name: "worker@n0 prints" }).last().click();
        await eventually(() => page.locator(".inspector h2").textContent()).toBe(
          'worker@n0 prints: {"ran":2,"cents":100}',
        );
        const marked = await log.locator(".selected").allTextContents();
        expect(marked.length).toBeGreaterThan(5);
        expect(marked.filter((text) => !text.includes("worker@n0"))).toEqual([]);
        expect((await linkOf(page)).get("split")).toBe("log");
      },
      { empty: true },
    );
  });
}
