/** The client's type for an HTTP request to a node, and functions that read the response as text or line by line. */
import { brokenOff, isCutShort } from "./patina-error.ts";
import type { SocketAnswer } from "./socket-answer.ts";
import type { Answer } from "./transport.ts";

export interface Request {
  readonly method: "GET" | "POST";
  /** Includes the query string. */
  readonly path: string;
  readonly body?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly signal?: AbortSignal;
  /** The node to send the request to. Default: the current node. */
  readonly node?: URL;
  /** The longest that the node may take for any part of its response. Default: as long as it answers probes. */
  readonly limitMs?: number;
}

export interface Stream extends SocketAnswer {
  /** Whether the node has announced that it sends heartbeats, and an end marker after every batch of changes. */
  readonly hasMarks: boolean;
  /** Replaces the request's limit. With heartbeats, silence means a dead connection; without, only a probe detects one. */
  expectHeartbeats(areSent: boolean): void;
}

export async function textOf(answer: Answer): Promise<string> {
  let text = "";
  for await (const part of answer.parts()) text += part;
  return text;
}

export interface Arrived {
  readonly lines: readonly string[];
  /** Whether an incomplete line follows these lines. */
  readonly isAmid: boolean;
}

/** Yields the lines of a response in the batches they arrive in. @throws PatinaError if the stream breaks. */
export async function* linesOf(answer: Answer): AsyncGenerator<Arrived> {
  let held = "";
  for await (const part of answer.parts()) {
    const lines = part.split("\n");
    lines[0] = held + lines[0];
    held = lines.pop() ?? "";
    if (lines.length > 0) yield { lines, isAmid: held !== "" };
  }
  if (held === "") return;
  if (isCutShort(held)) throw brokenOff("the response is incomplete");
  yield { lines: [held], isAmid: false };
}
