/** Takes the measures of one package, in an order that needs few starts, since a start may take a minute. */
import { useOf } from "../../common/process-use.ts";
import { Churn } from "./churn.ts";
import {
  type Figures,
  type LiveMeasure,
  routesByJoins,
  routesByView,
  settle,
  smallServices,
} from "./live-measures.ts";
import { PatinaHost } from "./patina-host.ts";
import type { Plan } from "./plan.ts";
import type { Figure } from "./table.ts";

export async function* measurePatina(program: string, dir: string, plan: Plan): Figures {
  const { catalog, measures } = plan;
  const pair = await PatinaHost.pair(program, dir);
  await using writer = pair[0];
  await using host = pair[1];
  writer.start();
  await writer.untilApiAnswers();
  await catalog.write(writer.api);
  await writer.untilDnsAnswers(catalog.lastService);

  const beganMs = performance.now();
  host.start(writer);
  await host.untilDnsAnswers(catalog.lastService);
  if (measures.has("new-host")) yield { row: "newHost", value: secondsSince(beganMs) };
  const liveMeasures = liveMeasuresOf(plan);
  if (liveMeasures.length === 0 && !measures.has("restart")) return;
  await host.untilApiAnswers();
  await settle(host, plan);

  // Only a restart ends the subscriptions of a measure at once, so the one that is timed comes after the first.
  const churn = new Churn(writer.api, catalog.instances);
  const [first, ...others] = liveMeasures;
  if (first !== undefined) yield* first(host, churn, plan);
  if (measures.has("restart")) yield* await restart(host, writer, plan);
  for (const [i, measure] of others.entries()) {
    if (i > 0 || !measures.has("restart")) await restart(host, writer, plan);
    yield* measure(host, churn, plan);
  }
}

function liveMeasuresOf({ measures }: Plan): LiveMeasure[] {
  const chosen: LiveMeasure[] = [];
  if (measures.has("small")) chosen.push(smallServices);
  if (measures.has("delay") || measures.has("busy")) chosen.push(routesByView);
  if (measures.has("joins")) chosen.push(routesByJoins);
  return chosen;
}

async function restart(host: PatinaHost, seed: PatinaHost, plan: Plan): Promise<Figure[]> {
  const privateMb = (): number => useOf(host.pid).privateBytes / 2 ** 20;
  const beganMs = performance.now();
  await host.stop("SIGTERM");
  host.discardSubscriptions();
  host.start(seed);
  await host.untilDnsAnswers(plan.catalog.lastService);
  const figures: Figure[] = [
    { row: "restart", value: secondsSince(beganMs) },
    { row: "memory", value: privateMb() },
  ];
  // A node may answer before it has done all the work of a start.
  await host.untilApiAnswers();
  await settle(host, plan);
  return [...figures, { row: "idleMemory", value: privateMb() }];
}

function secondsSince(beganMs: number): number {
  return (performance.now() - beganMs) / 1000;
}
