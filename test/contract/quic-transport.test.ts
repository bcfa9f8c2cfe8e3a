import { describe } from "vitest";
import { transportContract } from "./transport-contract.ts";
import { transportSecurityContract } from "./transport-security-contract.ts";
import { useSteppedClock } from "./stepped-clock.ts";

useSteppedClock();

describe("QUIC", () => {
  transportContract("quic");
  transportSecurityContract("quic");
});
