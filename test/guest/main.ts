/** `npm run test:guest`: tries the files in `release/` on emulated Debian hosts, with the manual's own commands. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { run } from "../../packaging/release/tools.ts";
import { root } from "../integration/manual/examples.ts";
import { scriptOptions, wrongUse } from "../script-options.ts";
import type { Trial } from "./checks.ts";
import { cluster } from "./cluster.ts";
import { company } from "./company.ts";
import { demo } from "./demo.ts";
import { debianPackage, writeFilesDisk } from "./files.ts";
import { Guest } from "./guest.ts";
import { image } from "./image.ts";
import { upgrade } from "./upgrade.ts";

const parts = { demo, cluster, company, upgrade, image };
const usage = `npm run test:guest -- [--folder DIR] [${Object.keys(parts).join("] [")}]
DIR keeps the guests' system, disks and logs (default: node_modules/.cache/guest). Delete it to get a newer Debian.`;
const { values, positionals } = scriptOptions(usage, {
  options: { folder: { type: "string", default: join(root, "node_modules/.cache/guest") } },
  allowPositionals: true,
});
const folder = resolve(values.folder);

checkRequirements();
mkdirSync(folder, { recursive: true });
if (!existsSync(join(folder, "system")))
  run(folder, "sh", join(import.meta.dirname, "build-system.sh"), folder);
writeFilesDisk(folder);
for (const [name, part] of Object.entries(parts)) {
  if (positionals.length === 0 || positionals.includes(name)) await runPart(name, part);
}

function checkRequirements(): void {
  for (const name of positionals)
    if (!Object.hasOwn(parts, name)) wrongUse(`there is no part ${name}`, usage);
  if (process.getuid?.() !== 0 || process.arch !== "x64")
    wrongUse("run it as root, on Linux on x86-64", usage);
  for (const program of ["mmdebstrap", "mke2fs", "qemu-system-x86_64"]) {
    if (spawnSync(program, ["--version"]).error !== undefined)
      wrongUse(`${program} is missing: apt install mmdebstrap e2fsprogs qemu-system-x86`, usage);
  }
  if (!existsSync(debianPackage)) wrongUse("first run npm run pack:hosts", usage);
}

async function runPart(name: string, part: (trial: Trial) => Promise<void>): Promise<void> {
  const guests: Guest[] = [];
  const host: Trial["host"] = async (number) => {
    const guest = new Guest(folder, number);
    guests.push(guest);
    await guest.boot();
    await guest.run("ln -s /mnt/clone/release/* .");
    return guest;
  };
  const step: Trial["step"] = async (title, work) => {
    const beganMs = performance.now();
    try {
      await work();
      const seconds = Math.round((performance.now() - beganMs) / 1000);
      process.stdout.write(`✓ ${name}: ${title} (${seconds} s)\n`);
    } catch (error) {
      process.exitCode = 1;
      process.stdout.write(`✗ ${name}: ${title}\n${String(error)}\n`);
      for (const guest of guests) {
        const log = await guest.run("journalctl --lines=25").catch(() => "it is off");
        process.stdout.write(`The log of ${guest.name}:\n${log}\n`);
      }
    }
  };
  try {
    await part({ host, step });
  } finally {
    await Promise.all(guests.map((guest) => guest.cutPower()));
  }
}
