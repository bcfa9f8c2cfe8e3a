/** The settings that turn Patina's membership into the published protocols. */
import { lanProfile } from "../../core/swim/config.ts";

/** With the numbers of the Lifeguard paper's evaluation: α = 5, β = 1. */
export const plainSwim = {
  suspicionFactor: 5,
  suspicionMaxFactor: 1,
  suspicionConfirmations: 0,
  localHealthMax: 0,
  tellAccused: false,
  weighDeaths: false,
  noticeStalls: false,
  paceMax: 1,
  lastWordMs: 0,
  silentAfterMs: 0,
};

const { suspicionConfirmations, localHealthMax } = lanProfile;
export const health = { localHealthMax };
/** β = 6. */
export const suspicion = { suspicionMaxFactor: 6, suspicionConfirmations };
export const buddy = { tellAccused: true };
export const lifeguardParts = { ...health, ...suspicion, ...buddy };
