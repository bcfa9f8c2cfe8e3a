/** Runs the health checks that are registered at this node, and turns their results into changes of status. */
import { isDeepStrictEqual } from "node:util";
import type { Logger } from "../../observe/logger.ts";
import { ServiceError } from "../../service/node-service.ts";
import { maxTimerMs } from "../definitions/fields.ts";
import { type CheckDefinition, ttlExpired } from "../own/definitions.ts";
import type { Registry } from "../own/registry.ts";
import { type Status, worse } from "../records.ts";
import type { ProbeResult, RepeatedProbe } from "./probes.ts";

const maxOutputLength = 4096;
/** A check that flaps may recover this often at once, and then once per interval. A failure is never delayed. */
const recoveryBurst = 10;
const recoveryIntervalMs = 5000;
/** After a restart, how long a check keeps its former status without a new result. */
const confirmWithinMs = 1000;

export type RunProbe = (probe: RepeatedProbe) => Promise<ProbeResult>;

interface Running {
  readonly definition: CheckDefinition;
  /** The numbers of consecutive successes and failures. */
  successes: number;
  failures: number;
  /** When the check will have its whole burst of recoveries again. */
  calmAtMs: number;
  /** Set until the first result after a start, which counts without thresholds. */
  confirmed?: (() => void) | undefined;
  /** `next` is the next probe, or the end of the TTL. */
  readonly timers: Map<"next" | "recovery" | "removal" | "unconfirmed", NodeJS.Timeout>;
}

export class CheckRunner {
  /** By metric name. */
  readonly counts = { catalog_probes_total: 0, catalog_status_changes_total: 0 };
  readonly #registry: Registry;
  readonly #probe: RunProbe;
  readonly #log: Logger;
  readonly #running = new Map<string, Running>();
  readonly #unsubscribe: () => void;

  constructor(registry: Registry, probe: RunProbe, log: Logger) {
    this.#registry = registry;
    this.#probe = probe;
    this.#log = log;
    this.#unsubscribe = registry.onChange((kind, id) => kind === "check" && this.#restart(id));
  }

  /**
   * Starts the checks that the registry has loaded. Their services may have ended while the node was down.
   * Resolves when each status is confirmed or critical.
   */
  async start(): Promise<void> {
    const waits: Promise<void>[] = [];
    for (const [id, { status, definition }] of this.#registry.checks) {
      this.#restart(id);
      const check = this.#running.get(id) as Running;
      if (status === "critical" || !("intervalMs" in definition.probe)) continue;
      // A millisecond apart, so that thousands of them do not open their sockets together.
      this.#probeAfter(check, definition.probe, waits.length);
      waits.push(new Promise((resolve) => (check.confirmed = resolve)));
      setTimer(check, "unconfirmed", confirmWithinMs, () => {
        this.#report(check, "critical", "no result since the node started");
        const own = this.#registry.checks.get(id);
        if (own !== undefined) own.hasResult = false;
        check.confirmed?.();
      });
    }
    await Promise.all(waits);
  }

  /** Reports the status of a TTL check. @throws ServiceError */
  heartbeat(id: string, status: Status, output: string): void {
    const check = this.#running.get(id);
    if (check === undefined)
      throw new ServiceError("not_found", `no such check on this node: ${id}`);
    const { probe } = check.definition;
    if (probe.type !== "ttl")
      throw new ServiceError(
        "bad_parameter",
        `check "${id}" is of type ${probe.type}; only ttl checks take heartbeats`,
      );
    this.#registry.renew(id);
    this.#expireAfter(check, probe.ttlMs);
    this.#report(check, status, output);
  }

  close(): void {
    this.#unsubscribe();
    for (const { timers } of this.#running.values())
      for (const timer of timers.values()) clearTimeout(timer);
    this.#running.clear();
  }

  #restart(id: string): void {
    const before = this.#running.get(id);
    const own = this.#registry.checks.get(id);
    // An unchanged check keeps its timers, or a program that registers again and again would never have a result.
    const kept = isDeepStrictEqual(before?.definition, own?.definition) ? before : undefined;
    if (kept === undefined) {
      for (const timer of before?.timers.values() ?? []) clearTimeout(timer);
      before?.confirmed?.();
      this.#running.delete(id);
    }
    if (own === undefined) return;
    const { definition } = own;
    const check: Running = kept ?? {
      definition,
      successes: 0,
      failures: 0,
      calmAtMs: before?.calmAtMs ?? 0,
      timers: new Map(),
    };
    this.#running.set(id, check);
    this.#watchCritical(check, own.status);
    const { probe } = definition;
    // The clock may have been set back since the last heartbeat.
    const ageMs = Math.max(0, Date.now() - own.renewedAtMs);
    if (probe.type === "ttl") this.#expireAfter(check, probe.ttlMs - ageMs);
    // At random within one interval, so that checks that start together do not stay together.
    else if (probe.type !== "maintenance" && kept === undefined)
      this.#probeAfter(check, probe, Math.random() * probe.intervalMs);
  }

  #expireAfter(check: Running, leftMs: number): void {
    setTimer(check, "next", Math.max(0, leftMs), () => this.#report(check, "critical", ttlExpired));
  }

  #probeAfter(check: Running, probe: RepeatedProbe, delayMs: number): void {
    const run = async (): Promise<void> => {
      this.counts.catalog_probes_total++;
      const result = await this.#probe(probe).catch((error: Error) => {
        this.#log.error(
          { check: check.definition.id, why: error.message },
          "could not run a health check",
        );
        return null;
      });
      if (this.#running.get(check.definition.id) !== check) return;
      const { confirmed } = check;
      this.#probeAfter(check, probe, (confirmed ? Math.random() : 1) * probe.intervalMs);
      if (result === null) return;
      if (confirmed === undefined) return this.#count(check, result);
      clearTimer(check, "unconfirmed");
      check.confirmed = undefined;
      this.#report(check, result.status, result.output);
      confirmed();
    };
    setTimer(check, "next", delayMs, () => void run());
  }

  /** Applies the thresholds. As in Consul, a warning counts as a success. */
  #count(check: Running, { status, output }: ProbeResult): void {
    const { id, successBeforePassing, failuresBeforeWarning, failuresBeforeCritical } =
      check.definition;
    if (status !== "critical") {
      check.failures = 0;
      if (++check.successes >= successBeforePassing) this.#report(check, status, output);
      return;
    }
    check.successes = 0;
    const isCritical =
      ++check.failures >= failuresBeforeCritical ||
      this.#registry.checks.get(id)?.status === "critical";
    if (isCritical || check.failures >= failuresBeforeWarning)
      this.#report(check, isCritical ? "critical" : "warning", output);
  }

  #report(check: Running, status: Status, output: string): void {
    const { id } = check.definition;
    const before = this.#registry.checks.get(id)?.status ?? status;
    clearTimer(check, "recovery");
    if (worse(before, status) !== status) {
      const nowMs = performance.now();
      const waitMs = check.calmAtMs - (recoveryBurst - 1) * recoveryIntervalMs - nowMs;
      if (waitMs > 0)
        return setTimer(check, "recovery", Math.ceil(waitMs), () =>
          this.#report(check, status, output),
        );
      check.calmAtMs = Math.max(nowMs, check.calmAtMs) + recoveryIntervalMs;
    }
    // The store takes only valid UTF-8.
    const text = output.slice(0, maxOutputLength).replaceAll("\0", "").toWellFormed();
    this.#registry.setStatus(id, status, text);
    if (status === before) return;
    this.counts.catalog_status_changes_total++;
    this.#log.info(
      { check: id, status, output: text.slice(0, 200) },
      "a health check changed its status",
    );
    this.#watchCritical(check, status);
  }

  #watchCritical(check: Running, status: Status): void {
    const { id, instance, removeAfterMs } = check.definition;
    if (status !== "critical" || removeAfterMs === null || instance === "")
      return clearTimer(check, "removal");
    setTimer(check, "removal", removeAfterMs, () => {
      this.#log.warn(
        { instance, check: id },
        "deregistered an instance whose check was critical for too long",
      );
      this.#registry.deregister("instance", instance);
    });
  }
}

type TimerName = Parameters<Running["timers"]["get"]>[0];

function clearTimer({ timers }: Running, name: TimerName): void {
  clearTimeout(timers.get(name));
}

function setTimer(check: Running, name: TimerName, delayMs: number, due: () => void): void {
  clearTimer(check, name);
  const next = delayMs > maxTimerMs ? () => setTimer(check, name, delayMs - maxTimerMs, due) : due;
  check.timers.set(name, setTimeout(next, Math.min(delayMs, maxTimerMs)));
}
