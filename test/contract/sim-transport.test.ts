import { describe } from "vitest";
import { transportContract } from "./transport-contract.ts";
import { useSteppedClock } from "./stepped-clock.ts";

useSteppedClock();

describe("the simulated network", () => transportContract("sim"));
