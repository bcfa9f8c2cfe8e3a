/** The types of models for the linearizability checker. A model says how an object behaves when its calls run one at a time. */
import type { Any } from "../protocol/api.ts";
import type { Operation } from "./operation.ts";

/** The sequential specification against which `checkLinearizable` judges a history. */
export interface Model<State = Any> {
  /** States are compared by value: plain data, sets and maps. */
  readonly initial: State;
  /**
   * What a call does in a state, which must not be modified. Return a list if several things may happen, and an empty
   * one if the call is impossible. A call of unknown outcome has no `result`.
   */
  step(state: State, call: Operation): Transition<State> | readonly Transition<State>[];
  /** Set if calls with different keys are independent. Each key then has a state of its own. */
  readonly byKey?: boolean;
  /** Whether a call leaves every state as it is. This only speeds up the search. */
  readOnly?(call: Operation): boolean;
  /** Set if `step` does not depend on who made a call, its id or its times. This only speeds up the search. */
  readonly anonymous?: boolean;
}

/** One thing that a call may do. */
export interface Transition<State = Any> {
  readonly state: State;
  /** What the call returns. Without this member, any result fits. */
  readonly result?: unknown;
}

/** A call as the search takes it. A call of unknown outcome takes effect before its `end`, which is usually infinite, or never. */
export interface Interval extends Operation {
  readonly end: number;
}

export interface Problem {
  readonly model: Model;
  readonly calls: readonly Interval[];
}

/** A call that is malformed, or on which the model failed. */
export class CallError extends Error {
  override name = "CallError";
  readonly id: number;
  readonly reason: string;

  constructor({ id }: Operation, reason: string, options?: ErrorOptions) {
    super(`call ${id}: ${reason}`, options);
    this.id = id;
    this.reason = reason;
  }
}
