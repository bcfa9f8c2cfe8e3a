/** The unchanged worker on three simulated hosts, under the default faults. */
import { assertCluster } from "patina/testing";
import { test } from "vitest";
import checks from "./checks.ts";

test("no job is run, credited or paid twice", { timeout: 300_000 }, () => assertCluster(checks));
