import type { CpuCosts } from "./scenario.ts";

/** Round figures, fitted to the CPU time of real nodes with TLS: idle, for a lone write, and to start. */
export const measuredCosts: CpuCosts = {
  timerUs: 300,
  sendUs: 900,
  receiveUs: 1300,
  handshakeUs: 8000,
  signatureUs: 110,
  transactionUs: 900,
  mergeUs: 130,
  startUs: 2_500_000,
};
