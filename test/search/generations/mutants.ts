/** Each mutant breaks one rule of the design. A rule whose mutant no history catches would not be needed. */
export const mutants = {
  "delete-main-generation": "a delete ends only the main generation",
  "replace-keeps-lives": "REPLACE leaves the other living slots",
  "update-every-life": "an update, with its increment, goes to every generation",
  "reset-main-generation": "a counter is reset in the main generation only",
  "one-base": "of the newest bases of a counter only one counts",
  "stamp-main-generation": "a timestamp is above the cells of the main generation only",
  "stamp-above-tombstones": "tombstones raise a timestamp",
  "merge-settled-updates": "an update of a purged generation is merged",
  "drop-unsettled-updates": "an update is dropped as soon as its birth is held",
  "sweep-unsettled-birth": "a tombstone is dropped although its birth is not stable",
  "sweep-unstable-delete": "a tombstone is dropped although its delete is not stable",
  "round-despite-quarantine": "a member agrees to a round while it holds versions back",
  "no-explicit-deletes": "a returning node writes no deletes",
  "delete-unsettled":
    "a returning node deletes every generation that it lacks and whose birth it holds",
  "spare-held-back-lives": "explicit deletes omit the generations that are in quarantine",
  "census-of-quarantine": "the census covers the snapshot's quarantine, in place of those deletes",
  "remade-travels-alone": "a remade version is applied without a whole listing",
  "remake-no-tombstones": "a remade version omits its tombstones",
  "no-census": "a returning node writes no census",
  "census-omits-remade": "the census omits versions that an earlier rejoin has remade",
  "census-ends-nothing": "a census only drops later changes",
  "census-drops-nothing": "a census only ends the generations that are there",
  "census-leaves-no-tombstone": "a census removes a slot without a tombstone",
  "census-becomes-marker": "a census shrinks like any version from which no cell stems",
  "census-expires-before-births": "a census expires once it is stable itself",
  "copy-region-unfiltered": "the copy of a region merges changes of purged generations",
  "copy-region-by-row": "the copy of a region omits changes only if their whole row is gone",
  "copy-region-forgets-stable": "the copy of a region loses its stable set",
  "common-deletes-living-only":
    "a copied update of a purged common row gets no delete if it lost here",
  "common-update-passes-gate": "an update of a purged common row does not wait",
  "common-trusts-tombstone":
    "a copied update gets no delete if the snapshot has a tombstone for it",
  "no-baseline": "only a row's cells tell whether the other side has had an unnamed generation",
  "baseline-never-grows": "a store's baseline is only what it held at the upgrade",
  "baseline-becomes-marker": "a version of the baseline shrinks before it is stable",
  "rekey-in-minority": "a node changes a table's key without a majority",
} as const;

export type Mutant = keyof typeof mutants;
