import { expect, test } from "vitest";
import { agreementConfig } from "../../../../core/agreement/config.ts";
import { Forwarder } from "../../../../core/agreement/forwarder.ts";
import type { AgreementMessage, Context } from "../../../../core/agreement/messages.ts";
import { address } from "../../../../core/base/ids.ts";
import { createRng } from "../../../../sim/kernel/rng.ts";

test("AG10: a request for a node's status is sent once more before it fails", () => {
  const sent: AgreementMessage[] = [];
  const context: Context = {
    address: address("a:1"),
    config: agreementConfig,
    rng: createRng("forwarder"),
    nowMs: 0,
    out: [],
    addressOf: () => expect.fail("there is no group"),
    send: (_, message) => void sent.push(message),
    drop: (_, why) => expect.fail(why),
  };
  const forwarder = new Forwarder(context);
  forwarder.request(1, { op: "inspect" }, address("b:1"));
  for (; forwarder.waiting > 0; context.nowMs += agreementConfig.tickMs) forwarder.tick(null);
  expect(sent).toEqual([sent[0], sent[0]]);
  expect(context.out).toMatchObject([{ id: 1, result: { why: "b:1 did not answer" } }]);
});
