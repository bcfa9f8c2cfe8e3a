/** Infers from a program's calls whether it believes it holds a Patina, Consul or advisory lock, so that faults can aim at it. */
import type { Call } from "../../../../sim/module/api.ts";

const releasePattern = /\/locks\/release|[?&]release=|\/session\/destroy|pg_advisory_unlock/i;

export class HeldLocks {
  /** The last lock counts, since programs rarely hold several. */
  isHolding = false;

  /** Call when a call has ended. */
  see({ route = "", statements, answer }: Call): void {
    const text = route + statements.map(({ sql }) => sql).join();
    if (releasePattern.test(text)) this.isHolding = false;
    else if (answer?.ok !== true) return;
    else if (/\/locks\/(acquire|renew)/.test(route))
      this.isHolding = answer.value?.state === "held";
    else if (/[?&]acquire=/.test(route)) this.isHolding = answer.value === true;
    else if (/pg_(try_)?advisory_lock\b/i.test(text))
      this.isHolding = !Object.values(answer.rows[0] ?? {}).includes("f");
  }
}
