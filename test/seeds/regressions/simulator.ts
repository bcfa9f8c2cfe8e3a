/** Regressions of the simulator itself: its checks, its operators, and its imitations of the runtime. */
import type { Regression } from "../replay/regression.ts";

export const simulator: readonly Regression[] = [
  {
    title: "CA09: a node that waits for a dead peer's versions enters itself once it is ready",
    mutant: {
      name: "check-ends-before-catalog-starts",
      file: "sim/run/phases.ts",
      find: "live && waits?.isReady !== true",
      replace: "false",
    },
    symptom: /^catalog: /,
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
      find: "host.bootstrapNodes.includes(one)",
      replace: "false",
    },
    symptom: /is not ready after the faults/,
  },
  {
    title: "CT25: a disk image does not bring back a generation that a spent census has ended",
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
      find: "contacts !== undefined && waits?.lifeCycle.isComplete === true",
      replace: "false",
    },
    symptom: /gives no sequence number/,
  },
  {
    title: "SI27: a run ends although all nodes keep part of a version that nobody can complete",
    mutant: {
      name: "check-awaits-partial-versions",
      file: "sim/run/calm.ts",
      find: "const { ledger: tracker } = node.replica;",
      replace:
        "const { ledger: tracker } = node.replica;\nif (tracker.partialCount > 0) return false;",
    },
    symptom: /does not settle/,
  },
];
