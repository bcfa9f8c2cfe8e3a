/**
 * A minimal PostgreSQL client for the code that drives a simulation, with simple queries only. A driver would use the real clock
 * and real randomness. See "Frontend/Backend Protocol" in PostgreSQL's manual, and RFC 5802 for the login.
 */
import { createHmac, hash, pbkdf2Sync } from "node:crypto";
import { connect, type Socket } from "../../os/builtins/net.ts";
import type { Machine } from "../../os/kernel/machine.ts";

export interface PgAnswer {
  /** The SQLSTATE of the error; null on success. */
  readonly code: string | null;
  readonly message: string;
  /** The rows of all statements of the query, as text. */
  readonly rows: readonly (readonly (string | null)[])[];
}

/** The SQLSTATE of a query whose connection was lost or refused. */
export const connectionFailure = "08006";

const protocolVersion = 3 << 16;
const clientFirst = "n=,r=simulated";

export class PgSession {
  readonly #socket: Socket;
  readonly #password: string;
  readonly #waiting: ((answer: PgAnswer) => void)[] = [];
  readonly #login: Promise<PgAnswer>;
  #rows: (string | null)[][] = [];
  #error: { code: string; message: string } | null = null;
  #unread = Buffer.alloc(0);

  constructor(machine: Machine, port: number, password: string, user = "app") {
    this.#password = password;
    this.#socket = connect({ machine, port });
    this.#socket.on("data", (bytes: Buffer) => this.#read(bytes)).on("error", () => {});
    this.#socket.on("close", () => this.#failAll());
    this.#send("", int32(protocolVersion), `user\0${user}\0database\0app\0\0`);
    this.#login = this.#nextAnswer();
  }

  get isClosed(): boolean {
    return this.#socket.destroyed;
  }

  /** Never rejects. */
  async ask(sql: string): Promise<PgAnswer> {
    const login = await this.#login;
    if (login.code !== null) return login;
    this.#send("Q", `${sql}\0`);
    return await this.#nextAnswer();
  }

  /** @throws Error if the query fails */
  async query(sql: string): Promise<PgAnswer["rows"]> {
    const { code, message, rows } = await this.ask(sql);
    if (code !== null) throw Object.assign(new Error(`${code} ${message}`), { code });
    return rows;
  }

  close(): void {
    this.#socket.destroy();
  }

  #nextAnswer(): Promise<PgAnswer> {
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
      if (this.isClosed) this.#failAll();
    });
  }

  #failAll(): void {
    const error = this.#error ?? { code: connectionFailure, message: "the connection is closed" };
    for (const answer of this.#waiting.splice(0)) answer({ ...error, rows: [] });
  }

  #send(type: string, ...parts: (string | Buffer)[]): void {
    const body = Buffer.concat(parts.map((part) => Buffer.from(part)));
    this.#socket.write(Buffer.concat([Buffer.from(type), int32(body.length + 4), body]));
  }

  #read(bytes: Buffer): void {
    let rest = Buffer.concat([this.#unread, bytes]);
    while (rest.length >= 5 && rest.length > rest.readInt32BE(1)) {
      const end = 1 + rest.readInt32BE(1);
      this.#take(rest.toString("latin1", 0, 1), rest.subarray(5, end));
      rest = rest.subarray(end);
    }
    this.#unread = rest;
  }

  #take(type: string, body: Buffer): void {
    if (type === "R") this.#authenticate(body.readInt32BE(), body.toString("utf8", 4));
    else if (type === "D") this.#rows.push(rowOf(body));
    else if (type === "E") {
      const fields = body.toString().split("\0");
      const field = (name: string): string => fields.find((one) => one[0] === name)?.slice(1) ?? "";
      this.#error = { code: field("C"), message: field("M") };
    } else if (type === "Z") {
      this.#waiting.shift()?.({ code: null, message: "", ...this.#error, rows: this.#rows });
      [this.#rows, this.#error] = [[], null];
    }
  }

  #authenticate(request: number, text: string): void {
    const [clearText, sasl, saslContinue] = [3, 10, 11];
    const first = `n,,${clientFirst}`;
    if (request === clearText) this.#send("p", `${this.#password}\0`);
    else if (request === sasl) this.#send("p", "SCRAM-SHA-256\0", int32(first.length), first);
    else if (request === saslContinue) this.#send("p", clientFinal(this.#password, text));
  }
}

function clientFinal(password: string, serverFirst: string): string {
  const [nonce, salt = "", rounds] = serverFirst.split(",").map((field) => field.slice(2));
  const hmac = (key: Buffer, text: string) => createHmac("sha256", key).update(text).digest();
  const salted = pbkdf2Sync(password, Buffer.from(salt, "base64"), Number(rounds), 32, "sha256");
  const key = hmac(salted, "Client Key");
  const unproven = `c=biws,r=${nonce}`;
  const signature = hmac(
    hash("sha256", key, "buffer"),
    [clientFirst, serverFirst, unproven].join(),
  );
  const proof = Buffer.from(key.map((byte, i) => byte ^ (signature[i] as number)));
  return `${unproven},p=${proof.toString("base64")}`;
}

function rowOf(body: Buffer): (string | null)[] {
  let at = 2;
  return Array.from({ length: body.readInt16BE() }, () => {
    const length = body.readInt32BE(at);
    at += 4 + Math.max(0, length);
    return length < 0 ? null : body.toString("utf8", at - length, at);
  });
}

function int32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32BE(value);
  return bytes;
}
