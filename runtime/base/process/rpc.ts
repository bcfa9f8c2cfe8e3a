/**
 * Typed calls to another process or thread, over any channel that delivers messages in order. The other side is
 * described by an interface of methods; their arguments and results must be serializable.
 */

type Args<Method> = Method extends (...args: infer List) => unknown ? List : never;
type Result<Method> = Method extends (...args: never) => infer Value ? Awaited<Value> : never;

/** A method as its caller sees it. */
export type Remote<Method> = (...args: Args<Method>) => Promise<Result<Method>>;

export interface Call<Api> {
  readonly type: "call";
  readonly id: number;
  readonly name: keyof Api;
  readonly args: readonly unknown[];
}

/** `Failure` is the serializable form of an error. */
export type Reply<Failure> =
  | { readonly type: "reply"; readonly id: number; readonly value: unknown }
  | { readonly type: "reply"; readonly id: number; readonly error: Failure };

interface Pending<Api> {
  readonly call: Call<Api>;
  resolve(value: unknown): void;
  reject(error: Error): void;
}

/** The calling side. Its owner passes every reply to `take`. */
export class Calls<Api, Failure = never> {
  readonly #send: (call: Call<Api>) => void;
  readonly #errorOf: (failure: Failure) => Error;
  readonly #pending = new Map<number, Pending<Api>>();
  #lastId = 0;

  constructor(
    send: (call: Call<Api>) => void,
    errorOf = (failure: Failure): Error => new Error(String(failure)),
  ) {
    this.#send = send;
    this.#errorOf = errorOf;
  }

  /** The number of unanswered calls. */
  get size(): number {
    return this.#pending.size;
  }

  call<Name extends keyof Api>(name: Name, ...args: Args<Api[Name]>): Promise<Result<Api[Name]>> {
    const call = { type: "call", id: ++this.#lastId, name, args } as const;
    return new Promise((resolve, reject) => {
      this.#pending.set(call.id, { call, resolve, reject });
      this.#send(call);
    });
  }

  /** A function that calls this method of the other side. */
  method<Name extends keyof Api>(name: Name): Remote<Api[Name]> {
    return (...args) => this.call(name, ...args);
  }

  take(reply: Reply<Failure>): void {
    const pending = this.#pending.get(reply.id);
    this.#pending.delete(reply.id);
    if ("error" in reply) pending?.reject(this.#errorOf(reply.error));
    else pending?.resolve(reply.value);
  }

  /** Sends the unanswered calls again, after the other side was restarted. */
  resend(): void {
    for (const { call } of this.#pending.values()) this.#send(call);
  }

  failAll(error: Error): void {
    for (const pending of this.#pending.values()) pending.reject(error);
    this.#pending.clear();
  }
}

/**
 * The called side: runs the method and sends its result. A method that returns no promise is answered synchronously, so
 * its reply keeps its place among the other messages on the channel.
 */
export function answerCall<Api, Failure>(
  api: Api,
  { id, name, args }: Call<Api>,
  send: (reply: Reply<Failure>) => void,
  failureOf: (error: unknown) => Failure,
): void {
  const done = (value: unknown): void => send({ type: "reply", id, value });
  const failed = (error: unknown): void => send({ type: "reply", id, error: failureOf(error) });
  try {
    const value = (api[name] as (...all: readonly unknown[]) => unknown).call(api, ...args);
    if (value instanceof Promise) value.then(done).catch(failed);
    else done(value);
  } catch (error) {
    failed(error);
  }
}
