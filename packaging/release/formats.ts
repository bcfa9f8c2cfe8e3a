/** Wraps an installation as a Debian package or as a plain archive. */
import { cpSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { maintainer, writeDebianDocuments } from "./debian-documents.ts";
import { leastGlibc, nodeVersion, type Platform } from "./platforms.ts";
import { run } from "./tools.ts";

/** Higher levels of xz take several times as long, and this one already stays under 60 MB. */
const compressionLevel = 2;
const host = join(import.meta.dirname, "../host");

/** Where the Debian package keeps the installation. */
export const debianHome = "usr/lib/patina";

/** @param tree a folder with only the installation in it, at `debianHome` */
export function writeDebianPackage(
  tree: string,
  version: string,
  platform: Platform,
  file: string,
): void {
  const home = join(tree, debianHome);
  mkdirSync(join(tree, "usr/bin"));
  symlinkSync("../lib/patina/bin/patina", join(tree, "usr/bin/patina"));
  for (const unit of ["patina.service", "patina-resolver.service"])
    cpSync(join(home, "packaging", unit), join(tree, "usr/lib/systemd/system", unit));
  // A tilde sorts before everything, so 0.6.0 is an upgrade from 0.6.0~dev.
  const debianVersion = version.replaceAll("-", "~");
  writeDebianDocuments(tree, `/${debianHome}`, debianVersion);
  cpSync(join(host, "debian"), join(tree, "DEBIAN"), { recursive: true });
  const control = [
    "Package: patina",
    `Version: ${debianVersion}`,
    `Architecture: ${platform.name}`,
    `Maintainer: ${maintainer()}`,
    `Installed-Size: ${Number.parseInt(run(tree, "du", "-sk", "usr"), 10)}`,
    `Depends: libc6 (>= ${leastGlibc}), libstdc++6 (>= 11), libatomic1, passwd`,
    "Section: database",
    "Priority: optional",
    "Description: replicated SQLite for fleets of machines",
    ` The node, the command line and the manual, with Node.js ${nodeVersion}.`,
    " Run patina setup to found or join a cluster.",
  ];
  writeFileSync(join(tree, "DEBIAN/control"), `${control.join("\n")}\n`);
  evenOutModes(tree);
  run(
    tree,
    "dpkg-deb",
    "--root-owner-group",
    "-Zxz",
    `-z${compressionLevel}`,
    "--build",
    ".",
    file,
  );
}

/** The archive holds one folder, named like the file. Adds the installer to `home`. */
export function writeArchive(home: string, file: string): void {
  cpSync(join(host, "install.sh"), join(home, "install"));
  evenOutModes(home);
  const options = [
    "--sort=name",
    "--owner=root:0",
    "--group=root:0",
    `--transform=s,^[^/]*,${basename(file, ".tar.xz")},S`,
    `--use-compress-program=xz -${compressionLevel}`,
  ];
  run(dirname(home), "tar", "-cf", file, ...options, basename(home));
}

/** The modes must not depend on the umask of whoever cloned or built. */
function evenOutModes(folder: string): void {
  run(folder, "chmod", "-R", "u=rwX,go=rX", ".");
}
