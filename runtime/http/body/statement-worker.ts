/** The worker thread that parses long bodies. */
import type { PlainError } from "../../service/result.ts";
import { asServiceError } from "../api-error.ts";
import { parentPort } from "node:worker_threads";
import { assert } from "../../../core/base/assert.ts";
import type { Statement } from "../../service/node-service.ts";
import { sizeOfStatements } from "../../service/query-rules.ts";
import { utf8Text } from "../routes/request-options.ts";
import type { BodyRead, BodyToRead } from "./statement-messages.ts";
import { parseStatement, parseStatements } from "./statement-text.ts";

/** Limits for one message to the API's thread. */
const maxStatements = 1_000;
const maxBytes = 1024 * 1024;

const port = parentPort;
assert(port !== null, "this file is a worker's");

port.on("message", (asked: BodyToRead) => void read(asked));

async function read({ id, body, list }: BodyToRead): Promise<void> {
  try {
    const text = utf8Text(Buffer.from(body.buffer, body.byteOffset, body.byteLength));
    const statements = list ? await parseStatements(text) : [parseStatement(text)];
    for (const some of portions(statements)) post({ type: "some", id, statements: some });
    post({ type: "done", id });
  } catch (error) {
    post({ type: "failed", id, error: toPlainError(error) });
  }
}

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

function toPlainError(error: unknown): PlainError {
  const { code, message, hint, sqlite } = asServiceError(error);
  return { code, message, hint, sqlite };
}

function post(answer: BodyRead): void {
  port?.postMessage(answer);
}
