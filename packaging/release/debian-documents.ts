/** The files that Debian's policy wants beside a program: who maintains it, its licence and its changes. */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { gzipSync } from "node:zlib";
import { run } from "./tools.ts";

/** The author of the released commit answers for the package. */
export function maintainer(): string {
  return ofCommit("%an <%ae>");
}

/** @param home where the installation is on a host */
export function writeDebianDocuments(tree: string, home: string, version: string): void {
  const write = (path: string, contents: string | Buffer): void => {
    mkdirSync(dirname(join(tree, path)), { recursive: true });
    writeFileSync(join(tree, path), contents);
  };
  write("usr/share/doc/patina/copyright", copyright(home));
  write("usr/share/doc/patina/changelog.gz", gzipSync(changelog(home, version), { level: 9 }));
  write("usr/share/lintian/overrides/patina", lintianOverrides);
}

function copyright(home: string): string {
  return `Copyright ${ofCommit("%as").slice(0, 4)} The Patina authors

Patina is licensed under the Apache License, Version 2.0, whose text is in
/usr/share/common-licenses/Apache-2.0.

The package includes Node.js, whose licence is ${home}/LICENSE-nodejs, and
the libraries in ${home}/node_modules, each under its own licence.
`;
}

function changelog(home: string, version: string): string {
  return `patina (${version}) unstable; urgency=medium

  * The changes and upgrade steps are in ${home}/CHANGELOG.md.

 -- ${maintainer()}  ${ofCommit("%aD")}
`;
}

const lintianOverrides = `# Node.js and the native modules are shipped as their makers have built them.
patina: embedded-library
patina: unstripped-binary-or-object
# The package's own Node.js runs these scripts.
patina: missing-dep-for-interpreter node *
`;

function ofCommit(format: string): string {
  return run(import.meta.dirname, "git", "log", "-1", `--format=${format}`).trim();
}
