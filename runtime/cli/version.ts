/** Finds the manual and the version of the installed package. */
import { existsSync, readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

/** The manual's folder: next to the sources in a clone, and next to the build output in the package. */
export function manualFolder(): string {
  const places = ["../../docs", "../../../docs"].map((path) => new URL(path, import.meta.url));
  return fileURLToPath(places.find((place) => existsSync(place)) ?? (places[0] as URL));
}

export function programVersion(): string {
  const text = readFileSync(new URL("../../package.json", import.meta.url), "utf8");
  return (JSON.parse(text) as { version: string }).version;
}
