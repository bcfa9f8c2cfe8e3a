/**
 * Packs the manual's website as one Brotli stream: a line of JSON that lists the files, and then their bytes. VitePress writes
 * each page as HTML and as scripts, and the sidebar into every page, so the files are far smaller if compressed together.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { brotliCompressSync, brotliDecompressSync, constants } from "node:zlib";

export const archiveName = "site.br";

/** By path, without a leading slash. */
export type SiteFiles = ReadonlyMap<string, Buffer>;

interface Listing {
  readonly stored: readonly (readonly [path: string, bytes: number])[];
  readonly inManual: readonly string[];
}

/** @param inManual the files that are left out because the manual's folder has them, such as its pictures. */
export function packSite(files: SiteFiles, inManual: readonly string[]): Buffer {
  const stored = [...files].filter(([path]) => !inManual.includes(path));
  const listing: Listing = { stored: stored.map(([path, body]) => [path, body.length]), inManual };
  const parts = [Buffer.from(`${JSON.stringify(listing)}\n`), ...stored.map(([, body]) => body)];
  const params = {
    // The two higher levels take many times as long.
    [constants.BROTLI_PARAM_QUALITY]: 9,
    [constants.BROTLI_PARAM_LGWIN]: constants.BROTLI_MAX_WINDOW_BITS,
  };
  return brotliCompressSync(Buffer.concat(parts), { params });
}

export function unpackSite(archive: Buffer, manualFolder: string): SiteFiles {
  const all = brotliDecompressSync(archive);
  let offset = all.indexOf("\n") + 1;
  const { stored, inManual } = JSON.parse(all.toString("utf8", 0, offset)) as Listing;
  const files = new Map<string, Buffer>();
  for (const [path, bytes] of stored) {
    files.set(path, all.subarray(offset, offset + bytes));
    offset += bytes;
  }
  for (const path of inManual) files.set(path, readFileSync(join(manualFolder, path)));
  return files;
}
