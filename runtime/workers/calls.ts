/** A worker's pending calls to the main process. */
import type { ServiceError, Withdrawal } from "../service/node-service.ts";
import { errorOf } from "../service/result.ts";
import type { Ask, Asks, ToMain, ToWorker } from "./messages.ts";

interface Waiting {
  readonly done: (got: never) => void;
  readonly failed: (error: ServiceError) => void;
}

export class Calls {
  readonly #send: (message: ToMain) => void;
  readonly #waiting = new Map<number, Waiting>();
  #last = 0;

  constructor(send: (message: ToMain) => void) {
    this.#send = send;
  }

  /** @param withdrawal a withdrawn call still gets an answer. @throws ServiceError */
  ask<What extends keyof Asks>(
    what: What,
    given: Asks[What]["given"],
    withdrawal?: Withdrawal,
  ): Promise<Asks[What]["got"]> {
    const call = ++this.#last;
    const answered = new Promise<Asks[What]["got"]>((done, failed) => {
      this.#waiting.set(call, { done, failed });
    });
    this.#send({ type: "ask", call, what, given } as Ask);
    if (withdrawal !== undefined) {
      const withdraw = (): void => {
        if (this.#waiting.has(call)) this.#send({ type: "withdraw", call });
      };
      if (withdrawal.why !== null) withdraw();
      withdrawal.withdrawn = withdraw;
    }
    return answered;
  }

  take(answer: Extract<ToWorker, { readonly call: number }>): void {
    const waiting = this.#waiting.get(answer.call);
    this.#waiting.delete(answer.call);
    if (answer.type === "failed") waiting?.failed(errorOf(answer.error));
    else waiting?.done(answer.got as never);
  }
}
