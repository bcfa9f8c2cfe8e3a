/** Encodes decrees (statements signed by the CA for all members, such as API tokens) and their messages (`core/decree`). */
import { Reader } from "./reader.ts";
import { maxProofBytes } from "./revocation-messages.ts";
import { Writer } from "./writer.ts";

/** The part of a decree that the certificate authority (CA) signs. */
export interface Ruling {
  /** What the decree is about, such as one API token. One decree is in force for each subject. */
  readonly subject: string;
  readonly generation: number;
  /** The protocol does not read it, so a node passes on the decrees of later releases too. */
  readonly body: string;
}

export interface Decree extends Ruling {
  readonly proof: Uint8Array;
}

export type DecreeMessage =
  | { readonly kind: "ask"; readonly digest: string }
  /** `digest` repeats the question's. `buckets` has the sender's digest of each bucket, or is empty if all are equal. */
  | { readonly kind: "answer"; readonly digest: string; readonly buckets: readonly string[] }
  | { readonly kind: "decrees"; readonly decrees: readonly Decree[] };

const channelVersion = 1;
const kinds = { ask: 44, answer: 45, decrees: 46 };
export const bucketCount = 64;
export const maxSubjectBytes = 256;
export const maxBodyBytes = 32 * 1024;
export const maxDecreesPerMessage = 32;
const maxDigestBytes = 32;

function writeRuling(w: Writer, { subject, generation, body }: Ruling): void {
  w.string(subject);
  w.varint(generation);
  w.string(body);
}

export function encodeRuling(ruling: Ruling): Uint8Array {
  const w = new Writer();
  writeRuling(w, ruling);
  return w.finish();
}

export function encodeDecreeMessage(message: DecreeMessage): Uint8Array {
  const w = new Writer();
  w.u8(channelVersion);
  w.u8(kinds[message.kind]);
  if (message.kind === "decrees") {
    w.list(message.decrees, (decree) => {
      writeRuling(w, decree);
      w.bytes(decree.proof);
    });
  } else w.string(message.digest);
  if (message.kind === "answer") w.list(message.buckets, (digest) => w.string(digest));
  return w.finish();
}

/** Null for the channel's other messages. @throws WireError */
export function decodeDecreeMessage(bytes: Uint8Array): DecreeMessage | null {
  const r = new Reader(bytes);
  if (r.u8() !== channelVersion) return null;
  const readDigest = (): string => r.string(maxDigestBytes);
  switch (r.u8()) {
    case kinds.ask:
      return { kind: "ask", digest: readDigest() };
    case kinds.answer: {
      const digest = readDigest();
      const buckets = Array.from({ length: r.count(1, bucketCount) }, readDigest);
      return { kind: "answer", digest, buckets };
    }
    case kinds.decrees: {
      const decrees = Array.from({ length: r.count(4, maxDecreesPerMessage) }, () => ({
        subject: r.string(maxSubjectBytes),
        generation: r.varint(),
        body: r.string(maxBodyBytes),
        proof: Uint8Array.from(r.bytes(maxProofBytes)),
      }));
      return { kind: "decrees", decrees };
    }
    default:
      return null;
  }
}
