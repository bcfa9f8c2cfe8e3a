import { test } from "vitest";
import { agreementCluster } from "../../support/agreement-cluster.ts";
test("smoke", async () => {
  const g = await agreementCluster();
  console.log(
    JSON.stringify(await g.order({ order: "add_prefix", prefix: "x/" })),
    await g.leader(),
  );
  console.log(
    JSON.stringify(
      await g.cluster.node(1).transact(["insert into catalog_keys(key) values ('x/1')"]),
    ),
  );
  await g.cluster.stopAll("SIGKILL");
  await g.cluster.startAll();
  console.log(await g.leader(), g.cluster.log(0));
}, 100000);
