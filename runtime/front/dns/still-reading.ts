/** Thrown by a DNS lookup that needs more of the catalog than can be read at once. The query is tried again after `done`. */
export class StillReading extends Error {
  readonly done: Promise<void>;

  /** @param done never rejects */
  constructor(done: Promise<void>) {
    super("the catalog is still being read");
    this.done = done;
  }
}
