/** Parses the `settings` of a scenario: single values of the protocol that differ from the profile's. */
import { type Profile, profileConfig } from "../../core/node/config.ts";
import { flag, type Format, integer, number, object, optional, orNull, refine } from "./format.ts";
import { at, required, ScenarioError } from "./json-reader.ts";
import type { Settings } from "./scenario.ts";

const parts = ["swim", "gossip", "sync"] as const;

/** These settings cannot be set directly: they follow from the scenario's `profile`, `broadcast` and `signed`. */
const derived = new Set(["profile", "mode", "exchangesRows"]);

/** The settings that may be 0. All other numbers must be at least 1: a repeating delay of 0 would stop the clock. */
const mayBeZero = new Set([
  "indirectProbes",
  "lastWordMs",
  "silentAfterMs",
  "localHealthMax",
  "suspicionConfirmations",
  "batchMs",
  "repeatFanout",
  "expressPerRegion",
  "expressRttMs",
  "graceMs",
  "graceVersions",
  "hintFanout",
  "healingFetchers",
]);

/** Explicit ranges for settings that need other bounds. */
const ranges: Readonly<Record<string, readonly [least: number, most: number]>> = {
  datagramBytes: [512, 1200],
  // A node has room for 32 neighbours.
  rings: [1, 8],
  regionRings: [1, 4],
  reconnectsPerSec: [0.001, 1000],
  downDigestsPerSec: [0.001, 1000],
};

function formatOf(key: string, initial: unknown): Format<unknown> {
  if (typeof initial === "boolean") return flag;
  // Work grows with small counts, such as a fanout, even where there are few members.
  const isCount = !/(Ms|PerSec|Bytes|Versions|VersionsMax|Members|Messages)$/.test(key);
  const [least, most] = ranges[key] ?? [mayBeZero.has(key) ? 0 : 1, isCount ? 1000 : 2 ** 31 - 1];
  return /(Ms|PerSec|Factor)$/.test(key) ? number(least, most) : integer(least, most);
}

/** The settings of one part of the protocol that a scenario may change. */
function settingsOf(part: (typeof parts)[number]): Format<unknown> {
  const keys: Record<string, Format<unknown>> = {};
  for (const [key, initial] of Object.entries(profileConfig("lan")[part])) {
    if (!derived.has(key))
      keys[key] = optional(`${initial} with the profile lan`, formatOf(key, initial));
  }
  const format = refine(object(keys), (_values, path, _context, json) => {
    // An undefined value would replace the profile's.
    for (const [key, value] of Object.entries(json as object)) required(value, at(path, key));
  });
  return optional(`see core/${part}/config.ts`, orNull(format, null));
}

/** Settings stay as written, with their keys in the same order. */
export const protocolSettings = refine(
  object(Object.fromEntries(parts.map((part) => [part, settingsOf(part)]))),
  (_values, _path, _context, json) => json as Settings,
);

/**
 * Values in `over` take precedence. @throws ScenarioError if the values conflict with each other or
 * with the profile
 */
export function mergeSettings(
  under: Settings | undefined,
  over: Settings | undefined,
  profile: Profile,
): Settings | undefined {
  if (under === undefined && over === undefined) return undefined;
  const given = parts.filter((part) => (under?.[part] ?? over?.[part]) !== undefined);
  const settings: Settings = Object.fromEntries(
    given.map((part) => [part, { ...under?.[part], ...over?.[part] }]),
  );
  const swim = { ...profileConfig(profile).swim, ...settings.swim };
  const { periodMs, probeTimeoutMs, nackTimeoutMs, retransmitFactor, gossipFanout } = swim;
  if (probeTimeoutMs + nackTimeoutMs >= periodMs) {
    throw new ScenarioError(
      "settings.swim",
      `periodMs (${periodMs}) must be more than probeTimeoutMs (${probeTimeoutMs}) plus nackTimeoutMs (${nackTimeoutMs}); set these too`,
    );
  }
  if (retransmitFactor < gossipFanout) {
    throw new ScenarioError(
      "settings.swim",
      `retransmitFactor (${retransmitFactor}) must be at least gossipFanout (${gossipFanout}); set both`,
    );
  }
  return settings;
}
