/** Buffers text that arrives through callbacks, for a reader that awaits it. */
export class Mailbox {
  #text = "";
  #end: { readonly error: unknown } | null = null;
  #wake: () => void = () => {};

  add(text: string): void {
    this.#text += text;
    this.#wake();
  }

  /** @param error is thrown to the reader after the text; null for a normal end. */
  end(error: unknown = null): void {
    this.#end ??= { error };
    this.#wake();
  }

  /** Returns all text since the last call, or null once no more will come. */
  async next(): Promise<string | null> {
    while (this.#text === "") {
      if (this.#end?.error === null) return null;
      if (this.#end !== null) throw this.#end.error;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    const text = this.#text;
    this.#text = "";
    return text;
  }

  /** @param done called when the reader has stopped. */
  async *parts(done: () => void): AsyncGenerator<string, void, undefined> {
    try {
      for (let text = await this.next(); text !== null; text = await this.next()) yield text;
    } finally {
      done();
    }
  }
}
