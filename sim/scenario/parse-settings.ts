/** The `settings` of a scenario: single values of the protocol that differ from the profile's. */
import { type Profile, profileConfig } from "../../core/node/config.ts";
import {
  at,
  readBoolean,
  readInteger,
  readNumber,
  readObject,
  ScenarioError,
} from "./json-reader.ts";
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
  "nearLinks",
  "expressPerRegion",
  "expressRttMs",
  "graceMs",
  "graceVersions",
  "hintFanout",
]);

/** Explicit ranges for settings that need other bounds. */
const ranges: Readonly<Record<string, readonly [least: number, most: number]>> = {
  datagramBytes: [512, 1200],
  // A node has room for 32 neighbours.
  rings: [1, 8],
  regionRings: [1, 4],
  nearLinks: [0, 8],
  reconnectsPerSec: [0.001, 1000],
  downDigestsPerSec: [0.001, 1000],
};

interface SettingRule {
  readonly type: "boolean" | "number" | "integer";
  readonly least: number;
  readonly most: number;
  /** The value in the profile `lan`. */
  readonly initial: number | boolean;
}

/** The settings of one part of the protocol that a scenario may change. */
export function settingRules(part: (typeof parts)[number]): Map<string, SettingRule> {
  const rules = new Map<string, SettingRule>();
  for (const [key, initial] of Object.entries(profileConfig("lan")[part])) {
    if (derived.has(key)) continue;
    // Work grows with small counts, such as a fanout, even where there are few members.
    const isCount = !/(Ms|PerSec|Bytes|Versions|VersionsMax|Members|Messages)$/.test(key);
    const [least, most] = ranges[key] ?? [mayBeZero.has(key) ? 0 : 1, isCount ? 1000 : 2 ** 31 - 1];
    const numeric = /(Ms|PerSec|Factor)$/.test(key) ? "number" : "integer";
    rules.set(key, {
      type: typeof initial === "boolean" ? "boolean" : numeric,
      least,
      most,
      initial,
    });
  }
  return rules;
}

/** @throws ScenarioError */
export function readSettings(json: unknown): Settings {
  const o = readObject(json, "settings", parts);
  for (const part of parts) {
    const path = at("settings", part);
    const rules = settingRules(part);
    for (const [key, value] of Object.entries(readObject(o[part] ?? {}, path, [...rules.keys()]))) {
      const { type, least, most } = rules.get(key) as SettingRule;
      if (type === "boolean") readBoolean(value, at(path, key));
      else if (type === "number") readNumber(value, at(path, key), least, most);
      else readInteger(value, at(path, key), least, most);
    }
  }
  return o as Settings;
}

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
