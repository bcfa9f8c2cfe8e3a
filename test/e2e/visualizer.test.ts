/** The visualizer in a real browser. One browser for all: the cases are told in files of their own. */
import { afterAll, beforeAll, beforeEach } from "vitest";
import { hasBrowser, noBrowser, startWorld, type World } from "./browser.ts";
import { dataCases } from "./cases/data.ts";
import { everyoneCases } from "./cases/everyone.ts";
import { exportCases } from "./cases/exports.ts";
import { forkCases } from "./cases/fork.ts";
import { labelCases } from "./cases/labels.ts";
import { linkCases } from "./cases/links.ts";
import { liveCases } from "./cases/live.ts";
import { logCases } from "./cases/log.ts";
import { nodeCases } from "./cases/node.ts";
import { serverCases } from "./cases/server.ts";
import { sourceCases } from "./cases/sources.ts";
import { stepCases } from "./cases/steps.ts";
import { storyCases } from "./cases/story.ts";
import { timeCases } from "./cases/time.ts";
import { viewCases } from "./cases/views.ts";

let world: World | undefined;

beforeAll(async () => {
  if (hasBrowser) world = await startWorld();
});
beforeEach(({ skip }) => skip(!hasBrowser, noBrowser));

afterAll(async () => {
  await world?.close();
});

const here = (): World => {
  if (world === undefined) throw new Error("the browser is started before any case");
  return world;
};

for (const cases of [
  sourceCases,
  liveCases,
  nodeCases,
  viewCases,
  timeCases,
  stepCases,
  dataCases,
  forkCases,
  linkCases,
  exportCases,
  everyoneCases,
  labelCases,
  logCases,
  storyCases,
  serverCases,
])
  cases(here);
