/** Reads the input of an import, a file or standard input, as unzipped bytes or as decoded text. */
import { createReadStream, createWriteStream } from "node:fs";
import { mkdtemp, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { createGunzip } from "node:zlib";
import { CliError, exitCodes, systemReason, usageError } from "../common/exit-codes.ts";
import { Decoder } from "./formats/decoder.ts";
import type { Line } from "./formats/records.ts";

export const headBytes = 65_536;

export class Input {
  /** As given; `-` is standard input. */
  readonly path: string;
  readonly name: string;
  /** The first bytes, unzipped. */
  head: Buffer = Buffer.alloc(0);
  isZipped = false;
  /** May change while the text is read, if it begins with ASCII only. */
  encoding = "utf-8";
  /** Receives the notes that come up while the file is read. */
  onNote: (text: string) => void = () => {};
  readonly #notes = new Set<string>();
  readonly #givenEncoding: string | undefined;
  /** Null for a pipe, which can be read only once. */
  #file: { readonly path: string; readonly size: number } | null = null;
  #unread: AsyncIterable<Buffer> | null = null;
  #stream: Readable | null = null;
  #position = 0;
  #folder: string | null = null;
  readonly #signal: AbortSignal | undefined;

  private constructor(path: string, encoding?: string, signal?: AbortSignal) {
    this.path = path;
    this.name = path === "-" ? "standard input" : path;
    this.#givenEncoding = encoding;
    this.#signal = signal;
  }

  /** @throws CliError */
  static async open(path: string, encoding?: string, signal?: AbortSignal): Promise<Input> {
    const input = new Input(path, encoding, signal);
    if (path === "-" && process.stdin.isTTY)
      throw usageError("name a file to import, or pipe one to standard input");
    const stats = path === "-" ? null : await stat(path).catch(() => null);
    if (stats?.isFile() === true) input.#file = { path, size: stats.size };
    try {
      [input.head, input.#unread] = await peek(input.#read(path));
      input.encoding = new Decoder(input.name, input.head, encoding).encoding;
    } catch (error) {
      await input.close();
      throw error;
    }
    return input;
  }

  /** @param write makes the file, in a temporary folder. @throws CliError, and what `write` throws */
  static async fetch(
    name: string,
    write: (path: string) => Promise<void>,
    signal?: AbortSignal,
  ): Promise<Input> {
    const input = new Input(name, undefined, signal);
    try {
      const path = join(await input.scratch(), "fetched");
      await write(path);
      input.#file = { path, size: (await stat(path)).size };
      [input.head, input.#unread] = await peek(input.#read(path));
    } catch (error) {
      await input.close();
      throw error;
    }
    return input;
  }

  get canBeReadAgain(): boolean {
    return this.#file !== null;
  }

  /** The fraction of the file, from 0 to 1, that the current pass has read; null for a pipe. */
  get progress(): number | null {
    return this.#file === null ? null : this.#position / Math.max(1, this.#file.size);
  }

  /** Tells the user what was guessed, converted or skipped: once, however often the file is read. */
  note(what: string, line?: Line, column?: string): void {
    const text = `${line === undefined ? this.name : placeOf(this.name, line, column)}: ${what}`;
    if (!this.#notes.has(text)) this.onNote(text);
    this.#notes.add(text);
  }

  /** @throws CliError */
  bytes(): AsyncIterable<Buffer> {
    const unread = this.#unread;
    this.#unread = null;
    if (unread !== null) return unread;
    if (this.#file === null) throw new Error("a pipe was read twice");
    return this.#read(this.#file.path);
  }

  /** @throws CliError */
  async *text(): AsyncGenerator<string> {
    const decoder = new Decoder(this.name, this.head, this.#givenEncoding);
    for await (const chunk of this.bytes()) {
      const text = decoder.decode(chunk);
      this.encoding = decoder.encoding;
      if (decoder.guess !== null) this.note(decoder.guess);
      yield text;
    }
    yield decoder.decode(null);
  }

  /** Copies a pipe to a temporary file, so that it can be read more than once. @throws CliError */
  async keep(): Promise<void> {
    if (this.#file === null) await this.file();
  }

  /** The path of a plain file with these bytes. @throws CliError */
  async file(): Promise<string> {
    if (this.#file !== null && (!this.isZipped || this.#file.path !== this.path))
      return this.#file.path;
    const path = join(await this.scratch(), "input");
    try {
      await pipeline(this.bytes(), createWriteStream(path));
    } catch (error) {
      if (error instanceof CliError) throw error;
      throw usageError(`cannot copy ${this.name} to ${path}: ${systemReason(error)}; set TMPDIR`);
    }
    this.#file = { path, size: (await stat(path)).size };
    return path;
  }

  /** A temporary folder that `close` removes. */
  async scratch(): Promise<string> {
    this.#folder ??= await mkdtemp(join(tmpdir(), "patina-import-"));
    return this.#folder;
  }

  async close(): Promise<void> {
    this.#stream?.destroy();
    if (this.#folder !== null) await rm(this.#folder, { recursive: true, force: true });
  }

  async *#read(path: string): AsyncGenerator<Buffer> {
    this.#stream?.destroy();
    const stream = path === "-" ? process.stdin : createReadStream(path);
    this.#stream = stream;
    this.#position = 0;
    const stop = (): void => void stream.destroy();
    this.#signal?.addEventListener("abort", stop);
    try {
      this.#signal?.throwIfAborted();
      const [head, chunks] = await peek(this.#counted(stream));
      if (head[0] === 0x1f && head[1] === 0x8b) {
        this.isZipped = true;
        const gunzip = createGunzip({ chunkSize: headBytes });
        // An error reaches the reader of `gunzip`.
        pipeline(chunks, gunzip).catch(() => {});
        yield* gunzip;
      } else yield* chunks;
    } catch (error) {
      if (this.#signal?.aborted === true) throw new CliError(exitCodes.interrupted, "interrupted");
      const message = `cannot read ${this.name}: ${systemReason(error)}`;
      const isDamaged = (error as NodeJS.ErrnoException).code?.startsWith("Z_") === true;
      if (isDamaged) throw new CliError(exitCodes.failure, `${message} (damaged gzip data)`);
      throw usageError(message);
    } finally {
      this.#signal?.removeEventListener("abort", stop);
    }
  }

  async *#counted(stream: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const chunk of stream) {
      this.#position += chunk.length;
      yield chunk;
    }
  }
}

/** The first bytes of a stream, and the whole stream. */
async function peek(chunks: AsyncGenerator<Buffer>): Promise<[Buffer, AsyncGenerator<Buffer>]> {
  const first: Buffer[] = [];
  for (let size = 0; size < headBytes; ) {
    const next = await chunks.next();
    if (next.done === true) break;
    first.push(next.value);
    size += next.value.length;
  }
  const head = Buffer.concat(first);
  async function* all(): AsyncGenerator<Buffer> {
    yield head;
    yield* chunks;
  }
  return [head, all()];
}

export function wrongAt(name: string, line: Line, what: string, column?: string): CliError {
  return new CliError(exitCodes.failure, `${placeOf(name, line, column)}: ${what}`);
}

function placeOf(name: string, line: Line, column?: string): string {
  return `${name}, line ${line}${column === undefined ? "" : `, column ${column}`}`;
}
