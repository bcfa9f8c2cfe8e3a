/** Checks that a download is byte for byte the snapshot that it claims to be. */
import type { SimNode } from "../host/node.ts";
import type { Check, CheckContext } from "../host/check.ts";

export class Snapshots implements Check {
  readonly #context: CheckContext;

  constructor(context: CheckContext) {
    this.#context = context;
  }

  downloaded(node: SimNode, parts: readonly Uint8Array[], original: Uint8Array): void {
    const got = parts.flatMap((part) => [...part]);
    const at = got.findIndex((byte, i) => byte !== original[i]);
    if (at < 0 && got.length === original.length) return;
    const how = at < 0 ? "it ends early" : `it differs from byte ${at} on`;
    const detail = `downloaded ${got.length} bytes of a snapshot of ${original.length}: ${how}`;
    this.#context.report("snapshots", node.n, detail);
  }
}
