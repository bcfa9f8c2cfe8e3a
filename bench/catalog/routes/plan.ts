/** What a run measures, as the command line says. */
import { parseArgs } from "node:util";
import { has } from "../../common/installed.ts";
import { releases } from "../../common/releases.ts";
import { changesPerSecond } from "./churn.ts";
import { FleetCatalog, minInstances } from "./fleet-catalog.ts";

export const usage = `usage: npm run bench catalog -- routes [MEASURE…] [OPTION…]

Measures one host that holds the catalog of a fleet of 800, while ${changesPerSecond} checks change each second.
Needs Linux and an otherwise idle machine.

  delay           from a change to a live query of all routes
  busy            the same while other programs keep all cores busy
  joins           the same routes by a query that Corrosion can follow too; by default only beside it
  small           the cores that 100 live queries of small services add
  restart         from SIGTERM until DNS answers again, and the private memory then
  new-host        from the start of an empty host until DNS answers
  --instances N   the size of the catalog (default 100000, at least ${minInstances})
  --seconds N     how long each measure lasts (default 10)
  --patience N    how many more seconds to wait for changes that are late (default 20)
  --systems A,B…  of patina (this checkout), release and corrosion
                  (default: all, but corrosion only if it is on the PATH)
  --release X     a commit, or the folder of an installed package (default: the last release)
`;

const options = {
  instances: { type: "string", default: "100000" },
  seconds: { type: "string", default: "10" },
  patience: { type: "string", default: "20" },
  systems: { type: "string" },
  release: { type: "string", default: releases.at(-1) as string },
  help: { type: "boolean", default: false },
} as const;

const allMeasures = ["delay", "busy", "joins", "small", "restart", "new-host"] as const;
const allSystems = ["patina", "release", "corrosion"] as const;

export type Measure = (typeof allMeasures)[number];
export type SystemName = (typeof allSystems)[number];

export interface Plan {
  readonly catalog: FleetCatalog;
  readonly measures: ReadonlySet<Measure>;
  readonly systems: ReadonlySet<SystemName>;
  readonly release: string;
  readonly seconds: number;
  readonly patienceSeconds: number;
}

export class OptionError extends Error {
  override name = "OptionError";
}

/** @returns null for `--help` @throws OptionError */
export function planOf(args: readonly string[]): Plan | null {
  const { values, positionals } = parseArgs({ args: [...args], allowPositionals: true, options });
  if (values.help) return null;
  const systems = systemsOf(values.systems);
  const measures = chosen(
    "measure",
    positionals.length > 0 ? positionals : allMeasures,
    allMeasures,
  );
  if (positionals.length === 0 && !systems.has("corrosion")) measures.delete("joins");
  if (!measures.has("joins")) {
    if (values.systems !== undefined && systems.has("corrosion"))
      throw new OptionError("corrosion runs only the measure joins");
    systems.delete("corrosion");
  }
  return {
    catalog: new FleetCatalog(wholeNumber("--instances", values.instances, minInstances)),
    measures,
    systems,
    release: values.release,
    seconds: wholeNumber("--seconds", values.seconds, 1),
    patienceSeconds: wholeNumber("--patience", values.patience, 1),
  };
}

function systemsOf(list: string | undefined): Set<SystemName> {
  const systems = chosen("system", list?.split(",") ?? allSystems, allSystems);
  if (systems.has("corrosion") && !has("corrosion")) {
    if (list !== undefined) throw new OptionError("corrosion is not on the PATH");
    systems.delete("corrosion");
  }
  return systems;
}

function chosen<Name extends string>(
  what: string,
  names: readonly string[],
  known: readonly Name[],
): Set<Name> {
  const unknown = names.find((name) => !known.includes(name as Name));
  if (unknown !== undefined)
    throw new OptionError(`unknown ${what} "${unknown}"; use one of ${known.join(", ")}`);
  return new Set(known.filter((name) => names.includes(name)));
}

function wholeNumber(option: string, text: string, min: number): number {
  if (/^\d+$/.test(text) && Number(text) >= min) return Number(text);
  throw new OptionError(`${option} must be a whole number of at least ${min}, not "${text}"`);
}
