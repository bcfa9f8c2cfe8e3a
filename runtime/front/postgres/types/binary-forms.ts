/** Reads and writes each type's binary wire format, as PostgreSQL's send and receive functions do. All numbers are big-endian. */
import {
  elementsOf,
  oneDimensionOnly,
  storedArray,
} from "../../../base/sqlite/pg-values/arrays.ts";
import { roundNumeric } from "../../../base/sqlite/pg-values/decimals.ts";
import { inetText, parseInet } from "../../../base/sqlite/pg-values/inet.ts";
import { intervalText, parseInterval } from "../../../base/sqlite/pg-values/intervals.ts";
import {
  type Decimal,
  decimalOf,
  type IntegerType,
  maxDigits,
  numericText,
  parseNumeric,
  refusedNaN,
} from "../../../base/sqlite/pg-values/numbers.ts";
import {
  booleanOf,
  bytesOf,
  decodeUtf8,
  floatOf,
  instantOf,
  integerOf,
  type ScalarName,
  type Stored,
  type TextForm,
  textForms,
  textOf,
} from "../../../base/sqlite/pg-values/text-forms.ts";
import {
  clockText,
  dateOf,
  dateText,
  day,
  floorTo,
  parseTime,
  timestampText,
  zonedClockText,
} from "../../../base/sqlite/pg-values/times.ts";
import { PgError } from "../errors.ts";

export interface BinaryForm {
  /** The number of bytes; -1 if it varies. */
  readonly length: number;
  read(bytes: Buffer): Stored;
  write(value: Stored): Buffer;
}

export const badBinary = (): PgError => new PgError("22P03", "incorrect binary data format");

/** PostgreSQL counts from the year 2000. */
const epoch = 10_957n * day;

function fixed(
  length: number,
  read: (bytes: Buffer) => Stored,
  write: (bytes: Buffer, value: Stored) => unknown,
): BinaryForm {
  return {
    length,
    read(bytes) {
      if (bytes.length !== length) throw badBinary();
      return read(bytes);
    },
    write(value) {
      const bytes = Buffer.allocUnsafe(length);
      write(bytes, value);
      return bytes;
    },
  };
}

const smallInteger = (length: number, type: IntegerType): BinaryForm =>
  fixed(
    length,
    (bytes) => BigInt(bytes.readIntBE(0, length)),
    (bytes, value) => bytes.writeIntBE(Number(integerOf(value, type)), 0, length),
  );

function notNaN(n: number): number {
  if (Number.isNaN(n)) throw refusedNaN();
  return n;
}

/** For a type whose binary format is its text, after a version byte if it has one. */
const asText = (form: TextForm, version = ""): BinaryForm => ({
  length: -1,
  read(bytes) {
    const text = decodeUtf8(bytes);
    if (!text.startsWith(version)) throw badBinary();
    return form.parse(text.slice(version.length));
  },
  write: (value) => Buffer.from(version + form.format(value)),
});

function sinceEpoch(value: Stored): bigint {
  const micros = instantOf(value);
  // Refuses the same years as the text format.
  dateOf(micros);
  return micros - epoch;
}

const timestamp = fixed(
  8,
  (bytes) => timestampText(bytes.readBigInt64BE() + epoch),
  (bytes, value) => bytes.writeBigInt64BE(sinceEpoch(value)),
);

const numericSigns: Readonly<Record<number, string>> = { 0: "", 0x4000: "-" };
const numericSpecials: Readonly<Record<number, string>> = {
  0xc000: "NaN",
  0xd000: "Infinity",
  0xf000: "-Infinity",
};

/** Four words (number of digits, weight of the first, sign, scale), then the digits in base 10,000. */
export function readNumeric(bytes: Buffer): string {
  if (bytes.length < 8 || bytes.length !== 8 + 2 * bytes.readUInt16BE()) throw badBinary();
  const special = numericSpecials[bytes.readUInt16BE(4)];
  if (special !== undefined) return numericText(special);
  const sign = numericSigns[bytes.readUInt16BE(4)];
  const groups = Array.from({ length: bytes.readUInt16BE() }, (_, i) =>
    String(bytes.readUInt16BE(8 + 2 * i)).padStart(4, "0"),
  );
  if (sign === undefined || groups.some((group) => group.length > 4)) throw badBinary();
  return roundNumeric(
    `${sign}0.${groups.join("")}e${4 * (bytes.readInt16BE(2) + 1)}`,
    Math.min(bytes.readUInt16BE(6), maxDigits),
    "trunc",
  );
}

const numeric: BinaryForm = {
  length: -1,
  read: (bytes) => parseNumeric(readNumeric(bytes)),
  write(value) {
    const text = textForms.numeric.format(value);
    const words = text.endsWith("Infinity")
      ? [0, 0, text.startsWith("-") ? 0xf000 : 0xd000, 0]
      : numericWords(decimalOf(text) as Decimal);
    return Buffer.from(Uint16Array.from(words).buffer).swap16();
  },
};

function numericWords({ negative, digits, point, scale }: Decimal): number[] {
  if (digits === "") return [0, 0, 0, scale];
  const weight = Math.ceil(point / 4) - 1;
  const aligned = "0".repeat(4 * (weight + 1) - point) + digits;
  const groups = (aligned.match(/.{1,4}/g) ?? []).map((group) => Number(group.padEnd(4, "0")));
  return [groups.length, weight, negative ? 0x4000 : 0, scale, ...groups];
}

/** The family (2 or 3), the prefix's length, whether it is a `cidr`, the number of bytes, the bytes. */
const inet: BinaryForm = {
  length: -1,
  read(given) {
    const [family, bits = 0, , length] = given;
    const bytes = given.subarray(4);
    const expected = family === 2 ? 4 : family === 3 ? 16 : -1;
    if (length !== expected || bytes.length !== length || bits > 8 * length) throw badBinary();
    return inetText({ bytes, bits });
  },
  write(value) {
    const { bytes, bits } = parseInet(textOf(value));
    return Buffer.from([bytes.length === 4 ? 2 : 3, bits, 0, bytes.length, ...bytes]);
  },
};

export const binaryForms: Readonly<Record<ScalarName, BinaryForm>> = {
  bool: fixed(
    1,
    (bytes) => (bytes[0] === 0 ? 0n : 1n),
    (bytes, value) => bytes.writeUInt8(booleanOf(value) ? 1 : 0),
  ),
  int2: smallInteger(2, "smallint"),
  int4: smallInteger(4, "integer"),
  int8: fixed(
    8,
    (bytes) => bytes.readBigInt64BE(),
    (bytes, value) => bytes.writeBigInt64BE(integerOf(value)),
  ),
  oid: fixed(
    4,
    (bytes) => BigInt(bytes.readUInt32BE()),
    (bytes, value) => bytes.writeUInt32BE(Number(integerOf(value, "oid"))),
  ),
  float4: fixed(
    4,
    (bytes) => notNaN(bytes.readFloatBE()),
    (bytes, value) => bytes.writeFloatBE(floatOf(value)),
  ),
  float8: fixed(
    8,
    (bytes) => notNaN(bytes.readDoubleBE()),
    (bytes, value) => bytes.writeDoubleBE(floatOf(value)),
  ),
  numeric,
  text: asText(textForms.text),
  varchar: asText(textForms.text),
  bpchar: asText(textForms.text),
  name: { ...asText(textForms.text), length: 64 },
  char: { ...asText(textForms.text), length: 1 },
  // A copy, so that the value does not keep the whole message in memory.
  bytea: { length: -1, read: (bytes) => new Uint8Array(bytes), write: bytesOf },
  date: fixed(
    4,
    (bytes) => dateText(BigInt(bytes.readInt32BE()) * day + epoch),
    (bytes, value) => bytes.writeInt32BE(Number(floorTo(sinceEpoch(value), day) / day)),
  ),
  time: fixed(
    8,
    (bytes) => {
      if (bytes.readBigUInt64BE() > day) throw new PgError("22008", "time out of range");
      return clockText(bytes.readBigInt64BE());
    },
    (bytes, value) => bytes.writeBigInt64BE(parseTime(textOf(value), "time").clock),
  ),
  timetz: fixed(
    12,
    (bytes) =>
      textForms.timetz.parse(
        zonedClockText({
          clock: bytes.readBigUInt64BE(),
          offset: BigInt(bytes.readInt32BE(8) * -1e6),
        }),
      ),
    (bytes, value) => {
      const { clock, offset } = parseTime(textOf(value), "time");
      bytes.writeInt32BE(Number(offset) / -1e6, bytes.writeBigInt64BE(clock));
    },
  ),
  timestamp,
  timestamptz: timestamp,
  interval: fixed(
    16,
    (bytes) =>
      intervalText({
        micros: bytes.readBigInt64BE(),
        days: bytes.readInt32BE(8),
        months: bytes.readInt32BE(12),
      }),
    (bytes, value) => {
      const { micros, days, months } = parseInterval(textForms.interval.format(value));
      bytes.writeBigInt64BE(micros);
      bytes.writeInt32BE(days, 8);
      bytes.writeInt32BE(months, 12);
    },
  ),
  json: asText(textForms.json),
  jsonb: asText(textForms.jsonb, "\u0001"),
  uuid: fixed(
    16,
    (bytes) => textForms.uuid.format(bytes),
    (bytes, value) => bytes.write(textForms.uuid.format(value).replaceAll("-", ""), "hex"),
  ),
  inet,
  void: { length: 4, read: () => "", write: () => Buffer.alloc(0) },
};

const int32s = (...words: number[]): Buffer => Buffer.from(Int32Array.from(words).buffer).swap32();

/** Each field after its length, which is -1 for NULL, as in arrays and in the rows of COPY. */
export const withLengths = (fields: readonly (Buffer | null)[]): Buffer[] =>
  fields.flatMap((field) => (field === null ? [int32s(-1)] : [int32s(field.length), field]));

/** The number of dimensions, whether there is a NULL, the element type, each dimension's length and lower bound. */
export function binaryArray(element: ScalarName, oid: number): BinaryForm {
  const form = binaryForms[element];
  return {
    length: -1,
    read(bytes) {
      let at = 0;
      const next = (): number => {
        if ((at += 4) > bytes.length) throw badBinary();
        return bytes.readInt32BE(at - 4);
      };
      const [dimensions, , given] = [next(), next(), next()];
      if (dimensions < 0) throw badBinary();
      if (given !== oid)
        throw new PgError("42804", `binary data has array element type ${given} instead of ${oid}`);
      const [count, lowerBound] = dimensions === 0 ? [0, 1] : [next(), next()];
      if (dimensions > 1 || lowerBound !== 1) throw oneDimensionOnly();
      const elements: (Stored | null)[] = [];
      while (elements.length < count) {
        const length = next();
        if (length < -1 || at + length > bytes.length) throw badBinary();
        elements.push(length === -1 ? null : form.read(bytes.subarray(at, (at += length))));
      }
      if (count < 0 || at !== bytes.length) throw badBinary();
      return storedArray(elements);
    },
    write(array) {
      const fields = elementsOf(array, element).map((v) => (v === null ? null : form.write(v)));
      if (fields.length === 0) return int32s(0, 0, oid);
      const header = int32s(1, fields.includes(null) ? 1 : 0, oid, fields.length, 1);
      return Buffer.concat([header, ...withLengths(fields)]);
    },
  };
}
