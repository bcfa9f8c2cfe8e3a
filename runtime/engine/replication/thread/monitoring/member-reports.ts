/** Tells the main thread about the members: their states, silences and stalls, and their round-trip times. */
import type { Address } from "../../../../../core/base/ids.ts";
import type { Notice } from "../../../../../core/node/event.ts";
import type { MemberInfo } from "../../../service/node-service.ts";
import type { NodeParts } from "../net-requests.ts";
import { logSilence } from "./notice-log.ts";

export class MemberReports {
  readonly rtts = new Map<Address, number>();
  /** Round-trip times not yet reported to the main thread. */
  readonly #freshRtts = new Map<Address, number>();
  readonly #parts: NodeParts;

  constructor(parts: NodeParts) {
    this.#parts = parts;
  }

  notice(notice: Notice): void {
    switch (notice.type) {
      case "member":
        this.report(notice.about);
        if (this.#parts.host?.tracing === true) {
          const { about, state, incarnation: inc, epoch } = notice;
          this.#parts.reports.trace({ k: "member", about, state, inc, epoch });
        }
        break;
      case "silence":
        logSilence(
          this.#parts.host?.replica.membership.memberOf(notice.about),
          notice.silence,
          this.#parts.reports,
        );
        this.report(notice.about);
        if (this.#parts.host?.tracing === true)
          this.#parts.reports.trace({ k: "silence", about: notice.about, silence: notice.silence });
        break;
      case "forgotten":
        this.rtts.delete(notice.about);
        this.#parts.reports.send({ type: "forgotten", addr: notice.about });
        break;
      case "renewed":
        // No `member` notice reports the node's own new identity, so report it here.
        this.report(this.#parts.host?.replica.membership.identity.address as Address);
        break;
      default:
        break;
    }
  }

  report(about: Address): void {
    const member = this.#parts.host?.replica.members.describe(about);
    if (member === undefined) return;
    const stall = this.#parts.stalls?.announcedBy(about);
    const description: MemberInfo = {
      ...member,
      rttMs: this.rtts.get(about) ?? null,
      ...(stall && { stall: { cause: stall.cause, detail: stall.detail } }),
    };
    this.#parts.reports.send({ type: "members", list: [description] });
  }

  measured(peer: Address, rttMs: number): void {
    this.rtts.set(peer, rttMs);
    this.#freshRtts.set(peer, rttMs);
  }

  reportRtts(): void {
    if (this.#freshRtts.size === 0) return;
    this.#parts.reports.send({ type: "rtts", list: [...this.#freshRtts] });
    this.#freshRtts.clear();
  }
}
