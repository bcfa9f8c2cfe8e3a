/** The worker thread that parses the SQL statements in long HTTP request bodies, for `statement-reader.ts`. */
import { answerCall, type Call } from "../../../base/process/rpc.ts";
import { asApiError, errorBody } from "../api-error.ts";
import { parentPort } from "node:worker_threads";
import { assert } from "../../../../core/base/assert.ts";
import type { Statement } from "../../../engine/service/node-service.ts";
import { sizeOfStatements } from "../../../engine/service/query-rules.ts";
import { utf8Text } from "../routes/request-options.ts";
import type { ParserCalls } from "./statement-messages.ts";
import { parseStatement, parseStatements } from "./statement-text.ts";

/** Limits for one message to the API's thread. */
const maxStatements = 1_000;
const maxBytes = 1024 * 1024;

const port = parentPort;
assert(port !== null, "this file must run in a worker thread");

const parsed = new Map<number, readonly Statement[]>();
let lastId = 0;

const parser: ParserCalls = {
  async parse(body, list) {
    const text = utf8Text(Buffer.from(body.buffer, body.byteOffset, body.byteLength));
    const statements = list ? await parseStatements(text) : [parseStatement(text)];
    return Array.from(portions(statements), (portion) => {
      parsed.set(++lastId, portion);
      return lastId;
    });
  },
  take(id) {
    const portion = parsed.get(id);
    assert(portion !== undefined, "each batch of parsed statements is taken only once");
    parsed.delete(id);
    return portion;
  },
};

port.on("message", (call: Call<ParserCalls>) =>
  answerCall(
    parser,
    call,
    (reply) => port.postMessage(reply),
    (error) => errorBody(asApiError(error)),
  ),
);

function* portions(statements: readonly Statement[]): Generator<readonly Statement[]> {
  let portion: Statement[] = [];
  let bytes = 0;
  for (const statement of statements) {
    portion.push(statement);
    bytes += sizeOfStatements([statement]);
    if (portion.length < maxStatements && bytes < maxBytes) continue;
    yield portion;
    [portion, bytes] = [[], 0];
  }
  if (portion.length > 0) yield portion;
}
