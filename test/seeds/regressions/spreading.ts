/** Regressions in how versions, verdicts and registrations spread. */
import { listed, type Regression } from "../replay/regression.ts";

export const spreading: readonly Regression[] = [
  {
    title:
      "SY30: the listing of an emptied host does not release the markers of its former database",
    mutant: {
      name: "sync-trusts-another-database",
      file: "core/sync/earlier-listings.ts",
      find: "return isSame;",
      replace: "return true;",
    },
    symptom: /is missing; the versions held make it/,
  },
  {
    title: "RG12: regional markers wait for the drop of the column that their versions wrote",
    mutant: {
      name: "sync-markers-overtake-a-drop",
      file: "core/sync/sync.ts",
      find: "!this.#state.hasDropped(message.drops)",
      replace: "false",
    },
    symptom: /^whole-versions: .* the versions held make it/,
  },
  {
    title:
      "GO10, GO20: a node that has moved to another region since its graft gets no pushes unasked",
    mutant: {
      name: "gossip-pushes-to-moved-node",
      file: "core/gossip/tree.ts",
      find: "if (!overlay.isNear(neighbour.address)) continue;",
      replace: "",
    },
    symptom: /^region-detours: /,
  },
  {
    title:
      "GO20, SY33: a version that is fetched from a member that was silent is not pushed back to its region",
    mutant: {
      name: "sync-forwards-to-actors-region",
      file: "core/node/replication-group.ts",
      find: "members.regionOf(member) !== origin",
      replace: "true",
    },
    symptom: /^region-detours: /,
  },
  {
    title:
      "OR02: an update of a table that a node lacks does not show before its insert when the table arrives",
    mutant: listed("order-missing-table-takes-any-update"),
    symptom: /^write-order: .* nobody wrote that/,
  },
  {
    title: "SY31: staged versions do not wait for the timeout of a question that a peer dropped",
    mutant: {
      name: "sync-questions-are-not-repeated",
      file: "core/sync/pulls.ts",
      find: "pull.repeatAtMs = monoMs + askAgainMs * (1 << pull.repeats);",
      replace: "",
    },
    symptom: /converges only after [3-5]\d{3}/,
    atMost: { convergedAfterMs: 500 },
  },
  {
    title: "WA04: two hosts that hear again keep their last verdicts to themselves",
    mutant: {
      name: "watch-sends-stale-verdicts",
      file: "core/watch/courier.ts",
      find: "this.#silent.wasApart(now, to)",
      replace: "false",
    },
    symptom: /^silences: .* after an outage of 0 ms/,
  },
];
