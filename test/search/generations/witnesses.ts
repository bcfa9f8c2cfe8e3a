/** For each mutant, a short history that the design gets right and the mutant does not. Each shows why a rule exists. */
import type { Setup } from "./cluster.ts";
import type { History } from "./histories.ts";
import type { Mutant } from "./mutants.ts";
import { parse } from "./notation.ts";
import { withOldRows } from "./families.ts";

const plain: Setup = { nodes: "ABCD" };
const lagging: Setup = { nodes: "ABCD", lackingSchema: "B" };
const regions: Setup = { nodes: "ABCD", inOtherRegion: "D" };
const upgraded = withOldRows("ABCD", ["a"]);
const joined = withOldRows("ABCD", ["a"], "A");

const twoGenerations = "A upsert rich=1; B upsert rich=2; A pull B";
const purged = "A delete a; A round; A forget";
/** A's snapshot of B lacks the birth, which B receives a moment later. */
const staleSnapshot = `A upsert a; A fetch B; B pull A; ${purged}; A install`;
const overtaken = "A upsert a; B pull A; B delete a; C take B0 B; C round; C forget";
const regionalPurge = "A round; A sweep; A shrink; A rejoin D; join A";

export const witnesses: Readonly<Record<Mutant, History>> = {
  "delete-main-generation": parse(plain, `${twoGenerations}; A delete rich; join A`),
  "replace-keeps-lives": parse(plain, `${twoGenerations}; A replace rich=3; join A`),
  "update-every-life": parse(plain, `${twoGenerations}; A upsert rich=3; join A`),
  "reset-main-generation": parse(plain, `${twoGenerations}; A reset rich=7; join A`),
  "one-base": parse(plain, `${twoGenerations}; A reset rich=7; join A`),
  "stamp-main-generation": parse(
    plain,
    "A upsert rich=1; A upsert rich=2 @9; B upsert rich=3 @5; B pull A; B upsert rich=4; join A",
  ),
  "stamp-above-tombstones": parse(
    plain,
    `A upsert a @9; ${purged}; A upsert a=1; B upsert a=2 @5; join A`,
  ),
  "merge-settled-updates": parse(plain, `A upsert a; B pull A; B upsert a; ${purged}; join A`),
  "drop-unsettled-updates": parse(plain, "A upsert a; A upsert a; A shrink; join B"),
  "sweep-unsettled-birth": parse(plain, `${overtaken}; join C`),
  "sweep-unstable-delete": parse(plain, "A upsert a; A round B; A delete a; A forget; join B"),
  "round-despite-quarantine": parse(lagging, "A upsert a new-column; A round B; join C"),
  "no-explicit-deletes": parse(plain, `A upsert a; B pull A; ${purged}; join B`),
  "delete-unsettled": parse(lagging, "A upsert a new-column; B pull A; C round; join C"),
  "spare-held-back-lives": parse(lagging, `A upsert a new-column; B pull A; ${purged}; join B`),
  "census-of-quarantine": parse(
    lagging,
    `A upsert a; A upsert a new-column; A shrink; B pull A; ${purged}; join B`,
  ),
  "remade-travels-alone": parse(
    plain,
    "A upsert a; B pull A; A round; A strip; A delete a; A rejoin C; C take A0 A; A round; A forget; join C",
  ),
  "remake-no-tombstones": parse(plain, `${overtaken}; C rejoin D; D pull C; join D`),
  "no-census": parse(plain, `${staleSnapshot}; join B`),
  "census-omits-remade": parse(
    plain,
    `A upsert a upsert b; B pull A; ${purged}; A rejoin C; A round; A sweep; A shrink; join D`,
  ),
  "census-ends-nothing": parse(plain, `${staleSnapshot}; join B`),
  "census-drops-nothing": parse(plain, `${staleSnapshot}; B upsert a; join A`),
  "census-leaves-no-tombstone": parse(
    plain,
    `A upsert a; B pull A; C pull A; C upsert a; A replace a; A fetch B; B pull A; ${purged}; A install; join B`,
  ),
  "census-becomes-marker": parse(plain, `${staleSnapshot}; A shrink; join B`),
  "census-expires-before-births": parse(
    plain,
    `${staleSnapshot}; C take A1 A; C round; C sweep; join C`,
  ),
  "copy-region-unfiltered": parse(
    regions,
    `A upsert a upsert b regional; A delete a regional; ${regionalPurge}`,
  ),
  "copy-region-by-row": parse(
    regions,
    `A upsert a upsert b regional; A delete a regional; B upsert a regional; A pull B; ${regionalPurge}`,
  ),
  "copy-region-forgets-stable": parse(
    regions,
    "A upsert a regional; B pull A; A delete a regional; A round; A forget; A rejoin D; join B",
  ),
  "common-update-passes-gate": parse(
    upgraded,
    "B delete a; B round C; A upsert a; A rejoin B; C take A0 A; C upsert a; join B",
  ),
  "common-deletes-living-only": parse(
    upgraded,
    "A upsert a; C round BD; C delete a; C round; A rejoin B; A delete a; D take A1 A; D round; D forget; join C",
  ),
  "common-trusts-tombstone": parse(
    upgraded,
    "B delete a; B round C; B strip; C forget; D delete a; D round; D forget; A upsert a; B rejoin D; C rejoin D; A rejoin B; join C",
  ),
  "no-baseline": parse(upgraded, `B upsert a; ${purged}; join B`),
  "baseline-never-grows": parse(joined, "B pull A; B delete a; B round; A upsert a; join B"),
  "baseline-becomes-marker": parse(
    joined,
    "C pull A; A upsert a; A shrink; B pull A; C delete a; C round; C forget; join B",
  ),
  "rekey-in-minority": parse(
    { nodes: "ABCD", hasOtherKey: true },
    "B rekey; B delete a; A rekey CD; join A",
  ),
};
