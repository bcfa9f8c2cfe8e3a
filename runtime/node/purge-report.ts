/** Builds the report of `patina purge`. The protocol knows members only by their addresses, so this adds their names. */
import type { MemberErasure } from "../../core/purge/inquiry.ts";
import type { PurgeReport } from "../client/wire/node-status.ts";
import type { MemberInfo } from "../engine/service/node-service.ts";

export type NamedMember = Pick<MemberInfo, "addr" | "name">;

export function withNames(why: string, members: readonly NamedMember[]): string {
  return namer(members)(why);
}

export function purgeReport(erasures: readonly MemberErasure[]): PurgeReport {
  const named = namer(
    erasures.flatMap(({ address, name, state }) =>
      name === undefined || state === "forgotten" ? [] : { addr: address, name },
    ),
  );
  const members = erasures
    .toSorted((a, b) => (a.name ?? a.address).localeCompare(b.name ?? b.address, "en"))
    .map(({ name = null, address, state, why }) => ({
      name,
      addr: address,
      state,
      reason: why && named(why),
    }));
  const erased = members.every(({ state }) => state === "erased" || state === "forgotten");
  return { erased, members };
}

function namer(members: readonly NamedMember[]): (why: string) => string {
  const names = new Map(members.map(({ addr, name }) => [addr, `${name} (${addr})`]));
  return (why) => why.replace(/\S+/g, (word) => names.get(word) ?? word);
}
