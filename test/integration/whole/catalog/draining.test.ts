/** Maintenance that another node begins, and `patina why` for a service. */
import { expect, test } from "vitest";
import type { ServiceDiagnosis } from "../../../../runtime/client/client.ts";
import type { WholeHost } from "../../../../runtime/lab/whole/hosts/host.ts";
import { onWholeNodes, sleep } from "../../../support/whole-cluster.ts";
import { poll } from "../../../support/whole/poll.ts";
import { command, commit, start } from "../../../support/whole/steps.ts";

const options = { catalog: true, settings: { "catalog.reap_after_minutes": 1 } };

async function maintenance(host: WholeHost, body: object): Promise<string> {
  const { json } = await host.post("/v1/services/maintenance", { wait: 10, ...body });
  return json.changes?.at(-1) ?? json.error;
}

/** Such as `a 3; b 0 maintenance`. */
async function offers(host: WholeHost, service = "web"): Promise<string> {
  const found: ServiceDiagnosis = (await host.post(`/v1/why?service=${service}`, [])).json;
  return found.instances
    .map(({ node, offered_by, findings }) =>
      [node, offered_by, ...findings.map(({ cause }) => cause)].join(" "),
    )
    .join("; ");
}

test("CA14: a host is drained from any node, also while it is down, and stays so when it returns", () =>
  onWholeNodes(options, async ([a, b, c]) => {
    const register = (host: WholeHost, service: object) =>
      host.post("/v1/services/register", { service });
    const inDns = async (host: WholeHost) =>
      (await host.dig("web.service.consul")).addresses.toSorted();
    for (const host of [b, c]) await register(host, { name: "web" });
    await register(c, { name: "db" });
    await poll(() => offers(a)).toBe("b 3; c 3");

    expect(
      await command(a, "services", "maintenance", "on", "--node", "c", "--reason", "disk"),
    ).toBe("node c is in maintenance\nin effect on all members");
    for (const host of [a, b, c]) expect(await inDns(host)).toEqual([b.machine.ip]);
    const why = await b.run("why", "--service", "WEB");
    expect([why.code, why.stdout]).toEqual([
      1,
      expect.stringContaining(
        "web on c: offered by 0 of 3 members\n  why: its node is in maintenance: disk",
      ),
    ]);
    await maintenance(c, { enable: false });
    expect(await offers(a)).toBe("b 3; c 3");
    expect(await maintenance(a, { enable: true, node: "typo" })).toBe("no such node: typo");
    expect(await maintenance(a, { enable: true, node: "c", id: "x" })).toContain("no such service");

    // A member that cannot store goes on offering the host, and the command says so.
    expect(b.lockDatabase()).toBe(true);
    expect(await maintenance(a, { enable: true, node: "c" })).toContain("b has not applied it");
    expect(await offers(a)).toBe("b 3; c 1 maintenance");
    b.machine.disk.foreignLock?.release();
    await maintenance(a, { enable: false, node: "c" });

    // The host's own maintenance is ended while it is down, and new maintenance outlasts both that and the reaper.
    await maintenance(c, { enable: true, id: "web" });
    c.machine.powerOff();
    await maintenance(a, { enable: false, node: "c", id: "web" });
    expect(await maintenance(a, { enable: true, node: "c", id: "web" })).toMatch(
      /^in effect on all members that run; c is/,
    );
    await poll(() => offers(a, "db"), { timeout: 60_000 }).toBe("c 0 member_down");
    await poll(() => offers(a, "db"), { timeout: 240_000 }).toBe("");
    await maintenance(b, { enable: true, node: "c" });
    await start(c);
    await sleep(5000);
    expect([await offers(a), await offers(a, "db")]).toEqual([
      "b 3; c 0 maintenance",
      "c 0 maintenance",
    ]);
    await maintenance(a, { enable: false, node: "c" });
    expect([await offers(a), await offers(a, "db")]).toEqual(["b 3; c 0 maintenance", "c 3"]);
    await maintenance(b, { enable: false, node: "c", id: "web" });
    expect(await offers(a)).toBe("b 3; c 3");

    expect((await register(a, { name: "odd", address: "10.0.0.7:80" })).text).toContain(
      "has a port",
    );
    expect((await register(a, { name: "odd " })).text).toContain("white space");
    await a.consul("PUT", "/v1/agent/service/register", { name: "odd", address: "http://h" });
    await register(b, { name: "odd", check: { ttl: "1h" } });
    const insert = "INSERT INTO catalog_instances (node, id, service, port)";
    await commit(c, [`${insert} VALUES ('c', 'x', 'odd', 70000), ('z', 'x', 'odd', 1)`]);
    await poll(() => offers(a, "odd")).toBe(
      "a 0 not_in_dns; b 0 check_critical; c 0 row_invalid; z 0 node_missing",
    );
  }));
