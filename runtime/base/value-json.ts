/**
 * JSON that also keeps what SQLite's values need: large integers, bytes and infinities. Each becomes a string that
 * begins with NUL and a letter; a real string that begins with NUL is marked likewise.
 */

const mark = "\0";

export function toValueJson(data: unknown): Uint8Array {
  return Buffer.from(JSON.stringify(data ?? null, marked));
}

/** @throws SyntaxError */
export function fromValueJson(bytes: Uint8Array): unknown {
  return JSON.parse(bufferOf(bytes).toString(), unmarked);
}

function marked(this: Record<string, unknown>, key: string, converted: unknown): unknown {
  // A Buffer has already been through its `toJSON`.
  const value = this[key];
  if (value instanceof Uint8Array) return `${mark}b${bufferOf(value).toString("base64")}`;
  if (typeof value === "bigint") return `${mark}i${value}`;
  if (typeof value === "number" && !Number.isFinite(value)) return `${mark}f${value}`;
  return typeof value === "string" && value.startsWith(mark) ? `${mark}s${value}` : converted;
}

function unmarked(_key: string, value: unknown): unknown {
  if (typeof value !== "string" || !value.startsWith(mark)) return value;
  const text = value.slice(2);
  switch (value[1]) {
    case "b":
      return new Uint8Array(Buffer.from(text, "base64"));
    case "i":
      return BigInt(text);
    case "f":
      return Number(text);
    default:
      return text;
  }
}

function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}
