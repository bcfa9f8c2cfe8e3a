import { expect, test } from "vitest";
import { healthView } from "../../../../runtime/engine/catalog/health-view.ts";
import { adviceFor } from "../../../../visualizer/console/service-advice.ts";

test("each reason that catalog_health gives has advice of its own", () => {
  const ofNodes = Array.from(healthView.matchAll(/'(node [^']+)'/g), ([, text]) => text as string);
  const reasons = [...ofNodes, "maintenance: new disk", "check web is critical: refused"];
  const advice = reasons.map((reason) => adviceFor({ id: "web", node: "n1", reason }));
  expect(new Set(advice).size).toBe(6);
  for (const text of advice) expect(text).toContain("n1");
  expect(adviceFor({ id: "web", node: "n1", reason: "" })).toBeNull();
});
