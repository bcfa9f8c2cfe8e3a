/** A PostgreSQL client that sends single messages, and shows each answer as a short line. */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { onTestFinished } from "vitest";
import { Inbox, type Message } from "../../runtime/front/postgres/wire/inbox.ts";

export const int16 = (value: number): Buffer => Buffer.from([value >> 8, value]);
export const int32 = (value: number): Buffer => Buffer.concat([int16(value >> 16), int16(value)]);

/** A string is sent with its zero byte. @param type empty for a startup packet. */
export function message(type: string, ...fields: readonly (string | Buffer)[]): Buffer {
  const body = Buffer.concat(
    fields.map((one) => (typeof one === "string" ? Buffer.from(`${one}\0`) : one)),
  );
  return Buffer.concat([Buffer.from(type), int32(body.length + 4), body]);
}

export const startup = (more: readonly string[] = [], version = 0x3_0000): Buffer =>
  message("", int32(version), "user", "test", ...more, "");
export const query = (sql: string): Buffer => message("Q", sql);
export const parse = (sql: string, name = ""): Buffer => message("P", name, sql, int16(0));
export const execute = (portal = "", maxRows = 0): Buffer => message("E", portal, int32(maxRows));
export const sync = message("S");
export const flush = message("H");

export function bind(values: readonly string[] = [], statement = "", portal = ""): Buffer {
  const sent = values.flatMap((value) => [int32(Buffer.byteLength(value)), Buffer.from(value)]);
  return message("B", portal, statement, int16(0), int16(values.length), ...sent, int16(0));
}

/** Parse, Bind and Execute. */
export const run = (sql: string, ...values: string[]): Buffer =>
  Buffer.concat([parse(sql), bind(values), execute()]);

function lineOf(answer: Message): string {
  const { type } = answer;
  if (type === "C") return answer.string();
  if (type === "Z") return `ready ${answer.letter()}`;
  if (type === "D") return `row ${answer.list(() => String(answer.value())).join()}`;
  if (type === "S") return `${answer.string()}=${answer.string()}`;
  if (type === "K") return `key ${answer.int32()} ${answer.int32()}`;
  if (type === "R") return `auth ${answer.int32()}`;
  if (type === "d") return `data ${answer.bytes().toString()}`;
  if (type === "A") return answer.bytes(4) && `notified ${answer.string()} ${answer.string()}`;
  if (type !== "E" && type !== "N") return type;
  return `${answer.string().slice(1)} ${answer.string() && answer.string().slice(1)}`;
}

export class WireClient {
  readonly socket: Socket;
  readonly #inbox = new Inbox();
  #wake = (): void => {};
  /** What the server said before it was first ready. */
  greeting: string[] = [];

  /** Only connects. @param address "host:port" */
  constructor(address: string) {
    const [host = "", port] = address.split(":");
    this.socket = connect({ host, port: Number(port), noDelay: true });
    this.socket.on("error", () => {}).on("close", () => this.#wake());
    this.socket.on("data", (chunk: Buffer) => {
      this.#inbox.add(chunk);
      this.#wake();
    });
    onTestFinished(() => void this.socket.destroy());
  }

  static async open(address: string, ...parameters: string[]): Promise<WireClient> {
    const client = new WireClient(address);
    client.greeting = await client.send(startup(parameters));
    return client;
  }

  /** The next answer; "closed" at the end. */
  async next(): Promise<string> {
    for (;;) {
      const answer = this.#inbox.take("123AcCdDEGHIKnNRsStTvZ", 2 ** 30);
      if (answer !== null) return lineOf(answer);
      if (this.socket.closed) return "closed";
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }

  /** Sends the messages in one write. @returns the answers up to one that matches. */
  async until(last: RegExp, ...messages: readonly Buffer[]): Promise<string[]> {
    this.socket.write(Buffer.concat(messages));
    const lines = [await this.next()];
    while (!last.test(lines.at(-1)!) && lines.at(-1) !== "closed") lines.push(await this.next());
    return lines;
  }

  /** @returns the answers up to ReadyForQuery. */
  send(...messages: readonly Buffer[]): Promise<string[]> {
    return this.until(/^ready/, ...messages);
  }

  /** A simple query. @returns the answers, joined, without the descriptions of rows. */
  async ask(sql: string): Promise<string> {
    return (await this.send(query(sql))).filter((line) => line !== "T").join("; ");
  }

  /** Sends a cancel request on a connection of its own. */
  async cancel(address: string, secretOffset = 0): Promise<void> {
    const [id = 0, secret = 0] = this.greeting
      .find((line) => line.startsWith("key "))!
      .split(" ")
      .slice(1)
      .map(Number);
    const { socket } = new WireClient(address);
    socket.write(message("", int32(80_877_102), int32(id), int32(secret + secretOffset)));
    await once(socket, "close");
  }
}
