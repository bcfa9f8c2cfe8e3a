/** Regressions in how hosts join a cluster, become ready and claim sequence numbers. */
import { listed, type Regression } from "../replay/regression.ts";

export const joining: readonly Regression[] = [
  {
    title: "MR01: a restarted node can forget a lost host whose clock was ahead",
    mutant: {
      name: "members-end-trusts-clocks",
      file: "core/members/member-records.ts",
      find: "last === undefined || last.epoch < wallMs",
      replace: "true",
    },
    symptom: /is not ready .* after the operator has followed every remedy/,
  },
  {
    title: "LN07: a founder that yields to a forgotten member waits for its data",
    mutant: {
      name: "life-yields-and-founds-again",
      file: "core/life-cycle/life-cycle.ts",
      find: " && !back.includes(one)",
      replace: "",
    },
    symptom: "another trace",
  },
  {
    title: "LN08: hosts that went on from a backup refuse an old disk with the same keys",
    mutant: listed("careless-fork-is-admitted"),
    symptom: /the row .* is lost/,
  },
  {
    title: "RD06: a member's report of the shared tables does not stand for its region's",
    mutant: {
      name: "life-shared-report-stands-for-region",
      file: "core/life-cycle/arrival.ts",
      find: "peerHoldings.reports.get(peer)?.isRegional === false",
      replace: "peerHoldings.reports.has(peer)",
    },
    symptom: /takes writes without the row .* of near/,
  },
  {
    title: "RD06: a new node waits for a member of its region of which it has only been told",
    mutant: {
      name: "life-ignores-recalled-region",
      file: "core/life-cycle/arrival.ts",
      find: "[...members, ...unlisted]",
      replace: "members",
    },
    symptom: /takes writes without the row .* of near/,
  },
  {
    title: "RD06: a new node waits for its region before it has the list of members",
    mutant: listed("careless-report-names-no-members"),
    symptom: /takes writes without the row .* of near/,
  },
  {
    title: "RD13: a member that was suspect when a node stopped is not forgotten",
    mutant: {
      name: "collect-forgets-suspects-at-restart",
      file: "core/members/member-records.ts",
      find: "const absence = this.#absences.get(address) ?? {",
      replace:
        "if (!this.known.includes(address)) continue;\nconst absence = this.#absences.get(address) ?? {",
    },
    symptom: /takes writes without the row .* of near/,
  },
  {
    title: "RD13: a new node waits for a member that its peer still takes for alive",
    mutant: {
      name: "life-running-members-are-not-named",
      file: "core/life-cycle/known-members.ts",
      find: "[membership.identity, ...members.others().filter(isRunning)]",
      replace: "[membership.identity]",
    },
    symptom: /takes writes without the row .* of near/,
  },
  {
    title: "RD13: a node passes on the absent members of which it has only heard",
    mutant: {
      name: "life-hearsay-is-not-passed-on",
      file: "core/life-cycle/known-members.ts",
      find: "members.absent(nowMs)",
      replace: "members.absent(nowMs).filter(({ address }) => membership.memberOf(address))",
    },
    symptom: /takes writes without the row .* of near/,
  },
  {
    title: "SI27: a member comes back with a new identity while it is suspected",
    mutant: {
      name: "swim-suspicion-is-closed-twice",
      file: "core/swim/claims.ts",
      find: "this.#keepDisplaced(now, slot, entry, out);",
      replace: "this.#keepDisplaced(now, slot, entry, out);\nthis.#closeSuspicion(slot);",
    },
    symptom: /the suspicion being closed is open/,
  },
  {
    title: "SQ08: newcomers that became witnesses stay so when they are rebuilt",
    mutant: {
      name: "sequence-rebuild-drops-votes",
      file: "core/sequence/ranges.ts",
      find: "this.term = former.term;\n    this.electors = former.electors;\n    this.witnesses = former.witnesses;",
      replace: "",
    },
    symptom: /gives no sequence number/,
  },
  {
    title: "LN08: a host that has forgotten the members replaced in its absence merges on an order",
    mutant: {
      name: "operator-overlooks-stranded-host",
      file: "sim/fleet/operator.ts",
      find: "countsOn(told, node) && this.#isStranded(told)",
      replace: "false",
    },
    symptom: /gives the sequence number \d+ a second time/,
  },
  {
    title: "SQ15: a restored node claims numbers once its silent seed is forgotten",
    mutant: {
      name: "sequence-enrols-struck-address",
      file: "core/sequence/peers.ts",
      find: "if (ended.length > 0) this.struck =",
      replace: "if (false) this.struck =",
    },
    symptom: /gives no sequence number/,
  },
  {
    title:
      "SQ12: a restored host does not claim the numbers of a seed that joined after its backup",
    mutant: listed("sequence-restored-node-ignores-seeds"),
    symptom: /gives the sequence number \d+ a second time/,
  },
  {
    title: "SW20: a node whose seeds are all gone joins through the peers that gave it the data",
    mutant: {
      name: "life-joins-only-through-seeds",
      file: "core/life-cycle/life-cycle.ts",
      find: "peerHoldings.reports.values().some((one) => !one.isIncomplete)",
      replace: "false",
    },
    symptom: /does not purge deleted rows/,
  },
  {
    title: "SW39: a host that is rebuilt and moves is not left listed as down",
    mutant: {
      name: "swim-rebuilt-node-is-a-stranger",
      file: "core/base/ids.ts",
      find: "${stemOf(former)}",
      replace: "${stemOf(fresh)}",
    },
    symptom: /lists a running host as down/,
  },
];
