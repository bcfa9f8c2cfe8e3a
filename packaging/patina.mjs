#!/usr/bin/env node
/** The installed `patina` program: runs the sources in a clone, and the build output otherwise. */
import { createRequire } from "node:module";

// An import would also load streams, file watchers and readline.
const { existsSync, readFileSync } = createRequire(import.meta.url)("node:fs");
const { engines } = JSON.parse(readFileSync(new URL("../package.json", import.meta.url), "utf8"));
const [major, minor] = process.versions.node.split(".").map(Number);
const [leastMajor, leastMinor] = engines.node.replace(">=", "").split(".").map(Number);
if (major < leastMajor || (major === leastMajor && minor < leastMinor)) {
  const least = `${leastMajor}.${leastMinor}`;
  process.stderr.write(
    `patina: this is Node.js ${process.versions.node}; Patina needs ${least} or later: ` +
      `install it and put it first in PATH, or run: npx --package node@${leastMajor} patina COMMAND\n`,
  );
  process.exit(1);
}
const programs = ["../runtime/cli/main.ts", "../dist/runtime/cli/main.js"];
const program = programs
  .map((path) => new URL(path, import.meta.url))
  .find((url) => existsSync(url));
if (program === undefined) {
  process.stderr.write(
    "patina: this installation has not been built, probably because it was installed from " +
      "git with --ignore-scripts: reinstall it with scripts enabled, or from a tarball made " +
      "by npm pack\n",
  );
  process.exit(1);
}
await import(program.href);
