/** The JSON messages with which a host joins or renews its certificate. Unknown fields are ignored, so releases may add some. */
import * as v from "valibot";

export const requestSchema = v.variant("type", [
  /** Any member answers this, with `Directions`. */
  v.object({ type: v.literal("directions") }),
  /** `isChosen`: whether an operator chose the name. Otherwise the issuer may replace the name. */
  v.object({
    type: v.literal("join"),
    secret: v.string(),
    name: v.string(),
    isChosen: v.boolean(),
  }),
  /** `nextKey`: the public key to certify under a new authority, in PEM. */
  v.object({
    type: v.literal("renew"),
    secret: v.optional(v.string()),
    nextKey: v.optional(v.string()),
  }),
]);
export type Request = v.InferOutput<typeof requestSchema>;

export const directionsSchema = v.object({ ca: v.string(), issuers: v.array(v.string()) });
export type Directions = v.InferOutput<typeof directionsSchema>;

export const renewedSchema = v.object({ cert: v.string(), ca: v.string() });

export const welcomeSchema = v.object({
  cert: v.string(),
  ca: v.string(),
  /** Only for a new issuer. */
  authorityKey: v.optional(v.string()),
  seeds: v.array(v.string()),
  schema: v.array(v.string()),
  settings: v.record(v.string(), v.union([v.string(), v.number(), v.boolean()])),
  reseedId: v.nullable(v.number()),
});
export type Welcome = v.InferOutput<typeof welcomeSchema>;

/** The settings in which a host must not differ from its cluster. */
export const equalSettings = [
  "gossip.cluster_id",
  "gossip.profile",
  "gossip.sign",
  "catalog.datacenter",
];

/** All settings that a host receives. */
export const sharedSettings = [
  ...equalSettings,
  "gossip.broadcast",
  "gossip.silent_after_ms",
  "db.purge_within_minutes",
  "db.forget_after_minutes",
  "db.forget_stopped_after_minutes",
  "catalog.enabled",
  "catalog.dns_domain",
  "catalog.reap_after_minutes",
  "issuer.certificate_lifetime",
  "issuer.renew_expired",
];

const refusalSchema = v.object({
  /** Only `unavailable` is worth repeating. `lapsed`: the renewal needs a token. `rekey`: it needs `nextKey`. */
  code: v.fallback(v.picklist(["unavailable", "refused", "lapsed", "rekey"]), "refused"),
  error: v.string(),
});

/** No certificate was given. The message says why, and never holds a token. */
export class JoinError extends Error {
  override name = "JoinError";
  readonly code: v.InferOutput<typeof refusalSchema>["code"];

  constructor(code: JoinError["code"], message: string) {
    super(message);
    this.code = code;
  }
}

export function joinAgainHint(name: string): string {
  return `remove the node's certificate, and start it with --join and a token from patina join-token create --name ${name}`;
}

export const replacedHint =
  "retire this host; to keep its writes, remove its certificate, set another name, and start it with --join and a new token";

export function encodeRefusal({ code, message }: JoinError): string {
  return JSON.stringify({ code, error: message });
}

/** @throws JoinError if the text is a refusal, or malformed */
export function decode<T>(schema: v.GenericSchema<unknown, T>, text: string): T {
  const message = v.safeParse(v.pipe(v.string(), v.parseJson(), schema), text);
  if (message.success) return message.output;
  const refusal = v.safeParse(v.pipe(v.string(), v.parseJson(), refusalSchema), text);
  if (refusal.success) throw new JoinError(refusal.output.code, refusal.output.error);
  throw new JoinError("unavailable", "malformed message");
}
