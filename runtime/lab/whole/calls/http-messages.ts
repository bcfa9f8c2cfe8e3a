/** Splits one direction of a simulated HTTP/1.1 connection into messages, with Node.js's own parser, to record its calls. */

export interface Head {
  /** `method` and `url` are set only in a request. */
  readonly method: string;
  readonly url: string;
  /** Set only in a response. */
  readonly status: number;
  /** By their names in lower case. */
  readonly headers: ReadonlyMap<string, string>;
}

export type Part = { readonly head: Head } | { readonly body: Buffer } | "end";

interface Parser {
  initialize(type: number, resource: object): void;
  execute(bytes: Buffer): number | Error;
  [callback: number]: (...given: never[]) => unknown;
}

type Constant =
  | "REQUEST"
  | "RESPONSE"
  | `kOn${"Headers" | "HeadersComplete" | "Body" | "MessageComplete"}`;

/** An internal module. `node:http` needs a socket and reports in later ticks, which run only within a simulated thread. */
const { HTTPParser, methods } = process.getBuiltinModule("node:_http_common") as {
  readonly HTTPParser: (new () => Parser) & Readonly<Record<Constant, number>>;
  readonly methods: readonly string[];
};

export class HttpMessages {
  readonly #parser = new HTTPParser();
  #parts: Part[] = [];
  /** The parser hands over a long head in pieces. */
  #fields: string[] = [];
  #url = "";

  /** @param hasNoBody whether the next message has none, whatever its head says */
  constructor(type: "REQUEST" | "RESPONSE", hasNoBody: () => boolean = () => false) {
    const parser = this.#parser;
    parser.initialize(HTTPParser[type], {});
    parser[HTTPParser.kOnHeaders] = (fields: string[], url: string) => {
      this.#fields.push(...fields);
      this.#url += url;
    };
    parser[HTTPParser.kOnHeadersComplete] = (
      _major: number,
      _minor: number,
      fields: string[] = this.#fields,
      method: number,
      url: string = this.#url,
      status: number,
    ) => {
      const headers = new Map<string, string>();
      for (let i = 0; i < fields.length; i += 2)
        headers.set((fields[i] as string).toLowerCase(), fields[i + 1] as string);
      this.#parts.push({ head: { method: methods[method] ?? "", url, status, headers } });
      [this.#fields, this.#url] = [[], ""];
      return hasNoBody() ? 1 : 0;
    };
    parser[HTTPParser.kOnBody] = (body: Buffer) => this.#parts.push({ body });
    parser[HTTPParser.kOnMessageComplete] = () => void this.#parts.push("end");
  }

  /** @throws Error if the bytes are not HTTP/1.1 */
  read(bytes: Buffer): Part[] {
    this.#parts = [];
    const result = this.#parser.execute(bytes);
    if (result instanceof Error) throw result;
    return this.#parts;
  }
}
