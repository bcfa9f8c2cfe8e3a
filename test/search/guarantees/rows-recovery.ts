/** Nodes that are new, restored, stopped or reseeded, and what must come right after a wrong clock or a careless DELETE. */
import type { Row } from "./row.ts";

const gate = "runtime/node/gate.ts";
const lifeCycleHost = "runtime/engine/replication/thread/peers/life-cycle-host.ts";
const backup = "runtime/engine/backup";

const ofCopies: readonly Row[] = [
  {
    guarantee: "G7",
    judge: "complete-copy",
    workloads: ["recovery"],
    interfaces: ["client", "PostgreSQL", "live query", "Consul", "DNS", "exit code"],
    bugs: [
      {
        name: "new-node-answers-reads",
        file: gate,
        find: "return this.#reported.unreadable;",
        replace: "return null;",
        fault: "a node answers reads before it has the cluster's data",
      },
      {
        name: "refilling-node-feeds-live-queries",
        // Live queries pass this gate twice, in two files.
        file: "runtime/engine/service/readable.ts",
        find: "return unreadable === null;",
        replace: "return unreadable === null || /live-(service|process)/.test(new Error().stack);",
        fault: "a live query does not wait until its node has the cluster's data",
      },
      {
        name: "refilling-node-answers-lookups",
        file: "runtime/engine/catalog/catalog.ts",
        find: "if (isReadable(this.node)) return this.unready === null",
        replace: "if (this.node) return this.unready === null",
        fault: "DNS and Consul's API answer before the node has the cluster's data",
      },
      {
        name: "restored-node-counts-as-complete",
        file: lifeCycleHost,
        find: "isComplete: options.isComplete,",
        replace: "isComplete: options.isComplete || options.isRestored,",
        fault: "a restored node answers reads from its backup",
        with: ["restore"],
      },
      {
        name: "new-node-takes-writes",
        file: "runtime/node/local-node.ts",
        find: "if (request.isOwn !== true) await this.#gate.pass(request.timeoutMs, request.withdrawal);",
        replace: "if (request.isOwn !== true) await null;",
        fault: "a node acknowledges writes before it has caught up",
      },
      {
        name: "restarted-node-delays-reads",
        file: gate,
        find: "return this.#reported.unreadable;",
        replace: "return this.#reported.why;",
        fault: "a node that has its data answers no read until it is ready",
      },
      {
        name: "missed-reseed-is-ignored",
        file: lifeCycleHost,
        find: "this.#noteReseed(() => this.#missedReseed.hear({ peer, id }, this.#relation(peer)));",
        replace: "",
        fault: "a host that has missed a reseed goes on taking writes",
      },
      {
        name: "failed-hand-over-exits-with-0",
        file: "runtime/cli/agent/agent.ts",
        find: "hasAbandoned ? exitCodes.notHandedOver : exitCodes.ok",
        replace: "exitCodes.ok",
        fault: "a node that stops does not report that only it has some writes",
      },
    ],
  },
  {
    guarantee: "S1",
    judge: "discovery",
    kinds: ["deleted-service"],
    workloads: ["recovery"],
    interfaces: ["client", "Consul", "DNS"],
    bugs: [
      {
        name: "delete-unregisters-for-good",
        file: "runtime/engine/catalog/own/keeper-host.ts",
        find: 'this.#handle({ type: "removal", registration: removalOf(stored) });\n    const key',
        replace: "this.#discard(stored);\n    const key",
        fault: "a node takes any DELETE of its instances for a deregistration",
      },
    ],
  },
];

const ofClocks: readonly Row[] = [
  {
    guarantee: "G12",
    judge: "final-rows",
    kinds: ["later-write"],
    workloads: ["clocks"],
    interfaces: ["HTTP", "PostgreSQL", "Consul"],
    bugs: [
      {
        name: "same-value-is-no-write",
        file: "runtime/engine/store/capture/row-changes.ts",
        find: "if (stream.skipsUnchanged !== true && !skipsUnchanged(plan.schema))",
        replace: "if (false)",
        fault: "a later write of the value that its node shows loses",
      },
      {
        name: "corrected-clock-still-wins",
        file: "runtime/engine/store/database/engine.ts",
        find: "if (this.clock.followWallClock(wallMs)) this.#farSeen = true;",
        replace: "this.clock.followWallClock = () => false;",
        fault: "a node whose clock was ahead goes on dating its writes in the future",
      },
    ],
  },
  {
    guarantee: "G12",
    judge: "operations",
    kinds: ["backups", "restore"],
    workloads: ["clocks"],
    interfaces: ["command line", "backups"],
    bugs: [
      {
        name: "backups-stop-after-wrong-clock",
        file: `${backup}/main.ts`,
        find: "if (isRecent(lastMs, Date.now(), minAgeMs))",
        replace: "if (Date.now() - lastMs < minAgeMs)",
        fault: "a backup that is dated in the future counts as recent",
      },
      {
        name: "restore-takes-future-backup",
        file: `${backup}/find-backup.ts`,
        find: "const readable = withoutMisdated(",
        replace: "doubtAbout = () => null;\nconst readable = ((backups) => backups)(",
        fault: "a restore takes a backup that is dated in the future, and not a fuller one",
      },
      {
        name: "restore-ignores-backdated-backup",
        file: `${backup}/find-backup.ts`,
        find: "    doubtAbout(found, earlier) ??\n",
        replace: "",
        fault: "a restore passes over a fuller backup that is dated in the past",
      },
    ],
  },
];

export const recoveryRows: readonly Row[] = [...ofCopies, ...ofClocks];
