/** Regressions in purging deleted rows, and in rebuilding the nodes that have missed a purge. */
import { listed, type Regression } from "../replay/regression.ts";

export const purging: readonly Regression[] = [
  {
    title: "CT03: a minority of the members of an unfinished first round does not begin another",
    mutant: {
      name: "collect-first-round-tells-nothing",
      file: "core/purge/electorate.ts",
      find: "collection.agreed?.members ?? []",
      replace: "collection.members",
    },
    symptom: "another trace",
  },
  {
    title: "CT04: a host that is restored at once does not bring back a purged row",
    mutant: {
      name: "collect-restored-node-is-unannounced",
      file: "core/purge/purger.ts",
      find: "this.isRestored && !this.#admission.hasReported(from)",
      replace: "false",
    },
    // CT28 saves this run too, but not a peer that fetches from the restored host before that asks for anything.
    symptom: "another trace",
  },
  {
    title: "CT28: a host that is emptied at once does not pass on a purged delete as overwritten",
    mutant: {
      name: "collect-serves-emptied-node",
      file: "core/purge/purger.ts",
      find: "!lacksStable || !this.#admission.doubt(from)",
      replace: "true",
    },
    symptom: "another trace",
  },
  {
    title: "CT04: a member is not admitted only because a later round lists it",
    mutant: {
      name: "collect-later-round-admits",
      file: "core/purge/admission.ts",
      find: "before === 0 || known.upTo >= before",
      replace: "true",
    },
    symptom: "another trace",
  },
  {
    title: "CT17: a transaction that a lost host has sent in part does not stop purging",
    mutant: listed("fleet-half-sent-version-is-awaited"),
    symptom: /does not purge deleted rows/,
  },
  {
    title: "OR06: versions that wait in a snapshot are released by those carried over",
    mutant: {
      name: "order-rebuild-releases-nothing",
      file: "core/rejoin/carry-over.ts",
      find: "into.gate.staged().length > 0",
      replace: "false",
    },
    symptom: /^write-order: .* still waits/,
  },
  {
    title: "RD06: a restored or empty host does not purge before it has the data",
    mutant: {
      name: "collect-incomplete-node-leads",
      file: "core/node/replica.ts",
      find: "this.peerHoldings.condition?.(this.membership.identity.address).isIncomplete === true",
      replace: "false",
    },
    symptom: "another trace",
  },
  {
    title: "RG10: a returning node is not rebuilt again and again while a round does not end",
    mutant: {
      name: "region-rebuild-awaits-round",
      file: "core/rejoin/carry-over.ts",
      find: "const isBehind = isAhead(into.collection, own, mark);",
      replace:
        "const isNew = VersionSet.of(regional).common(knownTo(into, regional)).count === 0;\nconst isTooSoon = isNew && own.region === undefined && ownAgreed(into.collection, mark) !== 0;\nconst isBehind = isAhead(into.collection, own, mark) && !isTooSoon;",
    },
    symptom: /rebuilt \d{2,} times/,
    atMost: { rebuilds: 3 },
  },
  {
    title:
      "SI27: followers leave a round that cannot end, and so take the data of members that restart",
    mutant: {
      name: "collect-follower-stays-in-round",
      file: "core/purge/purger.ts",
      find: "this.#follower.memberChanged(now, notice, out);",
      replace: "",
    },
    symptom: /^converge: /,
  },
  {
    title:
      "CT11: a node that was left behind gives snapshots once the member ahead has lost its disk",
    mutant: {
      name: "collect-emptied-member-stays-ahead",
      file: "core/purge/purger.ts",
      find: "this.#leftBehind.isSaidByFormer(peer)",
      replace: "false",
    },
    symptom: /^converge: differs/,
  },
];
