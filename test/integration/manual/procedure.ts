/** Types the commands of a section of the manual into hosts that joined by token. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { expect } from "vitest";
import { main } from "../../support/patina-process.ts";
import type { Host } from "../joining/hosts.ts";
import { textOf } from "./examples.ts";

export class Procedure {
  /** What the page's example values stand for. */
  readonly values: Record<string, string>;
  readonly #lines: string[];

  constructor(page: string, heading: string, values: Readonly<Record<string, string>> = {}) {
    const sections = textOf(`docs/${page}`).split(/^#+ /m);
    const section = sections.find((text) => text.startsWith(`${heading}\n`)) ?? "";
    this.#lines = [...section.matchAll(/```sh\n(.*?)\s*```/gs)]
      .flatMap(([, block = ""]) => block.split("\n"))
      .map((line) => line.replace(/ #.*/, "").trim());
    this.values = { ...values };
  }

  /** Runs the next lines, by default all that are left. @returns what they printed */
  async on(host: Host, count = this.#lines.length): Promise<string> {
    expect(this.#lines.length, "commands left in the section").toBeGreaterThanOrEqual(
      Math.max(1, count),
    );
    let output = "";
    for (let line of this.#lines.splice(0, count)) {
      for (const [example, value] of Object.entries({
        "/var/lib/patina": host.dir,
        ...this.values,
      }))
        line = line.replaceAll(example, value);
      if (line === "systemctl stop patina") await host.stop("SIGTERM");
      else if (line === "systemctl start patina") await host.restart();
      else if (line.startsWith("patina agent ")) await host.start(line.split(" ").slice(2));
      else {
        const script = `patina() { '${process.execPath}' '${main}' "$@"; }\n${line}`;
        output += (await promisify(execFile)("sh", ["-ec", script], { cwd: host.dir })).stdout;
      }
    }
    return output.trim();
  }
}
