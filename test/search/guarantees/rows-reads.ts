/** What clients may conclude from reads and confirmations. */
import type { Row } from "./row.ts";

const live = "runtime/engine/live";
const thread = "runtime/engine/replication/thread";
const writer = "runtime/engine/writer";
const clientService = "runtime/engine/service/client-service.ts";

export const readsRows: readonly Row[] = [
  {
    guarantee: "G8",
    judge: "write-order",
    kinds: ["order", "min-version", "own-write"],
    workloads: ["reads"],
    interfaces: ["HTTP", "client", "PostgreSQL", "live query"],
    bugs: [
      {
        name: "read-ignores-min-version",
        file: clientService,
        find: "await this.#waitForVersion(version, held, slot);",
        replace: "",
        fault: "a read does not wait for x-patina-min-version",
      },
      {
        name: "min-version-is-one-too-low",
        file: "runtime/front/http/routes/request-options.ts",
        find: "return Number(version) === 0 ? null : { actorId, version: Number(version) };",
        replace: "return Number(version) <= 1 ? null : { actorId, version: Number(version) - 1 };",
        fault: "a read waits only for the version before",
      },
      {
        name: "min-version-gives-up-in-silence",
        file: `${thread}/net-requests.ts`,
        find: "waits.wait(request, done)",
        replace: "waits.wait(request, () => done({ wanted: 1, applied: 1 }))",
        fault: "a read whose wait has timed out is answered from old rows",
      },
      {
        name: "client-drops-min-version",
        file: "runtime/client/client.ts",
        find: '{ "x-patina-min-version": `${actor}:${version}` }',
        replace: '{ "x-patina-version": `${actor}:${version}` }',
        fault: "the client does not pass minVersion on",
      },
      {
        name: "version-overtakes-earlier-ones",
        file: "runtime/engine/store/sqlite-store.ts",
        find: "this.#gate = new Gate(this.#order);",
        replace: `this.#gate = new Gate(this.#order);
          this.#gate.receive = (store, wallMs, { chunks, overwritten }) => store.receive(wallMs, chunks, overwritten);`,
        fault: "a version is applied before the same node's earlier ones",
        with: ["partition"],
      },
    ],
  },
  {
    guarantee: "G8",
    judge: "live-queries",
    workloads: ["live"],
    interfaces: ["client", "HTTP streams"],
    bugs: [
      {
        name: "live-query-keeps-row-that-left",
        file: `${live}/process/keys/relevance.ts`,
        find: "[...former, ...this.#walker.stored(steps[0], writtenKey, keys)]",
        replace: "[...this.#walker.stored(steps[0], writtenKey, keys)]",
        fault: "a live query keeps a row that has left its filter",
      },
      {
        name: "live-query-misses-row-that-entered",
        file: `${live}/process/keys/relevance.ts`,
        find: "[...former, ...this.#walker.stored(steps[0], writtenKey, keys)]",
        replace: "[...former]",
        fault: "a live query misses a row that has entered its filter",
      },
      {
        name: "live-row-keeps-its-place",
        file: `${live}/process/results/keyed-rows.ts`,
        find: "if (!isSame || (ordered && place !== old)) record(",
        replace: "if (!isSame) record(",
        fault: "a row that is sorted by a column which it does not show stays in its place",
      },
      {
        name: "resumed-stream-skips-a-change",
        file: `${live}/process/delivery/engine-subscribers.ts`,
        find: "from: from ?? (skipRows ? live.lastChange : null)",
        replace: "from: from !== null || skipRows ? live.lastChange : null",
        fault: "a resumed stream lacks the changes that were made meanwhile",
      },
    ],
  },
  {
    guarantee: "G9",
    judge: "write-order",
    kinds: ["partial-row"],
    workloads: ["reads"],
    interfaces: ["HTTP", "client", "PostgreSQL", "live query"],
    bugs: [
      {
        name: "update-does-not-wait-for-insert",
        file: "runtime/engine/store/merge/table-view.ts",
        find: "if (slot === null) return 0;",
        replace: "if (slot === null) return Infinity;",
        fault: "an update that arrives first shows a row without the values of its insert",
        with: ["partition", "link"],
      },
    ],
  },
  {
    guarantee: "G13",
    judge: "waits",
    workloads: ["reads"],
    interfaces: ["HTTP", "client", "PostgreSQL", "Consul", "command line"],
    bugs: [
      {
        name: "wait-ignores-what-was-read",
        file: `${thread}/net-requests.ts`,
        find: 'if (message.kind === "applied" || message.kind === "askApplied")\n      this.#waits?.heard(from, message);',
        replace:
          'if (message.kind === "applied" || message.kind === "askApplied")\n      this.#waits?.heard(from, { ...message, seen: [] });',
        fault: "a peer confirms a write without the other nodes' writes that it could read",
      },
      {
        name: "empty-transaction-does-not-wait",
        file: clientService,
        find: "const peers = wait === null ? null : await",
        replace:
          "const peers = wait === null ? null : result.version === null ? { wanted: 0, applied: 0 } : await",
        fault: "a retry that changes nothing is confirmed at once",
      },
      {
        name: "wait-all-needs-no-majority",
        file: `${thread}/net-requests.ts`,
        find: "isOfClient: tables !== undefined",
        replace: 'isOfClient: tables !== undefined && peers !== "all"',
        fault: "wait=all succeeds on a node that is cut off",
      },
      {
        name: "decided-is-only-all",
        file: "runtime/front/http/routes/transactions.ts",
        find: "return { peers: wait, timeoutMs };",
        replace: 'return { peers: "all", timeoutMs };',
        fault: "wait=decided does not wait for a member that is down",
      },
      {
        name: "partial-wait-gets-status-200",
        file: "runtime/front/http/routes/transactions.ts",
        find: "peers.applied < peers.wanted ? 202 : 200",
        replace: "peers.applied === 0 ? 202 : 200",
        fault: "a wait is confirmed by the first of several peers",
      },
      {
        name: "remote-commit-does-not-wait",
        file: clientService,
        find: "const wait = { peers: 1, timeoutMs",
        replace: "const wait = { peers: 0, timeoutMs",
        fault: "synchronous_commit = remote_write waits for nobody",
      },
      {
        name: "consistent-is-ignored",
        file: "runtime/front/consul/consistency.ts",
        find: 'if (!parameters.has("consistent") && (this.#node',
        replace: "if ((this.#node",
        fault: "a consistent read is answered from the node's own rows",
      },
      {
        name: "forget-needs-no-majority",
        file: `${thread}/net-requests.ts`,
        find: "      isNews &&\n      !force &&",
        replace: "      isNews &&\n      force &&",
        fault: "a host that is cut off forgets the others",
        with: ["forget-in-minority"],
      },
    ],
  },
  {
    guarantee: "G13",
    judge: "idempotency",
    workloads: ["reads"],
    interfaces: ["HTTP", "client"],
    bugs: [
      {
        name: "retry-runs-again",
        file: `${writer}/process/group-runner.ts`,
        find: "const known = keyed === null ? null : this.#outcomes.answerOf(keyed);",
        replace: "const known = null;",
        fault: "a retry under an idempotency key runs again",
      },
      {
        name: "restart-forgets-keys",
        file: `${writer}/process/kept-answers.ts`,
        find: "    db.exec(layout);\n    this.#db = db;",
        replace: "    db.exec(`${layout} DELETE FROM patina_kept_answer`);\n    this.#db = db;",
        fault: "a node forgets its idempotency keys when it restarts",
        with: ["restart", "writer", "hung-writer"],
      },
      {
        name: "client-retries-without-key",
        file: "runtime/client/client.ts",
        find: '{ ...more, "idempotency-key": key }',
        replace: '{ ...more, "idempotency-key": randomKey() }',
        fault: "the client repeats a transaction under a new key when the answer is lost",
        with: ["call"],
      },
    ],
  },
];
