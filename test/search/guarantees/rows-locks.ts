/** Agreed keys, the voters' locks, and PostgreSQL's locks. */
import type { Row } from "./row.ts";

const consul = "Consul's API";
const lockInterfaces = ["client", "HTTP", consul];
const holderWrites = "runtime/engine/agreement/holder-writes.ts";
const lockRoutes = "runtime/front/http/routes/locks.ts";
const leaderCalls = "runtime/front/consul/agreed/leader-calls.ts";
const transactionLocks = "runtime/engine/service/locks/transaction-locks.ts";
const lagging = ["long-write", "hung-writer", "file-lock", "slow-writer", "full-disk"];

export const locksRows: readonly Row[] = [
  {
    guarantee: "L1",
    judge: "agreed-keys",
    kinds: ["not-linearizable"],
    workloads: ["agreed-keys"],
    interfaces: [consul],
    bugs: [
      {
        name: "stale-read-skips-voters",
        file: "runtime/front/consul/agreed/keys.ts",
        find: "if (isAgreedKey(catalog, name)) return read;",
        replace: 'if (isAgreedKey(catalog, name)) return parameters.has("stale") ? null : read;',
        fault: "a read of an agreed key with `stale` is answered from the mirror",
      },
      {
        name: "delete-ignores-cas",
        file: "runtime/front/consul/agreed/keys.ts",
        find: 'verb === "set" ? "cas" : "delete-cas"',
        replace: 'verb === "set" ? "cas" : "delete"',
        fault: "a DELETE with `cas` deletes a key that has changed",
      },
    ],
  },
  {
    guarantee: "L1",
    judge: "locks",
    kinds: ["two-holders", "not-shown"],
    workloads: ["locks"],
    interfaces: ["client", "HTTP"],
    bugs: [
      {
        name: "release-ignores-session",
        file: lockRoutes,
        find: '{ verb: "check-session", key, session },',
        replace: "",
        fault: "a client that gives up waiting releases another's lock",
      },
    ],
  },
  {
    guarantee: "L3",
    judge: "locks",
    kinds: ["fencing", "two-holders", "unseen-write"],
    workloads: ["locks"],
    interfaces: lockInterfaces,
    bugs: [
      {
        name: "token-counts-holders",
        file: lockRoutes,
        find: 'return { state: "held", token: taken.token };',
        replace: 'return { state: "held", token: taken.lockIndex };',
        fault: "the fencing token starts again whenever the lock's key is deleted",
      },
      {
        name: "expired-holder-is-not-asked",
        file: holderWrites,
        find: "const open = owed.filter(({ isOpen }) => isOpen);",
        replace: "const open = owed.filter(() => false);",
        fault: "after an expiry, nobody asks the holder's node what it wrote last",
        with: lagging,
      },
      {
        name: "client-moves-without-lock",
        file: "runtime/client/lock.ts",
        find: "if (node === this.#grantedAt) return;",
        replace: "if (this.#grantedAt !== null) return;",
        fault: "a client that fails over reads at a node that lacks the last holder's writes",
        with: lagging,
      },
    ],
  },
  {
    guarantee: "L4",
    judge: "locks",
    kinds: ["short-session", "early-grant"],
    workloads: ["locks"],
    interfaces: lockInterfaces,
    bugs: [
      {
        name: "no-lock-delay",
        file: lockRoutes,
        find: "lockDelayMs: 2 * ttlMs,",
        replace: "lockDelayMs: 0,",
        fault: "a lock is granted again after one TTL",
      },
      {
        name: "consul-session-lasts-one-ttl",
        file: "runtime/front/consul/agreed/sessions.ts",
        find: "innerTtlMs : Math.ceil(ttlMs),",
        replace: "innerTtlMs : Math.ceil(ttlMs / 2),",
        fault: "a session of Consul's API ends after one TTL",
      },
      {
        name: "consul-renewal-only-reads",
        file: "runtime/front/consul/agreed/sessions.ts",
        find: "(await leader.ask({ op, id: name })).sessions;",
        replace: '(await leader.ask({ op: op === "renew" ? "sessions" : op, id: name })).sessions;',
        fault: "a renewal through Consul's API is acknowledged, and has no effect",
      },
    ],
  },
  {
    guarantee: "L5",
    judge: "agreed-keys",
    kinds: ["failed-write"],
    workloads: ["agreed-keys"],
    interfaces: [consul],
    bugs: [
      {
        name: "unknown-outcome-is-called-failure",
        file: leaderCalls,
        find: 'if (code === "unknown")',
        replace: "if (false)",
        fault: "a write whose answer is lost gets an error that does not say so",
        with: ["partition", "link", "crash", "pause"],
      },
    ],
  },
  {
    guarantee: "L6",
    judge: "progress",
    kinds: ["voters", "voters-after-outage", "voters-silent", "grants"],
    workloads: ["agreed-keys", "locks"],
    interfaces: lockInterfaces,
    bugs: [
      {
        name: "voters-need-the-database",
        file: "runtime/engine/agreement/node-agreement.ts",
        find: "if (this.missedReseed !== null && !isForNode(command))",
        replace: "if ((this.missedReseed ?? this.catalog?.node.unready) && !isForNode(command))",
        fault: "a node that cannot store refuses requests for agreed keys",
        with: ["full-disk", "file-lock"],
      },
      {
        name: "lagging-grant-is-an-error",
        file: leaderCalls,
        find: 'if (result.is === "failure" && result.code === "behind")',
        replace: "if (false)",
        fault: "Consul's API answers with an error while its node lacks the last holder's writes",
        with: lagging,
      },
    ],
  },
  {
    guarantee: "G14",
    judge: "locks",
    kinds: ["unseen-write"],
    workloads: ["locks"],
    interfaces: lockInterfaces,
    bugs: [
      {
        name: "lock-carries-no-writes",
        file: "runtime/engine/agreement/node-agreement.ts",
        find: "if (concernsHolders(command)) return",
        replace: "if (false) return",
        fault: "the voters' locks are granted without the last holder's writes",
      },
      {
        name: "consul-lock-carries-no-writes",
        file: "runtime/engine/agreement/node-agreement.ts",
        find: "if (concernsHolders(command)) return",
        replace: "if (concernsHolders(command) && options?.holder !== undefined) return",
        fault: "only Patina's own locks carry writes, and not those of Consul's API",
      },
    ],
  },
  {
    guarantee: "G14",
    judge: "session-locks",
    workloads: ["session-locks"],
    interfaces: ["advisory locks", "FOR UPDATE", "LOCK TABLE", "SERIALIZABLE"],
    bugs: [
      {
        name: "advisory-lock-is-local",
        file: "runtime/front/postgres/session/advisory-locks.ts",
        find: "if (cluster === undefined || lock === schemaLockName) return true;",
        replace: "return true;",
        fault: "an advisory lock excludes only the sessions of its node",
      },
      {
        name: "row-lock-is-local",
        file: "runtime/engine/service/open-transaction.ts",
        find: "const tables = this.#replicated(call.options.locks ?? []);",
        replace: "const tables = this.#replicated([]);",
        fault: "FOR UPDATE and LOCK TABLE exclude only the sessions of their node",
      },
      {
        name: "locked-row-is-not-read-again",
        file: transactionLocks,
        find: "if (refusal === null && isCurrent) return result;",
        replace: "if (refusal === null) return result;",
        fault: "FOR UPDATE returns the row as it was before the last holder's writes arrived",
      },
      {
        name: "serializable-ignores-reads",
        file: transactionLocks,
        find: "[...new Set([...read, ...written])]",
        replace: "[...new Set(written)]",
        fault: "SERIALIZABLE allows write skew across nodes",
      },
      {
        name: "paused-holder-commits",
        file: "runtime/engine/service/locks/cluster-locks.ts",
        find: "return this.#network.confirm(owner.id);",
        replace: "return Promise.resolve(true);",
        fault: "a holder commits after a pause, during which another node has taken its lock",
        with: ["pause"],
      },
    ],
  },
];
