/** Regressions of the simulator itself: its checks, its operators, and its imitations of the runtime. */
import type { Regression } from "../replay/regression.ts";

export const simulator: readonly Regression[] = [
  {
    title: "CA09: a node that waits for a dead peer's versions enters itself once it is ready",
    mutant: {
      name: "check-ends-before-catalog-starts",
      file: "sim/run/run.ts",
      find: "live && waits?.isReady !== true",
      replace: "false",
    },
    symptom: /^catalog: /,
  },
  {
    title:
      "CT02: an insert that waits for a canary does not lose to a collected delete in a snapshot",
    mutant: {
      name: "store-image-applies-held-versions",
      file: "sim/store/memory-store.ts",
      find: "chunks.filter(isApplied)",
      replace: "chunks",
    },
    symptom: /^whole-versions: .* is missing/,
  },
  {
    title: "CT12: a delete needs no tombstone if its insert has a receipt",
    mutant: {
      name: "check-ignores-receipts",
      file: "sim/check/rebuilds.ts",
      find: "one.some(isKnown)",
      replace: "one.some(isHeld)",
    },
    symptom: /^rebuilds: .* has lost its delete/,
  },
  {
    title: "CT12: an insert that lost a merge on a node that was rebuilt first is not listed",
    mutant: {
      name: "check-misses-superseded-writes",
      file: "sim/check/rebuilds.ts",
      find: "this.#superseded.has(write)",
      replace: "false",
    },
    symptom: /^rebuilds: .* has lost its write/,
  },
  {
    title: "CT12: an update that lost to a delete is not listed if its key was inserted again",
    mutant: {
      name: "check-confuses-rows-of-a-key",
      file: "sim/check/rebuilds.ts",
      find: "this.#superseded.has(write)",
      replace: "this.#superseded.has(write) && (length === 0 || length > causalLength)",
    },
    symptom: /^rebuilds: .* has lost its write/,
  },
  {
    title: "CT12: a write that lost to an earlier maximum or minimum is not listed",
    mutant: {
      name: "check-ignores-extremes",
      file: "sim/check/rebuilds.ts",
      find: " && !isBeaten",
      replace: "",
    },
    symptom: /^rebuilds: .* has lost its write/,
  },
  {
    title: "CT06: an insert is new if a concurrent delete has ended the earlier row of its key",
    mutant: {
      name: "check-ignores-concurrent-deletes",
      file: "sim/check/rebuilds.ts",
      find: "isEnded || rivals.some(isHeld)",
      replace: "isEnded",
    },
    symptom: /^rebuilds: .* was deleted, and is written again/,
  },
  {
    title: "CT16: a purged delete need not end the other side's insert of its key",
    mutant: {
      name: "check-forgets-purged-deletes",
      file: "sim/check/rebuilds.ts",
      find: "this.#purged.has(write)",
      replace: "false",
    },
    symptom: /^rebuilds: .* has lost its delete/,
  },
  {
    title:
      "CT06: a causal length starts again after a purge, also if another side has purged first",
    mutant: {
      name: "check-forbids-restarted-lengths",
      file: "sim/check/causal-order.ts",
      find: "mayRestart && before.row.causalLength > row.causalLength",
      replace: "false",
    },
    symptom: /^causal-order: .* writes causal length 1 over/,
  },
  {
    title: "CT18: a simulated restore drops the agreement to a round",
    mutant: {
      name: "host-backup-keeps-agreement",
      file: "sim/host/node.ts",
      find: "this.isRestored && store.collection.agreed !== null",
      replace: "false",
    },
    symptom: "another trace",
  },
  {
    title: "LN01: emptying one of two sides without origins ends their refusal",
    mutant: {
      name: "operator-needs-origins",
      file: "sim/fleet/careless-operator.ts",
      find: "idOf(one) === idOf(other) && handshakes.haveForked(one, other)",
      replace: "this.#originOf(one) === this.#originOf(other)",
    },
    symptom: /hosts refuse each other after/,
  },
  {
    title: "LN07: a row counts as history although it was written before the origin was known",
    mutant: {
      name: "check-misses-rows-before-origin",
      file: "sim/fleet/careless-operator.ts",
      find: "(host.store?.holdings().length ?? 0) > 0",
      replace: "false",
    },
    symptom: /refuse each other, although no client has written/,
  },
  {
    title: "LN07: a third side refuses an empty node that is yielding to one with keys",
    mutant: {
      name: "check-yielding-node-keeps-its-side",
      file: "sim/fleet/careless-operator.ts",
      find: "this.#written.has(greetsFor(host))",
      replace: "this.#written.has(this.#originOf(host))",
    },
    symptom: /refuse each other, although no client has written/,
  },
  {
    title: "RD06: new hosts go on when the former address of the only host with data is forgotten",
    mutant: {
      name: "operator-keeps-vacated-addresses",
      file: "sim/fleet/operator.ts",
      find: "host.seeds.includes(one)",
      replace: "false",
    },
    symptom: /is not ready after the faults/,
  },
  {
    title: "CT25: a disk image does not bring back a life that a spent census has ended",
    mutant: {
      name: "image-forgets-spent-census",
      file: "sim/store/memory-state.ts",
      find: "this.#rememberEnds(census);",
      replace: "void census;",
    },
    symptom: /the versions held make/,
  },
  {
    title: "SQ03: a minority of witnesses claims once a running host's former address is forgotten",
    mutant: {
      name: "operator-ignores-awaited-voters",
      file: "sim/fleet/operator.ts",
      find: "this.#parts.numbers.unknownAwaited(host)",
      replace: "[]",
    },
    symptom: /gives no sequence number/,
  },
  {
    title: "RD07: a founder gives numbers when all members that it remembers are forgotten",
    mutant: {
      name: "host-contacts-count-as-seeds",
      file: "sim/fleet/numbers.ts",
      find: "contacts !== undefined && waits?.life.isComplete === true",
      replace: "false",
    },
    symptom: /gives no sequence number/,
  },
  {
    title: "SI27: a run ends although all nodes keep part of a version that nobody can complete",
    mutant: {
      name: "check-awaits-partial-versions",
      file: "sim/run/calm.ts",
      find: "const { ledger } = node.replica;",
      replace: "const { ledger } = node.replica;\nif (ledger.partialCount > 0) return false;",
    },
    symptom: /does not settle/,
  },
];
