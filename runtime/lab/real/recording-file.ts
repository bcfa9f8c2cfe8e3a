/** Appends to one file of the recording of a run on real nodes. Its size limit or a full disk ends the recording, but not the run. */
import { appendFileSync, closeSync, fstatSync, ftruncateSync, openSync } from "node:fs";
import { join } from "node:path";
import { type Line, type RecordOptions, recordingSuffix } from "./recording.ts";

const fullLine = `\n${JSON.stringify({ k: "full" } satisfies Line)}\n`;
const batchLength = 65_536;

export class RecordingFile {
  readonly #path: string;
  readonly #limitBytes: number;
  readonly #warn: (text: string) => void;
  /** Null once the recording has ended. */
  #descriptor: number | null;
  #bytes: number;
  #batch: string;

  /** @throws if the file cannot be opened */
  constructor(options: RecordOptions, name: string, warn: (text: string) => void) {
    this.#path = join(options.dir, name + recordingSuffix);
    this.#limitBytes = options.limitBytes;
    this.#warn = warn;
    // It holds all that the node knows, random keys included.
    this.#descriptor = openSync(this.#path, "a", 0o600);
    this.#bytes = fstatSync(this.#descriptor).size;
    // The previous process may have been killed within a line.
    this.#batch = this.#bytes > 0 ? "\n" : "";
  }

  get isOpen(): boolean {
    return this.#descriptor !== null;
  }

  get freeBytes(): number {
    return this.#limitBytes - fullLine.length - this.#bytes;
  }

  /** Hands the line to the operating system at once, so that it survives SIGKILL. */
  write(line: Line): void {
    this.writeLater(line);
    this.#flush();
  }

  writeLater(line: Line): void {
    if (!this.isOpen) return;
    this.#batch += `${JSON.stringify(line)}\n`;
    if (this.#batch.length > batchLength) this.#flush();
  }

  stop(why = "it has reached --record-limit"): void {
    if (this.#descriptor === null) return;
    this.#warn(`the recording ${this.#path} ends here: ${why}`);
    try {
      ftruncateSync(this.#descriptor, this.#bytes);
      if (this.freeBytes >= 0) appendFileSync(this.#descriptor, fullLine);
    } catch {
      // Without the mark, the file reads like that of a process that was killed.
    }
    this.#batch = "";
    this.close();
  }

  close(): void {
    this.#flush();
    if (this.#descriptor !== null) closeSync(this.#descriptor);
    this.#descriptor = null;
  }

  #flush(): void {
    const text = this.#batch;
    if (this.#descriptor === null || text === "") return;
    this.#batch = "";
    const bytes = Buffer.byteLength(text);
    if (bytes > this.freeBytes) return this.stop();
    try {
      appendFileSync(this.#descriptor, text, "utf8");
      this.#bytes += bytes;
    } catch (error) {
      this.stop((error as Error).message);
    }
  }
}
