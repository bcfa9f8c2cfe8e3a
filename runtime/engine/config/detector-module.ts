/** Loads the failure detector of `gossip.detector_module`. */
import type { DetectorSetup } from "../../../core/swim/detector.ts";
import { ConfigError } from "./config-error.ts";
import { loadDefault } from "./user-module.ts";

const setting = "gossip.detector_module";

/**
 * @param failed hears what the detector throws
 * @throws ConfigError
 */
export function loadDetector(
  path: string | undefined,
  failed?: (why: string) => void,
): DetectorSetup | undefined {
  if (path === undefined) return undefined;
  const { detector, params } = (loadDefault(setting, path) ?? {}) as Record<string, unknown>;
  if (typeof detector !== "function")
    throw new ConfigError(
      `${setting}: ${path} has no detector: write export default { detector(node) { … } }`,
    );
  return {
    make: detector as DetectorSetup["make"],
    params,
    attempt(name, work) {
      try {
        work();
      } catch (error) {
        failed?.(`${name}: ${error instanceof Error ? error.stack : String(error)}`);
      }
    },
  };
}
