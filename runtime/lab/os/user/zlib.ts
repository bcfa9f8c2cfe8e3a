/** `node:zlib` for a user's simulated program. It compresses on the simulated thread, since Node.js's pool runs in real time. */
import { Duplex, type Transform } from "node:stream";
import real from "node:zlib";
import { costs } from "../kernel/costs.ts";
import { running } from "../kernel/thread.ts";
import { type Call, later, type Members, withCallback } from "./surface.ts";

const classes = [
  "Deflate Inflate Gzip Gunzip DeflateRaw InflateRaw Unzip",
  "BrotliCompress BrotliDecompress ZstdCompress ZstdDecompress",
].flatMap((line) => line.split(" "));

/** Node.js's own stream, whose handle works synchronously, as it does for `gzipSync`. */
function streamOf(name: string, options?: object): Transform {
  const stream: Transform & Members = new (real as Members)[name](options);
  const handle: Members = stream["_handle"];
  const convert = (flush: number, input: Buffer): void => {
    let left = input.length;
    for (let room = 0; room === 0; ) {
      if (stream.destroyed) return;
      const output = Buffer.allocUnsafe(real.constants.Z_DEFAULT_CHUNK);
      handle["writeSync"](flush, input, input.length - left, left, output, 0, output.length);
      if (stream.destroyed) return;
      [room, left] = stream["_writeState"];
      if (room < output.length) stream.push(output.subarray(0, output.length - room));
    }
    stream["bytesWritten"] += input.length - left;
    // The compressed data has ended before the input.
    if (left > 0) stream.push(null);
    handle["cb"]();
  };
  handle["write"] = (flush: number, input: Buffer) =>
    running().post(() => convert(flush, input), costs.fileUs);
  return stream;
}

export function zlibModule(): Members {
  const zlib: Members = {
    codes: (real as Members)["codes"],
    constants: real.constants,
    crc32: real.crc32,
  };
  for (const name of classes) {
    const method = name.replace(/^./, (letter) => letter.toLowerCase());
    const convert = (real as Members)[`${method}Sync`] as Call;
    const create = (options?: object): Transform => streamOf(name, options);
    zlib[name] = new Proxy((real as Members)[name], {
      construct: (_target, [options]) => create(options),
      apply: (_target, _this, [options]) => create(options),
    });
    zlib[`create${name}`] = create;
    zlib[`${method}Sync`] = convert;
    zlib[method] = withCallback(later(convert));
  }
  return zlib;
}

function webStreamClass(names: Readonly<Record<string, string>>): unknown {
  return function (this: object, format: string): void {
    const name = names[format];
    if (name === undefined) throw new TypeError(`unknown compression format: ${format}`);
    Object.assign(this, Duplex.toWeb(streamOf(name)));
  };
}

export const compressionStreams: object = {
  CompressionStream: webStreamClass({
    deflate: "Deflate",
    "deflate-raw": "DeflateRaw",
    gzip: "Gzip",
    brotli: "BrotliCompress",
  }),
  DecompressionStream: webStreamClass({
    deflate: "Inflate",
    "deflate-raw": "InflateRaw",
    gzip: "Gunzip",
    brotli: "BrotliDecompress",
  }),
};
