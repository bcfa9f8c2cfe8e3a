/** Describes in plain words a trace's host faults, and ordinary events such as load, releases and operators' tasks. */
import { isSickness } from "../../../sim/scenario/host-faults.ts";
import type { JsonObject } from "../ingest/line-fields.ts";

/** Each completes "n3 is sick:". Short enough to stand below a node's name. */
const sicknessWords: Readonly<Record<string, string>> = {
  "full-disk": "disk full",
  "hung-writer": "writer hung",
  "slow-writer": "disk slow",
  "long-write": "busy with an endless write",
  "file-lock": "database locked by another program",
  block: "event loop blocked",
};

/** By kind, or by kind and variant. `@` stands for the host. */
const eventWords: Readonly<Record<string, string>> = {
  "idle-migration": "a migration idles in its transaction on @",
  "interrupted-sync any": "@ is to lose its power at one of its next syncs",
  "interrupted-sync database": "@ is to lose its power at one of SQLite's next syncs",
  "interrupted-sync file": "@ is to lose its power at one of its next syncs of a plain file",
  "kill writer": "the writer process of @ is killed",
  "kill readers": "the readers' process of @ is killed",
  "kill live": "the live queries' process of @ is killed",
  "service-down": "the service on @ does not answer",
  "load steady": "clients write steadily on @",
  "load burst": "clients send a burst of writes to @",
  "load sessions": "clients run PostgreSQL transactions on @",
  "load live-queries": "clients run live queries on @",
  "operator inspect": "an operator inspects @",
  "operator voters": "an operator sets out to start the voters",
  "operator token": "an operator sets out to add and revoke an API token",
  "operator authority": "an operator sets out to replace the certificate authority",
  "operator backup": "an operator sets out to back up @",
  "operator schema": "an operator sets out to change the schema on @",
  "operator canary": "an operator sets out to set a canary on @",
  "operator purge": "an operator sets out to purge deleted rows",
  "operator leave": "an operator sets out to take @ out of the cluster",
  "operator revoke": "an operator sets out to revoke @",
};

/** What ails a node that still runs; null for any other fault. */
export function sicknessOf({ kind, factor }: JsonObject): string | null {
  if (kind === "slow") return `${String(factor)} times slower`;
  const name = String(kind);
  return sicknessWords[name] ?? (isSickness(name) ? name : null);
}

/** Describes a fault or event on a host. Returns null for basic faults such as a crash, whose names say enough. */
export function hostFaultText(fault: JsonObject, host: string): string | null {
  const sickness = sicknessOf(fault);
  if (sickness !== null) return `${host} is sick: ${sickness}`;
  const [kind, variant] = [String(fault["kind"]), String(fault["variant"])];
  const words = eventWords[`${kind} ${variant}`] ?? eventWords[kind];
  if (words !== undefined) return words.split("@").join(host);
  const programs = typeof fault["program"] === "string" ? fault["program"] : "each program";
  switch (kind) {
    case "release":
      return `a release with a migration (${variant}) reaches ${host}`;
    case "operator":
      return `an operator begins the task “${variant}” on ${host}`;
    case "load":
      return `clients put load (${variant}) on ${host}`;
    case "kill-program":
      return `${programs} on ${host} is killed`;
    case "pause-program":
      return `${programs} on ${host} is paused`;
    default:
      return null;
  }
}

/** Whether this belongs to an application's ordinary life, so that it must not look like a fault. */
export function isOrdinaryEvent(kind: string): boolean {
  return kind === "load" || kind === "release" || kind === "operator";
}
