/** The calls that `statement-reader.ts` makes to the worker thread that parses long HTTP request bodies. */
import type { Statement } from "../../../engine/service/node-service.ts";

export interface ParserCalls {
  /**
   * @param list whether the body is a list of statements rather than a single one
   * @returns the ids of the portions to `take`. One message for all statements would block its receiver for too long.
   */
  parse(body: Uint8Array, list: boolean): Promise<readonly number[]>;
  take(portion: number): readonly Statement[];
}
