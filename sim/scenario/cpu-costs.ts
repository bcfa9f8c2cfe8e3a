import type { CpuCosts } from "./scenario.ts";

/** Round figures, fitted to the CPU time of real nodes with TLS: idle, under light and heavy load, and to start. */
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
