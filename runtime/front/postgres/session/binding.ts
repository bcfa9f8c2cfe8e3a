/** Reads the parameters and formats of a Bind message, and checks them against its statement. */
import { PgError } from "../errors.ts";
import type { Translated } from "../sql/statement.ts";
import { transcoded } from "../types/rows.ts";
import { mayBeSpecialTime, specialTime } from "../types/special-times.ts";
import { typeOfOid } from "../types/types.ts";
import { type Message, violation } from "../wire/inbox.ts";
import { isBinary } from "../wire/outbox.ts";
import type { Binding, Prepared } from "./portal.ts";
import type { SessionState } from "./state.ts";

export function bindingOf(message: Message): Binding {
  const format = (): number => {
    const code = message.uint16();
    if (code > 1) throw new PgError("22023", `unsupported format code: ${code}`);
    return code;
  };
  const valueFormats = message.list(format);
  const values = message.list(() => message.value());
  const resultFormats = message.list(format);
  message.end();
  return { values, valueFormats, resultFormats };
}

/** Makes the parameters independent of the session: converts them to UTF-8, and replaces a time such as `now` with its value. */
export function resolved(
  binding: Binding,
  { parameterOids }: Prepared,
  state: SessionState,
): Binding {
  const { values: sent, valueFormats: formats } = binding;
  const { encoding } = state.settings;
  const inUtf8 = encoding
    ? transcoded(sent, parameterOids, formats, (text) => encoding.toUtf8(text))
    : sent;
  const values = inUtf8.map((bytes, i) => {
    const type = typeOfOid(parameterOids[i] ?? 0)?.name ?? "";
    if (bytes === null || isBinary(formats, i) || !mayBeSpecialTime(type, bytes.length))
      return bytes;
    const time = specialTime(type, String(bytes))?.(
      state.transactionMs,
      state.settings.timeStyle.zone,
    );
    return time === undefined ? bytes : Buffer.from(time);
  });
  return { ...binding, values };
}

export function checkBinding(
  { values, valueFormats, resultFormats }: Binding,
  prepared: Prepared,
  name: string,
): void {
  const [given, needed] = [values.length, prepared.parameterOids.length];
  const columns = prepared.fields?.length ?? resultFormats.length;
  if (valueFormats.length > 1 && valueFormats.length !== given)
    throw violation(
      `bind message has ${valueFormats.length} parameter formats but ${given} parameters`,
    );
  if (given !== needed)
    throw violation(
      `bind message supplies ${given} parameters, but prepared statement "${name}" requires ${needed}`,
    );
  if (resultFormats.length > 1 && resultFormats.length !== columns)
    throw violation(
      `bind message has ${resultFormats.length} result formats but query has ${columns} columns`,
    );
}

/** The client encodes and decodes by the types that it was told, which a schema change may have altered. */
export function checkUnchanged(
  { fields, parameterOids }: Prepared,
  plan: Extract<Translated, { kind: "query" }>,
): void {
  const { parameters } = plan;
  const columns = plan.use?.kind === "cursor" ? null : plan.columns;
  const isSame =
    columns?.length === fields?.length &&
    (columns ?? []).every(
      ({ name, type }, i) => name === fields?.[i]?.name && type.oid === fields[i].type.oid,
    ) &&
    parameters.every(({ oid }, i) => oid === parameterOids[i]);
  // Drivers recognize the routine's name, and prepare the statement again.
  if (!isSame)
    throw new PgError("0A000", "cached plan must not change result type", {
      routine: "RevalidateCachedQuery",
    });
}
