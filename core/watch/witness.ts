/**
 * Gives a watcher a second opinion on whether a host or region is silent. Each inquiry causes a round of pings, and is answered at
 * once with what the earlier rounds have found. So a witness needs no timer, and stops when the watcher does.
 */
import type { Address } from "../base/ids.ts";
import type { Effect, Now } from "../node/event.ts";
import type { Finding, Subject } from "../wire/watch-messages.ts";
import { maxProbes, pingInTurn, Probe, type WatchParts } from "./probe.ts";
import { answeringMs, findingMs } from "./timing.ts";

interface Question {
  probe: Probe;
  askedMs: number;
  answered: Address | null;
}

export class Witness {
  readonly #parts: WatchParts;
  readonly #questions = new Map<Subject, Question>();

  constructor(parts: WatchParts) {
    this.#parts = parts;
  }

  heard(member: Address): void {
    if (this.#questions.size === 0) return;
    for (const subject of this.#parts.ring.subjectsOf(member)) {
      const question = this.#questions.get(subject);
      if (question === undefined) continue;
      question.answered = member;
      if (question.probe.pings > 0) question.probe = new Probe(this.#parts, subject);
    }
  }

  /** @param isPunctual false if this node is late, so that answers may be waiting to be read */
  asked(
    now: Now,
    watcher: Address,
    subjects: readonly Subject[],
    isPunctual: boolean,
    out: Effect[],
  ): void {
    const { contacts } = this.#parts;
    const findings: Finding[] = [];
    const probes: Probe[] = [];
    this.sweep(now);
    for (const subject of subjects) {
      const question = this.#questionOn(now, subject);
      if (question === null) continue;
      const { answered, probe } = question;
      if (answered !== null && contacts.silentMs(now, answered) < answeringMs) {
        findings.push({ subject, answered });
      } else if (isPunctual) {
        if (probe.hasFailed(now)) findings.push({ subject, answered: null });
        probes.push(probe);
      }
    }
    pingInTurn(now, probes, out);
    contacts.send(watcher, { kind: "findings", findings }, out);
  }

  sweep(now: Now): void {
    if (this.#questions.size === 0) return;
    for (const [subject, { askedMs }] of this.#questions)
      if (now.monoMs - askedMs > findingMs) this.#questions.delete(subject);
  }

  #questionOn(now: Now, subject: Subject): Question | null {
    let question = this.#questions.get(subject);
    if (question === undefined) {
      if (this.#questions.size >= maxProbes) return null;
      question = { probe: new Probe(this.#parts, subject), askedMs: 0, answered: null };
      this.#questions.set(subject, question);
    }
    question.askedMs = now.monoMs;
    return question;
  }
}
