import { expect, test } from "vitest";
import type { BrowserContextOptions, Page } from "playwright-core";
import { openPage, whenOpen, type World } from "./browser.ts";
import { isThorough } from "../depth.ts";

export type Here = () => World;

/** Polls until the matcher holds; patient, because the machine may be busy. */
export function eventually<T>(read: () => T): ReturnType<typeof expect.poll<T>> {
  return expect.poll(read, { timeout: 30_000, interval: 40 });
}

/** A test with a page of its own, at `url`; at its end the console must have stayed silent. */
export function pageTest(
  here: Here,
  title: string,
  url: (world: World) => string,
  body: (page: Page, world: World) => Promise<void>,
  options: BrowserContextOptions & { readonly empty?: true } = {},
): void {
  test(title, async () => {
    const world = here();
    const { empty, ...context } = options;
    const { page, complaints, close } = await openPage(world, url(world), context);
    try {
      if (empty !== true) await whenOpen(page);
      await body(page, world);
      expect(complaints).toEqual([]);
    } finally {
      await close();
    }
  });
}

/** A case that takes long, and runs only in a thorough run. */
export function longPageTest(...args: Parameters<typeof pageTest>): void {
  if (isThorough) pageTest(...args);
  else test.skipIf(true)(args[1], () => {});
}
