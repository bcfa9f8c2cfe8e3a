/** Encodes live query events for the wire, once for all clients that get the same event. */
import type { LiveEvent, RowUpdate } from "../../../engine/service/live.ts";
import { realText } from "../../../client/wire/value-text.ts";

export interface Form {
  /** `lines`: NDJSON; `events`: server-sent events; `messages`: one WebSocket message per line. */
  readonly framing: "lines" | "events" | "messages";
  /** Whether to add HTTP/1.1 chunk framing, which is encoded here together with the lines. */
  readonly chunked: boolean;
}

export interface Line {
  /** One JSON object, without the end of the line. */
  readonly json: string;
  /** The event id from which an EventSource resumes after this line; null keeps the previous id. */
  readonly id: string | null;
}

/** Some clients parse one chunk at a time and expect it to hold whole lines. */
const chunkLength = 16_384;

const made = new WeakMap<object, Map<string, Buffer>>();

/** Encodes an event once for each form and variant. @param what the cache key: one object for all clients that get the event. */
export function sharedBytes(
  what: object,
  form: Form,
  variant: string,
  lines: () => readonly Line[],
): Buffer {
  let forms = made.get(what);
  if (forms === undefined) made.set(what, (forms = new Map<string, Buffer>()));
  const key = `${form.framing} ${form.chunked} ${variant}`;
  let bytes = forms.get(key);
  if (bytes === undefined) forms.set(key, (bytes = bytesOf(lines(), form)));
  return bytes;
}

export function bytesOf(lines: readonly Line[], { framing, chunked }: Form): Buffer {
  if (framing === "messages") return Buffer.concat(lines.flatMap(messageOf));
  const texts = lines.map(framing === "lines" ? lineOf : eventOf);
  return Buffer.from(chunked ? inChunks(texts) : texts.join(""));
}

/** @param id the subscription's id. */
export function linesOf(event: LiveEvent, id: string): Line[] {
  switch (event.type) {
    case "columns":
      return [plain(`{"columns":${JSON.stringify(event.columns)}}`)];
    case "rows":
      return event.rows.map(({ row, cells }) => plain(`{"row":[${row},${cells}]}`));
    case "ready": {
      const { seconds, change } = event;
      const json = `{"eoq":{"time":${realText(seconds)},"change_id":${change}}}`;
      return [{ json, id: `${id}:${change}` }];
    }
    case "applied":
      return [plain(JSON.stringify({ applied: event.versions }))];
    case "changes":
      return event.changes.map(({ type, row, cells, change, place }) => {
        const last = place === null ? "" : `,${place}`;
        return {
          json: `{"change":["${type}",${row},${cells},${change}${last}]}`,
          id: `${id}:${change}`,
        };
      });
  }
}

/** Corrosion's clients know neither inserts nor change numbers, so both are opt-in. */
export interface UpdatesAsked {
  readonly inserts: boolean;
  readonly ids: boolean;
}

export function updateLines(
  updates: readonly RowUpdate[],
  { inserts, ids }: UpdatesAsked,
  id: string,
): Line[] {
  return updates.map(({ type, key, change }) => {
    const reported = type === "insert" && !inserts ? "update" : type;
    const last = ids ? `,${change}` : "";
    return { json: `{"notify":["${reported}",${key}${last}]}`, id: `${id}:${change}` };
  });
}

export function plain(json: string): Line {
  return { json, id: null };
}

function lineOf({ json }: Line): string {
  return `${json}\n`;
}

function eventOf({ json, id }: Line): string {
  return id === null ? `data: ${json}\n\n` : `id: ${id}\ndata: ${json}\n\n`;
}

function inChunks(texts: readonly string[]): string {
  let chunks = "";
  let gathered = "";
  for (const text of texts) {
    if (gathered !== "" && gathered.length + text.length > chunkLength) {
      chunks += chunkOf(gathered);
      gathered = "";
    }
    gathered += text;
  }
  return gathered === "" ? chunks : chunks + chunkOf(gathered);
}

export function chunkOf(text: string): string {
  return `${Buffer.byteLength(text).toString(16)}\r\n${text}\r\n`;
}

const textMessage = 0x81;

function messageOf({ json }: Line): [head: Buffer, text: Buffer] {
  const text = Buffer.from(json);
  return [messageHead(text), text];
}

/** The header of an unfragmented text message, unmasked, as servers send them (RFC 6455, section 5.2). */
function messageHead({ length }: Buffer): Buffer {
  if (length < 126) return Buffer.from([textMessage, length]);
  if (length < 65_536) return Buffer.from([textMessage, 126, length >> 8, length & 255]);
  const head = Buffer.from([textMessage, 127, 0, 0, 0, 0, 0, 0, 0, 0]);
  head.writeUIntBE(length, 4, 6);
  return head;
}

/**
 * Frames text without copying it. Messages are kept short and may end in mid-line: a page sees a message only once it is
 * complete, and could not distinguish a long row on a slow link from a dead connection.
 */
export function framesOf(text: Buffer, { framing, chunked }: Form): (Buffer | string)[] {
  if (framing !== "messages") {
    return chunked ? [`${text.length.toString(16)}\r\n`, text, "\r\n"] : [text];
  }
  const frames: Buffer[] = [];
  for (let at = 0, end = 0; at < text.length; at = end) {
    end = Math.min(text.length, at + chunkLength);
    // A message must not end in the middle of a character.
    while (((text[end] ?? 0) & 0xc0) === 0x80) end--;
    const piece = text.subarray(at, end);
    frames.push(messageHead(piece), piece);
  }
  return frames;
}
