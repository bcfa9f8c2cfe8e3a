/** Texts in pictures: none lies over another, on a phone as on a laptop, however long the names of nodes are. */
import { join } from "node:path";
import { describe, expect } from "vitest";
import type { Page } from "playwright-core";
import { readFileSync } from "node:fs";
import { startReplayServer } from "../../../runtime/cli/replay/server.ts";
import { record, settle, splitScenario, whenOpen } from "../browser.ts";
import { type Here, pageTest } from "../case.ts";

const viewKeys = { spacetime: "1", cluster: "2", members: "3", convergence: "4" } as const;

const sizes = {
  phone: { viewport: { width: 390, height: 844 }, isMobile: true, hasTouch: true },
  laptop: { viewport: { width: 1360, height: 850 } },
} as const;

function namedAs(name: (n: number) => string, nodes: number): object {
  return {
    ...splitScenario,
    faults: [{ kind: "partition", atMs: 2000, untilMs: 5000, groups: [[0, 1], [2]] }],
    nodes: Array.from({ length: nodes }, (_, n) => ({ name: name(n) })),
  };
}

/** Pairs of texts of the exported picture that lie over one another by more than a hair. */
async function overlaps(page: Page, item: RegExp): Promise<string[]> {
  await page.getByRole("button", { name: "Export" }).click();
  const download = page.waitForEvent("download");
  await page.getByRole("menuitem", { name: item }).click();
  const svg = readFileSync(await (await download).path(), "utf8");
  return await page.evaluate((picture) => {
    const host = document.createElement("div");
    host.innerHTML = picture;
    document.body.append(host);
    const texts = [...host.querySelectorAll("text")].map((one) => ({
      text: one.textContent,
      box: one.getBoundingClientRect(),
    }));
    host.remove();
    const found: string[] = [];
    for (const [i, a] of texts.entries())
      for (const b of texts.slice(i + 1)) {
        const wide = Math.min(a.box.right, b.box.right) - Math.max(a.box.left, b.box.left);
        const high = Math.min(a.box.bottom, b.box.bottom) - Math.max(a.box.top, b.box.top);
        if (wide > 3 && high > 4) found.push(`"${a.text}" over "${b.text}"`);
      }
    return found;
  }, svg);
}

export function labelCases(here: Here): void {
  const names = {
    "short names": (n: number): string => `n${n}`,
    "long names": (n: number): string => `ip-10-0-12-${180 + n}.eu-central-1.compute.internal`,
  };
  describe("texts in pictures", () => {
    for (const [size, options] of Object.entries(sizes))
      for (const [kind, name] of Object.entries(names))
        pageTest(
          here,
          `do not lie over one another: ${size}, ${kind}`,
          (world) => world.server.url.replace(/\?.*/, ""),
          async (page, world) => {
            const trace = join(world.folder, "labels.ndjson");
            record(trace, namedAs(name, 3), "1");
            const server = await startReplayServer({
              assets: world.assets,
              trace,
              live: null,
              port: 0,
              host: "127.0.0.1",
            });
            try {
              await page.goto(server.url);
              await whenOpen(page);
              const found: Record<string, string[]> = {};
              for (const [view, key] of Object.entries(viewKeys)) {
                await page.keyboard.press(key);
                await settle(page);
                found[view] = await overlaps(
                  page,
                  size === "phone" ? /column width \(SVG/ : /page width \(SVG/,
                );
              }
              expect(found).toEqual({ spacetime: [], cluster: [], members: [], convergence: [] });
            } finally {
              await server.close();
            }
          },
          { ...options, empty: true },
        );
  });
}
