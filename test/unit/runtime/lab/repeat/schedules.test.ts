/** Whatever a schedule lists, the run that follows it must be a possible one. */
import { expect, test } from "vitest";
import { followSchedule } from "../../../../../runtime/lab/repeat/follow-schedule.ts";
import type {
  Action,
  Schedule,
  Step,
  Subject,
} from "../../../../../runtime/lab/repeat/schedule.ts";
import { shrinkSchedule } from "../../../../../runtime/lab/repeat/shrink-schedule.ts";
import type { SimModule } from "../../../../../sim/module/api.ts";
import { withModule } from "../../../../../sim/module/read-module.ts";
import { defineScenario } from "../../../../../sim/scenario/parse.ts";
import type { Violation } from "../../../../../sim/world/world.ts";

type Listed = Action & Partial<Step>;

function given(
  module: SimModule,
  listed: readonly Listed[],
  continues = false,
): [Subject, Schedule] {
  const scenario = withModule(defineScenario({ nodes: 2, durationMs: 1000 }), module);
  const steps = listed.map((step, i) => ({ id: i + 1, n: 0, afterUs: 1000, ...step }) as Step);
  const machines = [0, 1].map(() => ({ disk: [], wallMs: 0 }));
  return [
    { module, newModule: () => module, scenario, seed: "1", guard: (work) => work() },
    { machines, steps, durationMs: 1000, continues },
  ];
}

function ask(data: object, n = 0): Listed {
  return { type: "request", n, data: JSON.stringify(data), readOnly: false };
}

function shrunk(subject: Subject, schedule: Schedule): Schedule | undefined {
  const [violation] = followSchedule(subject, schedule).run.world.violations;
  return shrinkSchedule(subject, schedule, violation as Violation, { maxRuns: 60 })?.schedule;
}

test("a timer that is due fires before a request, although no step lists it", () => {
  const seen: string[] = [];
  const protocol: SimModule["protocol"] = (node) => ({
    start: () => node.setTimer("expire", 50),
    timer: (name) => seen.push(name),
    request: () => seen.push("request"),
  });
  followSchedule(...given({ protocol }, [ask({}), { ...ask({}), afterUs: 60_000 }]));
  expect(seen).toEqual(["request", "expire", "request"]);
});

test.each([
  [true, ["a", "b"]],
  [false, ["b"]],
])("with reliable: %s, asking for the second message delivers %j", (reliable, expected) => {
  const seen: string[] = [];
  const protocol: SimModule["protocol"] = (node) => ({
    request: () => ["a", "b"].forEach((kind) => node.send(1, { kind }, { reliable })),
    message: (_from, { kind }) => seen.push(kind),
  });
  const second: Listed = { type: "message", n: 1, from: 0, kind: "b", cause: 1, nth: 1 };
  followSchedule(...given({ protocol }, [ask({}), second]));
  expect(seen).toEqual(expected);
});

test("a process that is killed within a handler keeps only its first writes", () => {
  const found: string[][] = [];
  const protocol: SimModule["protocol"] = ({ disk }) => ({
    start: () => found.push(disk.keys()),
    request: () => ["a", "b"].forEach((key) => disk.set(key, 1)),
  });
  followSchedule(...given({ protocol }, [{ ...ask({}), killedAfterWrites: 1 }, { type: "start" }]));
  expect(found).toEqual([[], ["a"]]);
});

test("a failure to converge shrinks to the write whose message was lost", () => {
  const module: SimModule = {
    protocol(node) {
      let count = 0;
      return {
        request: () => node.send(1, { kind: "add", count: ++count }),
        message: () => count++,
        state: () => count,
      };
    },
    eventually: { equal: ({ nodes }) => nodes[0]?.state === nodes[1]?.state },
  };
  const listed: Listed[] = [ask({}), { ...ask({}), lost: [[1, 0]] }, ask({})];
  expect(shrunk(...given(module, listed, true))).toMatchObject({
    continues: true,
    steps: [{ type: "start" }, { type: "request", lost: [[1, 0]] }],
  });
});

test("a module's own client makes its requests, and the schedule says when they arrive", () => {
  const module: SimModule = {
    protocol: () => ({ request: (data, reply) => reply(data) }),
    clients: {
      *counter(client) {
        for (let i = 0; ; i++) {
          yield* client.sleep(20);
          yield* client.request(0, i);
        }
      },
    },
    always: { few: ({ history }) => history.filter(({ answer }) => answer?.ok).length < 3 },
  };
  const listed = Array.from({ length: 9 }, () => ({ ...ask({}), client: "counter" }));
  expect(shrunk(...given(module, listed))?.steps).toHaveLength(4);
});
