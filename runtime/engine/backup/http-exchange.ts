/** Sends one HTTP request to an S3 store, and aborts it if it stalls. It avoids `fetch`, which reports no upload progress. */
import { type ClientRequest, request as http, type IncomingHttpHeaders } from "node:http";
import { request as https } from "node:https";
import { trustHostAuthorities } from "../../base/host-authorities.ts";

export interface Exchange {
  readonly method: string;
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Buffer | null;
  /** The longest response accepted with this status. */
  readonly maxBytes: (status: number) => number;
  /** The timeout for periods in which nothing is sent or received. */
  readonly stallMs: number;
  /** The overall timeout, for a server that sends very slowly. */
  readonly totalMs: number;
}

export interface Answer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

export class TooSlowError extends Error {}
export class TooLongError extends Error {}

const pieceBytes = 2 ** 16;

/** @throws TooSlowError, TooLongError, or an error of the connection */
export async function exchange(asked: Exchange): Promise<Answer> {
  const { method, url, body, maxBytes } = asked;
  const headers = { ...asked.headers, ...(body === null ? {} : { "content-length": body.length }) };
  const isSecure = url.protocol === "https:";
  if (isSecure) trustHostAuthorities();
  const request = (isSecure ? https : http)(url, { method, headers });
  const { promise, resolve, reject } = Promise.withResolvers<Answer>();
  const stall = setTimeout(() => reject(new TooSlowError()), asked.stallMs);
  const total = setTimeout(() => reject(new TooSlowError()), asked.totalMs);
  request.on("error", reject).on("response", (response) => {
    const status = response.statusCode ?? 0;
    const pieces: Buffer[] = [];
    let bytes = 0;
    stall.refresh();
    response.on("error", reject).on("data", (piece: Buffer) => {
      stall.refresh();
      bytes += piece.length;
      if (bytes > maxBytes(status)) reject(new TooLongError());
      else pieces.push(piece);
    });
    response.on("end", () => {
      resolve({ status, headers: response.headers, body: Buffer.concat(pieces) });
    });
  });
  upload(request, body ?? Buffer.alloc(0), () => stall.refresh());
  try {
    return await promise;
  } finally {
    clearTimeout(stall);
    clearTimeout(total);
    // Leaves the connection alone if the exchange is complete, so that it is reused.
    request.destroy();
  }
}

function upload(request: ClientRequest, rest: Buffer, progress: () => void): void {
  if (rest.length <= pieceBytes) {
    request.end(rest);
    return;
  }
  request.write(rest.subarray(0, pieceBytes), (error) => {
    if (error || request.destroyed) return;
    progress();
    upload(request, rest.subarray(pieceBytes), progress);
  });
}
