import type { CpuCosts } from "./scenario.ts";

/** The default `cpu.costs` of a scenario: round figures fitted to real nodes with TLS when idle, under load, and starting. */
export const measuredCosts: Required<CpuCosts> = {
  timerUs: 400,
  sendUs: 600,
  receiveUs: 900,
  handshakeUs: 8000,
  signatureUs: 110,
  requestUs: 400,
  transactionUs: 900,
  mergeUs: 130,
  startUs: 1_200_000,
};
