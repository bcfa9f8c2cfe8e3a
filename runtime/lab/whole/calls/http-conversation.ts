/** Parses a simulated program's traffic to Patina's or Consul's HTTP API into calls and answers, for the history checker. */
import { StringDecoder } from "node:string_decoder";
import type { Asked, Conversation, Heard } from "./conversation.ts";
import { answerOf, askedOf, rowsAnswer } from "./http-calls.ts";
import { type Head, HttpMessages } from "./http-messages.ts";

interface Exchange {
  readonly asked: Asked;
  readonly request: Head;
}

const streamPattern = /^\/v1\/(subscriptions|updates|streams|trace)\b|[?&]watch=true/;
/** Heartbeats, and the marks between batches of changes. */
const idlePattern = /^(data: )?(\{"(alive|applied)":|:|$)/;
const lastRowPattern = /^\{"(eoq|error)":/;
const switchingProtocols = 101;

export class HttpConversation implements Conversation {
  readonly #requests = new HttpMessages("REQUEST");
  readonly #responses = new HttpMessages(
    "RESPONSE",
    () => this.#waiting[0]?.request.method === "HEAD",
  );
  readonly #waiting: Exchange[] = [];
  #request: { readonly head: Head; readonly body: Buffer[] } | null = null;
  #response: Response | null = null;

  sent(bytes: Buffer): Asked[] {
    return this.#requests.read(bytes).flatMap((part) => {
      if (part !== "end") {
        if ("head" in part) this.#request = { head: part.head, body: [] };
        else this.#request?.body.push(part.body);
        return [];
      }
      if (this.#request === null) return [];
      const { head, body } = this.#request;
      const asked = askedOf(head, Buffer.concat(body).toString());
      this.#waiting.push({ asked, request: head });
      return asked;
    });
  }

  received(bytes: Buffer): Heard[] {
    return this.#responses.read(bytes).flatMap((part) => {
      if (part === "end") {
        const response = this.#response;
        this.#response = null;
        return response?.end() ?? [];
      }
      if ("body" in part) return this.#response?.add(part.body) ?? [];
      const { status } = part.head;
      const isInterim = status < 200 && status !== switchingProtocols;
      const exchange = isInterim ? undefined : this.#waiting.shift();
      this.#response = exchange === undefined ? null : new Response(exchange, part.head);
      return this.#response?.begin() ?? [];
    });
  }
}

/** Parses one response. A query counts as answered at its last row, and a stream once its initial rows have arrived. */
class Response {
  readonly #asked: Asked;
  readonly #status: number;
  readonly #isStream: boolean;
  readonly #hasRows: boolean;
  readonly #decoder = new StringDecoder();
  readonly #rows: string[] = [];
  #text = "";
  #isAnswered = false;

  constructor({ asked, request }: Exchange, { status, headers }: Head) {
    this.#asked = asked;
    this.#status = status;
    this.#isStream =
      status === 200 && streamPattern.test(request.url) && !headers.has("content-length");
    const sendsOnlyChanges = /[?&](from=[1-9]|skip_rows=true)/.test(request.url);
    const isEventSource = headers.get("content-type")?.startsWith("text/event-stream") === true;
    this.#hasRows = status === 200 && asked.op === "query" && !sendsOnlyChanges && !isEventSource;
  }

  begin(): Heard[] {
    if (!this.#isStream || this.#hasRows) return [];
    this.#isAnswered = true;
    const asked = this.#asked;
    return [{ asked, answer: answerOf(asked, this.#status, ""), opensStream: true }];
  }

  add(bytes: Buffer): Heard[] {
    const asked = this.#asked;
    this.#text += this.#decoder.write(bytes);
    if (!this.#isStream && !this.#hasRows) return [];
    const whole = this.#text.split("\n");
    this.#text = whole.pop() as string;
    const heard: Heard[] = [];
    const lines: string[] = [];
    for (const line of whole.filter((one) => !idlePattern.test(one))) {
      if (this.#isAnswered) lines.push(line);
      else if (this.#rows.push(line) > 0 && lastRowPattern.test(line)) {
        this.#isAnswered = true;
        heard.push({ asked, answer: rowsAnswer(this.#rows), opensStream: this.#isStream });
      }
    }
    return lines.length === 0 ? heard : [...heard, { asked, lines }];
  }

  end(): Heard[] {
    const asked = this.#asked;
    if (this.#isAnswered) return [{ asked, end: "the node has ended the stream" }];
    const answer = this.#hasRows
      ? rowsAnswer(this.#rows)
      : answerOf(asked, this.#status, this.#text);
    return [{ asked, answer }];
  }
}
