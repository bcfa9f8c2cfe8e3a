import fc from "fast-check";
import { expect, test } from "vitest";
import { address } from "../../../../core/base/ids.ts";
import { decodeWatch, encodeWatch, type Subject } from "../../../../core/wire/watch-messages.ts";

const member = fc.stringMatching(/^[a-z0-9.:]{1,60}$/).map(address);
const subject = fc.oneof(
  member.map((name): Subject => `host ${name}`),
  fc.string({ unit: "grapheme-composite", maxLength: 12 }).map((name): Subject => `region ${name}`),
);
const failureReport = fc.record({
  subject,
  watcher: member,
  witness: member,
  serial: fc.nat(),
  leaseMs: fc.nat(65_535),
});

test("WA04: failure reports of any number are read back from datagrams that fit the path", () => {
  fc.assert(
    fc.property(fc.array(failureReport, { maxLength: 60, size: "max" }), (failureReports) => {
      const read = encodeWatch({ kind: "verdicts", failureReports }, 512).flatMap((bytes) => {
        expect(bytes.length).toBeLessThanOrEqual(512);
        const decoded = decodeWatch(bytes);
        return decoded.type === "message" && decoded.message.kind === "verdicts"
          ? decoded.message.failureReports
          : [];
      });
      expect(read).toEqual(failureReports);
    }),
  );
});

test("WA04: a message that is cut short is rejected", () => {
  const findings = [{ subject: "region ams", answered: address("n1") }] as const;
  const [bytes] = encodeWatch({ kind: "findings", findings }, 1200);
  expect(decodeWatch(bytes!)).toMatchObject({ message: { findings } });
  for (let length = 0; length < bytes!.length; length++)
    expect(decodeWatch(bytes!.subarray(0, length)).type).toBe("rejected");
});
