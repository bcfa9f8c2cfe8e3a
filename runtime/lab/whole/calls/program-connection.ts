/**
 * Writes the HTTP requests from one simulated program to another into the trace, as notes. They do not count as calls to a node,
 * so no checker sees them, and no fault aims at them. Each segment is forwarded at once.
 */
import { shortened } from "../../../../sim/scenario/json-values.ts";
import type { Interceptor, Segment } from "../../os/kernel/connection.ts";
import { askedOf, valueOf } from "./http-calls.ts";
import { type Head, HttpMessages, type Part } from "./http-messages.ts";

/** The rest of a longer body is not kept. */
const maxBodyBytes = 64 * 1024;

interface Listener {
  connected(): void;
  note(text: string): void;
}

/** Puts the parts of one direction together. */
class Messages {
  /** The head of the message that is being read. */
  head: Head | null = null;
  #body: Buffer[] = [];
  #bytes = 0;

  add(part: Part): readonly [Head, string] | null {
    if (part === "end") {
      const { head } = this;
      const isWhole = this.#bytes <= maxBodyBytes;
      const text = isWhole ? Buffer.concat(this.#body).toString() : `(${this.#bytes} bytes)`;
      [this.head, this.#body, this.#bytes] = [null, [], 0];
      return head && [head, text];
    }
    if ("head" in part) this.head = part.head;
    else if ((this.#bytes += part.body.length) <= maxBodyBytes) this.#body.push(part.body);
    return null;
  }
}

export class ProgramConnection implements Interceptor {
  readonly #address: string;
  readonly #listener: Listener;
  /** The methods of the requests that wait for an answer. */
  readonly #waiting: string[] = [];
  readonly #requestParser = new HttpMessages("REQUEST");
  readonly #responseParser = new HttpMessages("RESPONSE", () => this.#waiting[0] === "HEAD");
  readonly #requests = new Messages();
  readonly #responses = new Messages();
  #isConnected = false;
  #isHttp = true;

  constructor(address: string, listener: Listener) {
    this.#address = address;
    this.#listener = listener;
  }

  sent(segment: Segment, forward: () => void): void {
    if (segment.type === "data") this.#read(() => this.#ask(segment.bytes));
    else if (segment.type === "end") this.#end("it has closed the connection");
    forward();
  }

  arrived(segment: Segment, forward: () => void): void {
    if (segment.type === "connected") {
      this.#isConnected = true;
      this.#listener.connected();
    } else if (segment.type === "data") this.#read(() => this.#hear(segment.bytes));
    else if (segment.type !== "handshake") this.#end("the connection broke");
    forward();
  }

  #read(read: () => void): void {
    try {
      if (this.#isHttp) read();
    } catch {
      this.#isHttp = false;
      this.#waiting.length = 0;
    }
  }

  #ask(bytes: Buffer): void {
    for (const part of this.#requestParser.read(bytes)) {
      const request = this.#requests.add(part);
      if (request === null) continue;
      const [head, body] = request;
      this.#waiting.push(head.method);
      this.#listener.note(`asks ${this.#address}: ${askedOf(head, "").route}${bodyText(body)}`);
    }
  }

  #hear(bytes: Buffer): void {
    for (const part of this.#responseParser.read(bytes)) {
      const response = this.#responses.add(part);
      if (response === null) continue;
      const [{ status }, body] = response;
      if (status < 200 && status !== 101) continue;
      this.#waiting.shift();
      this.#listener.note(`gets ${status} from ${this.#address}${bodyText(body, ": ")}`);
    }
  }

  #end(why: string): void {
    const { head } = this.#responses;
    const what = head === null ? "no answer" : `${head.status} and the start of a body`;
    if (!this.#isConnected && this.#isHttp) this.#listener.note(`cannot reach ${this.#address}`);
    else if (this.#waiting.length > 0)
      this.#listener.note(`gets ${what} from ${this.#address}: ${why}`);
    this.#isHttp &&= this.#isConnected;
    this.#waiting.length = 0;
  }
}

function bodyText(body: string, before = " "): string {
  return body === "" ? "" : before + shortened(JSON.stringify(valueOf(body)));
}
