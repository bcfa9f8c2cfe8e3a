/** The API of a custom failure detector. `docs/simulate/detectors.md` is the reference. */
import type { Rng } from "../base/rng.ts";
import type { MemberState } from "../node/event.ts";

/** Decides in SWIM's place whom to ping and whom to suspect. Members are named by their addresses. */
export interface Detector {
  /** The time between two calls of `tick`. Default: `periodMs`. */
  readonly tickMs?: number;
  tick(): void;
  /** Called for each membership message that arrives. The answer to a ping has the kind `ack`. */
  heard?(from: string, kind: string): void;
  /** Called with what another node's detector has sent. */
  message?(from: string, data: unknown): void;
  /** How long a suspect has to refute, given how many further members accuse it (0 to 2). Default: Lifeguard's rule. */
  suspicionMs?(member: string, confirmations: number): number;
}

/** What a failure detector knows and can do on one node. */
export interface DetectorNode<Params = unknown> {
  readonly address: string;
  /** The other members that are alive, in ascending order. */
  readonly peers: readonly string[];
  /** The probe period of the node's profile. */
  readonly periodMs: number;
  readonly monotonicMs: number;
  readonly params: Params;
  readonly rng: Pick<Rng, "unit" | "below">;
  stateOf(member: string): MemberState | undefined;
  ping(member: string): void;
  /** Sends JSON in one datagram. */
  send(member: string, data: unknown): void;
  /** Raises or confirms a suspicion. Unless the member refutes it in time, it is declared down. */
  suspect(member: string): void;
}

/** How a host installs a failure detector. */
export interface DetectorSetup {
  /** Called when the node starts. Null keeps SWIM's probes. */
  make(node: DetectorNode): Detector | null;
  readonly params?: unknown;
  /** Runs the detector's code, and reports what it throws. Without it, that is thrown at the host. */
  attempt?(name: string, work: () => void): void;
}
