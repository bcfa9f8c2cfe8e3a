/** What can be taken away: pictures, the scenario, a trace for another tool. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect } from "vitest";
import type { Page } from "playwright-core";
import { openFile, record, scenario, splitUrl, staleRead } from "../browser.ts";
import { eventually, type Here, pageTest } from "../case.ts";

async function exported(page: Page, item: RegExp): Promise<{ name: string; bytes: Buffer }> {
  await page.getByRole("button", { name: "Export" }).click();
  const download = page.waitForEvent("download");
  await page.getByRole("menuitem", { name: item }).click();
  const file = await download;
  return { name: file.suggestedFilename(), bytes: readFileSync(await file.path()) };
}

async function figureTexts(page: Page): Promise<string[]> {
  const svg = (await exported(page, /page width \(SVG/)).bytes.toString().replaceAll("&quot;", '"');
  return svg.match(/(?<=>)[^<]+(?=<\/text>)/g) ?? [];
}

export function exportCases(here: Here): void {
  describe("export", () => {
    pageTest(
      here,
      "a counterexample opens on its conflict, with the kinds of messages and the texts of calls",
      (world) => splitUrl(world),
      async (page) => {
        await openFile(page, staleRead);
        await page.locator(".view-history").waitFor();
        const conflict = ['write "z" 19 → true', 'read "z" → 21', 'read "z" → 19'];
        const texts = await figureTexts(page);
        expect(texts).toEqual(expect.arrayContaining(conflict));
        expect(texts).not.toContain("0 s");
        // Once in the legend, and on the arrows.
        expect(texts.filter((text) => text === "append").length).toBeGreaterThan(2);
        await page.getByRole("button", { name: "History" }).click();
        expect(await figureTexts(page)).toEqual(
          expect.arrayContaining([...conflict, "call 7 to n1"]),
        );
      },
    );

    pageTest(
      here,
      "a figure has every node, and says what it leaves out",
      (world) => splitUrl(world),
      async (page, world) => {
        const faults = [{ kind: "crash", atMs: 100, node: 85 }];
        const file = { name: "ninety", nodes: 90, start: "warm", durationMs: 300, faults };
        await openFile(page, record(join(world.folder, "ninety.ndjson"), file, "1").path);
        await page
          .getByRole("heading", { name: /ninety/ })
          .first()
          .waitFor();
        expect((await figureTexts(page)).join(" ")).toMatch(
          /n88 .*crash n85.*all 90 nodes.*not shown: messages/,
        );
      },
    );

    pageTest(
      here,
      "gives the view as PNG and SVG, the scenario, and a trace for Perfetto",
      (world) => splitUrl(world, "view=spacetime&t=2000000&w=1900000_2200000"),
      async (page, world) => {
        const png = await exported(page, /column width \(PNG/);
        expect(png.name).toBe("short-split-spacetime-1.9s-2.2s-column.png");
        expect(png.bytes.subarray(1, 4).toString()).toBe("PNG");
        expect(png.bytes.length).toBeGreaterThan(10_000);

        const svg = (await exported(page, /column width \(SVG/)).bytes.toString();
        const parsed = await page.evaluate((text) => {
          const parsedSvg = new DOMParser().parseFromString(text, "image/svg+xml");
          return {
            wrong: parsedSvg.querySelector("parsererror")?.textContent ?? null,
            paths: parsedSvg.querySelectorAll("path").length,
            texts: [...parsedSvg.querySelectorAll("text")].map((one) => one.textContent),
          };
        }, svg);
        expect(parsed.wrong).toBeNull();
        expect(parsed.paths).toBeGreaterThan(20);
        expect(parsed.texts).toEqual(
          expect.arrayContaining(["n0", "n4", "2 s", "gossip", "commit", "partition"]),
        );
        // No cursor, and no text under 7 points.
        expect(parsed.texts).not.toContain("2.000 s");
        expect(svg).toMatch(/^<svg [^>]*width="85mm"[^>]*viewBox="0 0 340 /);
        expect(svg).not.toMatch(/font-size="\d(\.\d+)?"/);

        const csv = (await exported(page, /CSV/)).bytes.toString();
        expect(csv).toMatch(/^time_s,.*behind_n4.*\n1\.9,0,5,/);

        const file = JSON.parse((await exported(page, /Scenario/)).bytes.toString()) as Record<
          string,
          unknown
        >;
        expect(file["seed"]).toBe("1");
        expect(scenario(file)).toMatchObject({ name: "short-split", durationMs: 6000 });

        const perfetto = JSON.parse((await exported(page, /Perfetto/)).bytes.toString()) as {
          traceEvents: { ph: string }[];
        };
        const sends = world.split.lines.filter((line) => line.includes('"k":"send"')).length;
        expect(perfetto.traceEvents.filter(({ ph }) => ph === "s")).toHaveLength(sends);
      },
    );

    pageTest(
      here,
      "every picture can be had as SVG",
      (world) => splitUrl(world, "view=cluster&t=3500000"),
      async (page) => {
        for (const key of ["2", "3", "4"]) {
          await page.keyboard.press(key);
          const { bytes } = await exported(page, /page width \(SVG/);
          expect(bytes.toString()).toMatch(/^<svg [\s\S]+<path[\s\S]+<\/svg>\n$/);
        }
        await page.keyboard.press("5");
        await page.getByRole("button", { name: "Export" }).click();
        await page.getByRole("menuitem", { name: /page width \(SVG/ }).click();
        await eventually(() => page.locator(".status").textContent()).toContain(
          "This view is a table",
        );
        expect((await exported(page, /CSV/)).bytes.toString()).toMatch(
          /^time_s,table,node,.*\n3\.5,kv,n0,/,
        );
      },
    );
  });
}
