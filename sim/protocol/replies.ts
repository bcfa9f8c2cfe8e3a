/** What a protocol replies when it has no value: that it has not served a request, or that it cannot tell. */
import { readInteger, readObject, readString } from "../scenario/json-reader.ts";
import type { CallFailure } from "./api.ts";

const mark = Symbol.for("patina.unserved");

/** A reply without a value. It is a class, so that no ordinary value that a protocol replies with is mistaken for one. */
export class Unserved implements CallFailure {
  readonly ok = false;
  readonly code: CallFailure["code"];
  readonly error: string;
  readonly redirect: number | undefined;

  constructor({ code, error, redirect }: Omit<CallFailure, "ok">) {
    this.code = code;
    this.error = error;
    this.redirect = redirect;
  }

  get [mark](): true {
    return true;
  }

  /** The installed program is a bundle, so a module imports another copy of this class. */
  static [Symbol.hasInstance](value: unknown): value is Unserved {
    return typeof value === "object" && value !== null && mark in value;
  }
}

/**
 * The reply to a request that has had no effect and never will, as in `reply(refusal("not the leader"))`. `redirect` is
 * the node to ask instead; null and −1 mean none.
 */
export function refusal(
  reason = "refused",
  options: { readonly redirect?: number | null } = {},
): CallFailure {
  const given = readObject(options, "refusal", ["redirect"])["redirect"] ?? -1;
  const node = readInteger(given, "refusal.redirect", -1, Infinity);
  const redirect = node < 0 ? undefined : node;
  return new Unserved({ code: "refused", error: readString(reason, "refusal"), redirect });
}

/** The reply to a request that may or may not take effect, as in `reply(unknownOutcome("no majority"))`. */
export function unknownOutcome(reason = "the outcome is unknown"): CallFailure {
  return new Unserved({ code: "unknown", error: readString(reason, "unknownOutcome") });
}
