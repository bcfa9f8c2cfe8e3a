/** For everyone: keyboard alone, names for everything, small screens, dark rooms, less motion. */
import { describe, expect } from "vitest";
import type { Page } from "playwright-core";
import { keyActions } from "../../../visualizer/app/keys.ts";
import { linkOf, settle, splitUrl } from "../browser.ts";
import { eventually, type Here, pageTest } from "../case.ts";

/** Buttons, fields and links that nobody could name. */
async function nameless(page: Page): Promise<string[]> {
  return await page.evaluate(() =>
    [
      ...document.querySelectorAll(
        "button, input, select, textarea, a, [role=slider], [role=group]",
      ),
    ]
      .filter((element) => {
        const labels = (element as HTMLInputElement).labels;
        const name =
          element.getAttribute("aria-label") ??
          (labels !== null && labels !== undefined && labels.length > 0
            ? labels[0]?.textContent
            : element.textContent);
        return (name ?? "").trim() === "";
      })
      .map((element) => element.outerHTML.slice(0, 120)),
  );
}

/** Visible buttons that a screen reader has no name for; text that a narrow page hides is none. */
async function unnamedButtons(page: Page): Promise<number> {
  const client = await page.context().newCDPSession(page);
  const { nodes } = await client.send("Accessibility.getFullAXTree");
  return nodes.filter(
    ({ role, ignored, name }) => role?.value === "button" && !ignored && (name?.value ?? "") === "",
  ).length;
}

/** Texts whose colour is too near to what lies behind them: WCAG 2.2 asks for 4.5 to 1. */
async function faintTexts(page: Page): Promise<string[]> {
  return await page.evaluate(() => {
    const numbers = (colour: string): number[] => (colour.match(/[\d.]+/g) ?? []).map(Number);
    const channel = (value: number): number => {
      const part = value / 255;
      return part <= 0.04045 ? part / 12.92 : ((part + 0.055) / 1.055) ** 2.4;
    };
    const luminance = ([r = 0, g = 0, b = 0]: number[]): number =>
      0.2126 * channel(r) + 0.7152 * channel(g) + 0.0722 * channel(b);
    const contrast = (element: Element): number => {
      let opacity = 1;
      let behind: number[] | null = null;
      for (let at: Element | null = element; at !== null; at = at.parentElement) {
        const style = getComputedStyle(at);
        opacity *= Number(style.opacity);
        const colour = numbers(style.backgroundColor);
        if (behind === null && (colour[3] ?? 1) > 0.95) behind = colour;
      }
      const back = behind ?? [255, 255, 255];
      const ink = numbers(getComputedStyle(element).color)
        .slice(0, 3)
        .map((value, i) => value * opacity + (back[i] ?? 0) * (1 - opacity));
      const [a, b] = [luminance(ink), luminance(back)];
      return (Math.max(a, b) + 0.05) / (Math.min(a, b) + 0.05);
    };
    const found = new Set<string>();
    const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
    while (walker.nextNode()) {
      const element = walker.currentNode.parentElement;
      const text = walker.currentNode.textContent?.trim() ?? "";
      // A dot between two facts says nothing.
      if (
        text === "" ||
        text === "·" ||
        element === null ||
        !element.checkVisibility({ opacityProperty: true })
      )
        continue;
      if (element.closest("svg, script, style, [disabled], .skip") !== null) continue;
      const ratio = contrast(element);
      if (ratio < 4.5) found.add(`${ratio.toFixed(1)}: ${text.slice(0, 40)}`);
    }
    return [...found];
  });
}

export function everyoneCases(here: Here): void {
  describe("for everyone", () => {
    pageTest(
      here,
      "? tells every key and every sign, and Escape closes it",
      (world) => splitUrl(world),
      async (page) => {
        await page.keyboard.press("?");
        const dialog = page.getByRole("dialog", { name: "Keys and signs" });
        const shown = await dialog.locator("kbd").allTextContents();
        expect(shown).toEqual(expect.arrayContaining(keyActions.map((action) => action.shown)));
        await eventually(() => dialog.locator(".signs dt").count()).toBeGreaterThan(12);
        await page.keyboard.press("Escape");
        await eventually(() => page.getByRole("dialog").count()).toBe(0);
      },
    );

    pageTest(
      here,
      "every key works at any time without a complaint",
      (world) => splitUrl(world, "view=spacetime&t=2500000"),
      async (page) => {
        const keys = keyActions.flatMap((action) => {
          const key = action.keys[0] ?? "";
          return action.shift === true ? [`Shift+${key}`] : [key === " " ? "Space" : key];
        });
        for (const key of keys) {
          // "s" would run the story; it has a test of its own.
          if (key === "s") continue;
          await page.keyboard.press(key);
          await page.keyboard.press("Escape");
        }
        await settle(page);
        for (const view of ["1", "2", "3", "4", "5"]) {
          await page.keyboard.press(view);
          for (const key of ["ArrowRight", "+", "f", "Shift+F", "-", "Home", "End"])
            await page.keyboard.press(key);
          await settle(page);
        }
      },
    );

    pageTest(
      here,
      "Tab goes through the page in reading order, and always shows where it is",
      (world) => splitUrl(world, "view=spacetime"),
      async (page) => {
        const order: string[] = [];
        for (let press = 0; press < 24; press++) {
          await page.keyboard.press("Tab");
          const where = await page.evaluate(() => {
            const element = document.activeElement as HTMLElement;
            const style = getComputedStyle(element);
            const visible =
              style.outlineStyle !== "none" && Number.parseFloat(style.outlineWidth) > 0;
            return `${visible ? "" : "UNSEEN "}${element.getAttribute("aria-label") ?? element.textContent ?? ""}`;
          });
          order.push(where.trim());
        }
        expect(order[0]).toBe("Skip to the view");
        expect(order.slice(1, 5)).toEqual(["Patina", "Open", "Run", "Fork"]);
        expect(order).toEqual(expect.arrayContaining(["Space-time", "Data", "swim"]));
        expect(order.filter((one) => one.startsWith("UNSEEN"))).toEqual([]);
      },
    );

    pageTest(
      here,
      "everything that can be used has a name, in every view and dialog",
      (world) => splitUrl(world, "view=spacetime&t=3500000"),
      async (page) => {
        for (const view of ["1", "2", "3", "4", "5"]) {
          await page.keyboard.press(view);
          await settle(page);
          expect(await nameless(page)).toEqual([]);
        }
        for (const dialog of ["o", "r", "k", "?"]) {
          await page.keyboard.press(dialog);
          expect(await nameless(page)).toEqual([]);
          await page.keyboard.press("Escape");
        }
      },
    );

    for (const colorScheme of ["light", "dark"] as const)
      pageTest(
        here,
        `every text can be read against what lies behind it, ${colorScheme}`,
        (world) => splitUrl(world, "view=spacetime&t=3500000"),
        async (page) => {
          for (const view of ["1", "2", "3", "4", "5"]) {
            await page.keyboard.press(view);
            await settle(page);
            expect(await faintTexts(page)).toEqual([]);
          }
        },
        { colorScheme },
      );

    pageTest(
      here,
      "buttons keep their names where there is room for icons alone",
      (world) => splitUrl(world, "view=spacetime"),
      async (page) => {
        for (const width of [1024, 390]) {
          await page.setViewportSize({ width, height: 800 });
          await settle(page);
          expect(await unnamedButtons(page), `at ${width} px`).toBe(0);
        }
      },
    );

    pageTest(
      here,
      "a phone has everything within its width, and the inspector as a sheet",
      (world) => splitUrl(world, "view=spacetime&t=2000000&w=1900000_2200000"),
      async (page) => {
        const overflow = (): Promise<number> =>
          page.evaluate(
            () => document.documentElement.scrollWidth - document.documentElement.clientWidth,
          );
        for (const view of ["Space-time", "Cluster", "Membership", "Convergence", "Data"]) {
          await page.getByRole("button", { name: view, exact: true }).click();
          await settle(page);
          expect(await overflow(), view).toBeLessThanOrEqual(0);
        }
        await eventually(() => page.locator(".inspector").isVisible()).toBe(false);
        await page.locator("button.grid-cell").first().click();
        await settle(page);
        await eventually(() => page.locator(".inspector").isVisible()).toBe(true);
      },
      { viewport: { width: 390, height: 844 }, hasTouch: true, isMobile: true },
    );

    pageTest(
      here,
      "dark follows the system, and the choice is kept",
      (world) => splitUrl(world),
      async (page) => {
        const theme = (): Promise<string | undefined> =>
          page.evaluate(() => document.documentElement.dataset["theme"]);
        await eventually(() => theme()).toBe("dark");
        await page.getByRole("button", { name: /Light or dark/ }).click();
        await eventually(() => theme()).toBe("light");
        await page.reload();
        await eventually(theme).toBe("light");
      },
      { colorScheme: "dark" },
    );

    pageTest(
      here,
      "with reduced motion playing goes in steps",
      (world) => splitUrl(world, "view=cluster&t=1000000"),
      async (page) => {
        const times = new Set<string | null>();
        const shown = async (): Promise<number> =>
          times.add(await page.locator(".view-minimap").getAttribute("aria-valuenow")).size;
        const beganMs = performance.now();
        await page.keyboard.press("Space");
        await eventually(shown).toBeGreaterThanOrEqual(5);
        // At least three steps of 400 ms. A slow machine only takes longer.
        expect(performance.now() - beganMs).toBeGreaterThan(1000);
        await page.keyboard.press("Space");
        await linkOf(page);
      },
      { reducedMotion: "reduce" },
    );
  });
}
