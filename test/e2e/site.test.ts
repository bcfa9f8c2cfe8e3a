/** The manual's site in a browser, as `patina docs` serves it in a clone. */
import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { Browser, BrowserContextOptions, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { skipFor } from "../support/needs.ts";
import { siteBuildLimitMs } from "../support/site-build.ts";
import { hasBrowser, launch, noBrowser, openPage } from "./browser.ts";

const program = join(import.meta.dirname, "../../packaging/patina.mjs");

/** Runs in the page. */
function layoutFaults(): string[] {
  const sidebar = document.querySelector(".VPSidebar");
  const main = document.querySelector("main");
  const titles = [...document.querySelectorAll(".VPSidebar .text")];
  if (sidebar === null || main === null || titles.length === 0) return ["a part is missing"];
  const edge = sidebar.getBoundingClientRect().right;
  const faults = titles
    .filter((title) => {
      const { left, right } = title.getBoundingClientRect();
      return left < 0 || right > edge;
    })
    .map((title) => `"${title.textContent}" is cut off`);
  for (const link of document.querySelectorAll(".outline-link"))
    if (link.scrollWidth > link.clientWidth) faults.push(`"${link.textContent}" is shortened`);
  if (main.getBoundingClientRect().left < edge) faults.push("the sidebar covers the text");
  if (document.documentElement.scrollWidth > innerWidth) faults.push("the page scrolls sideways");
  return faults;
}

describe("the site", skipFor(hasBrowser ? null : noBrowser), () => {
  let browser: Browser;
  let url: string;
  let stop: () => void;

  beforeAll(async () => {
    const child = spawn(process.execPath, [program, "docs", "--json", "--quiet"], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    stop = () => child.kill();
    const first = await createInterface(child.stdout)[Symbol.asyncIterator]().next();
    if (first.done === true) throw new Error("patina docs exited without an address");
    ({ url } = JSON.parse(first.value) as { url: string });
  }, siteBuildLimitMs);
  afterAll(() => stop());
  beforeAll(async () => {
    browser = await launch();
    return () => browser.close();
  });

  /** The server's policy forbids requests to other hosts, so the browser would complain of one. */
  async function open(path: string, options?: BrowserContextOptions): Promise<Page> {
    const { page, complaints, close } = await openPage({ browser }, url + path, options);
    onTestFinished(async () => {
      await close();
      expect(complaints).toEqual([]);
    });
    // Buttons do nothing until Vue has taken over the page.
    await page.locator(".VPDocAsideOutline.has-outline").waitFor({ state: "attached" });
    return page;
  }

  test("a search leads to the section that describes an export", async () => {
    const page = await open("/");
    await page.getByRole("button", { name: "Search" }).click();
    await page.locator("#localsearch-input").fill("PatinaClient");
    await page.locator('.result[href="/api/client.html#patinaclient"]').click();
    const heading = page.locator("main h3#patinaclient");
    await expect.poll(async () => (await heading.boundingBox())?.y).toBeLessThan(300);
  });

  test("a search for a task puts the section on that task first", async () => {
    const sections = {
      "join a host": "/operate/joining.html#joining",
      "how do I restore a backup": "/operate/backup.html#restore-a-backup",
      "add a node": "/operate/joining.html#joining",
      "how do I remove a host": "/operate/membership.html#removing-a-node",
      "how can I export a table": "/develop/import.html#export",
      "revoke a stolen host": "/operate/security.html#a-stolen-host",
      "why is my row missing": "/operate/troubleshooting.html#a-row-is-missing-or-differs",
      "which ports to open": "/operate/network.html#the-network-between-nodes",
      "elect a leader": "/discovery/locks.html#locks",
      "import a cs": "/develop/import.html#import-and-export",
      "run migratons": "/develop/migrations.html#migrations-in-a-cluster",
    };
    const page = await open("/");
    await page.getByRole("button", { name: "Search" }).click();
    const first = page.locator("a.result").first();
    for (const [phrase, section] of Object.entries(sections)) {
      await page.locator("#localsearch-input").fill(phrase);
      await expect.poll(() => first.getAttribute("href"), { message: phrase }).toBe(section);
    }
  });

  test("no line ends inside an option, whatever the width of a phone", async () => {
    const page = await open("/operate/joining.html");
    const options = page.locator("main :not(pre) > code", { hasText: /^--\w+$/ });
    expect(await options.and(page.locator("a > code")).count()).toBeGreaterThan(0);
    const brokenAtSomeWidth = await options.evaluateAll((codes) => {
      const broken = new Set<string>();
      for (let width = 240; width <= 430; width += 2) {
        document.querySelector("main")?.style.setProperty("width", `${width}px`);
        for (const code of codes)
          if (code.getClientRects().length > 1) broken.add(code.textContent);
      }
      return [...broken];
    });
    expect(brokenAtSomeWidth).toEqual([]);
  });

  test("in windows of common widths, the sidebar shows its titles in full beside the text", async () => {
    const page = await open("/reference/figures.html");
    for (const width of [1024, 1280, 1366, 1440, 1536, 1600, 1680, 1920, 2560]) {
      await page.setViewportSize({ width, height: 900 });
      await expect
        .poll(() => page.evaluate(layoutFaults), { message: `at ${width} pixels` })
        .toEqual([]);
    }
  });

  test("on a phone in the dark, the menu opens a page that fits the screen", async () => {
    const viewport = { width: 375, height: 700 };
    const page = await open("/api/react.html", { viewport, colorScheme: "dark" });
    await page.locator(".VPLocalNav .menu").click();
    await page.locator(".VPSidebar").getByRole("link", { name: "patina/kysely" }).click();
    await page.locator("main").getByRole("link", { name: "Patina as a library" }).click();
    await page.locator("main table").first().waitFor();
    expect(await page.locator("html").getAttribute("class")).toContain("dark");
    expect(await page.evaluate(() => document.documentElement.scrollWidth)).toBe(viewport.width);
  });
});
