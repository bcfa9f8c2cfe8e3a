/** Sick hosts and sessions. */
import type { Row } from "./row.ts";

const lookups = ["SQL", "live queries", "DNS", "Consul"];
const cannotStore = ["full-disk", "hung-writer", "long-write", "file-lock"];

export const sickHostsRows: readonly Row[] = [
  {
    guarantee: "S1",
    judge: "discovery",
    workloads: ["service"],
    interfaces: lookups,
    bugs: [
      {
        name: "ttl-is-1000-times-too-long",
        file: "runtime/engine/catalog/checks/check-runner.ts",
        find: "this.#expireAfter(check, probe.ttlMs);",
        replace: "this.#expireAfter(check, probe.ttlMs * 1000);",
        fault: "an instance whose heartbeats have stopped stays in the answers",
        with: ["service-down"],
      },
      {
        name: "notes-of-stalled-nodes-are-dropped",
        file: "runtime/engine/catalog/unstored/notes.ts",
        find: "else this.heard.set(member, values);",
        replace: "",
        fault: "a failed check counts only once it is stored",
        with: ["service-down"],
      },
      {
        name: "sql-sees-only-the-file",
        file: "runtime/engine/catalog/unstored/overlay.ts",
        find: "return tables.length === 0 ? null : { tables, views };",
        replace: "return null;",
        fault: "on a stalled node, SQL offers instances that DNS has dropped",
        with: cannotStore,
      },
    ],
  },
  {
    guarantee: "S2",
    judge: "problems",
    workloads: ["service"],
    interfaces: ["client"],
    bugs: [
      {
        name: "stalled-member-is-not-named",
        file: "runtime/node/problems/stalls.ts",
        find: "(stall && addr !== self ?",
        replace: "(stall && cannotStore(stall) && addr !== self ?",
        fault: "no problem names a member whose writer is busy",
        with: ["long-write"],
      },
    ],
  },
  {
    guarantee: "S2",
    judge: "progress",
    workloads: ["service"],
    interfaces: ["client", "PostgreSQL"],
    bugs: [
      {
        name: "hung-writer-stays",
        file: "runtime/node/store-health.ts",
        find: "} else if (this.#frozenMs >= this.#patienceMs) {",
        replace: "} else if (this.#frozenMs >= 10 * this.#patienceMs) {",
        fault: "a hung writer is replaced only after minutes",
        with: ["hung-writer"],
      },
      {
        name: "idle-session-keeps-the-turn",
        file: "runtime/engine/service/migration-lock/node-migration-lock.ts",
        find: "if (!claim.hasIdledTooLong) continue;",
        replace: "continue;",
        fault: "a session that idles in a migration blocks the table for ever",
        with: ["idle-migration"],
      },
    ],
  },
  {
    guarantee: "S3",
    judge: "progress",
    kinds: ["kept-out", "overdue"],
    workloads: ["waiters"],
    interfaces: ["client", "PostgreSQL"],
    bugs: [
      {
        name: "waiting-read-keeps-its-slot",
        file: "runtime/engine/service/client-service.ts",
        find: 'slot.moveTo("version");',
        replace: "",
        fault: "reads that wait for a version keep other reads out",
      },
      {
        name: "waiting-write-keeps-its-slot",
        file: "runtime/engine/service/client-service.ts",
        find: 'slot.moveTo(numbers === null ? "migration" : "numbers",',
        replace: 'slot.moveTo("writer",',
        fault: "writes that wait for a migration keep writes to other tables out",
      },
    ],
  },
];
