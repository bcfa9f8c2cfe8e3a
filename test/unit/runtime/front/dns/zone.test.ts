import dnsPacket from "dns-packet";
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { InstanceDefinition } from "../../../../../runtime/engine/catalog/records.ts";
import { putInstance } from "../../../../../runtime/engine/catalog/statements.ts";
import { Zone } from "../../../../../runtime/front/dns/zone.ts";
import { deep } from "../../../../depth.ts";
import { instance, member, smallCatalog } from "../../../../support/small-catalog.ts";

function queryOf(name: string, type: string, udpPayloadSize?: number, ednsVersion = 0) {
  const additionals =
    udpPayloadSize === undefined ? [] : [{ type: "OPT", name: ".", udpPayloadSize, ednsVersion }];
  return dnsPacket.encode({
    id: 7,
    flags: dnsPacket.RECURSION_DESIRED,
    questions: [{ name, type }],
    additionals,
  } as never);
}

const shown = ({ type, data }: { type: string; data?: unknown }) => {
  const { weight, port, target } = data as Record<string, string>;
  return type === "SRV" ? `${weight} ${port} ${target}` : type === "SOA" ? type : String(data);
};

async function served(set: string[] = []) {
  const small = await smallCatalog(set);
  const status = { isReady: true };
  const zone = new Zone(small.catalog, () => status.isReady);
  const packet = (name: string, type = "A", size?: number, isTcp = false) => {
    const bytes = zone.reply(queryOf(name, type, size), isTcp) as Buffer;
    const decoded = dnsPacket.decode(bytes);
    return { ...decoded, rcode: (decoded as { rcode?: string }).rcode, bytes: bytes.length };
  };
  const ask = (name: string, type = "A") => {
    const { rcode, answers } = packet(name, type);
    return rcode === "NOERROR" ? answers!.map(shown).sort() : rcode;
  };
  const add = (node: string, ...all: InstanceDefinition[]) =>
    small.catalog.write(all.map((one) => putInstance({ ...one, node, registration: "" })));
  return { ...small, zone, status, packet, ask, add };
}

describe("names", () => {
  test("services, nodes and addresses have Consul's names, in any letter case", async () => {
    const { ask, add, packet } = await served(['catalog.node_meta={"rack":"r1"}']);
    await add(
      "n0",
      instance("a", { tags: ["V1.2"] }),
      instance("b", { address: "10.1.0.2", port: 81, weights: { passing: 5, warning: 1 } }),
      instance("c", { address: "::ffff:1.2.3.4", service: "six" }),
      instance("d", { address: "db.example.org", service: "db" }),
    );
    const both = ["10.0.0.1", "10.1.0.2"];
    const srv = ["1 80 n0.node.dc1.consul", "5 81 0a010002.addr.dc1.consul"];
    const expected: [string, string, unknown][] = [
      ["web.service.consul", "A", both],
      ["WeB.service.dc1.CONSUL", "A", both],
      ["web.service.dc1.dc.consul", "ANY", both],
      ["v1.2.web.service.consul", "A", ["10.0.0.1"]],
      ["web.service.consul", "SRV", srv],
      ["_web._tcp.service.consul", "SRV", srv],
      ["_web._tcp.dc1.consul", "SRV", srv],
      ["_web._udp.service.consul", "SRV", "NXDOMAIN"],
      ["web.service.consul", "AAAA", []],
      ["web.service.consul", "TXT", []],
      ["six.service.consul", "A", ["1.2.3.4"]],
      ["db.service.consul", "A", ["db.example.org"]],
      ["db.service.consul", "SRV", ["1 80 db.example.org"]],
      ["N0.node.consul", "A", ["10.0.0.1"]],
      ["n0.node.dc1.consul", "TXT", ["rack=r1"]],
      ["0a010002.addr.dc1.consul", "A", ["10.1.0.2"]],
      [`${"0".repeat(31)}1.addr.consul`, "AAAA", ["::1"]],
      ["1.0.0.10.in-addr.arpa", "PTR", ["n0.node.dc1.consul"]],
      ["2.0.1.10.in-addr.arpa", "PTR", ["web.service.dc1.consul"]],
      ["3.0.1.10.in-addr.arpa", "PTR", "NXDOMAIN"],
      ["consul", "SOA", ["SOA"]],
      ["consul", "NS", ["n0.node.dc1.consul"]],
      ["ns.consul", "A", ["10.0.0.1"]],
      ["service.consul", "A", []],
      ["_none._tcp.service.consul", "SRV", "NXDOMAIN"],
      ["none.service.consul", "A", "NXDOMAIN"],
      ["none.node.consul", "A", "NXDOMAIN"],
      ["web.consul", "A", "NXDOMAIN"],
      ["web.service.dc2.consul", "A", "SERVFAIL"],
      ["example.org", "A", "SERVFAIL"],
      ["consul", "AXFR", "REFUSED"],
    ];
    expect(expected.map(([name, type]) => [name, type, ask(name, type)])).toEqual(expected);
    const reply = packet("WeB.service.consul", "SRV");
    expect(reply).toMatchObject({
      id: 7,
      flag_aa: true,
      flag_ra: false,
      questions: [{ name: "WeB.service.consul" }],
    });
    expect(reply.additionals!.map((one) => `${one.name} ${shown(one)}`).sort()).toEqual([
      "0a010002.addr.dc1.consul 10.1.0.2",
      "n0.node.dc1.consul 10.0.0.1",
    ]);
    expect(packet("none.service.consul").authorities).toMatchObject([
      { type: "SOA", data: { minimum: 0 } },
    ]);
    await add("n0", instance("b", { address: "10.1.0.3" }));
    expect([2, 3].map((last) => ask(`${last}.0.1.10.in-addr.arpa`, "PTR"))).toEqual([
      "NXDOMAIN",
      ["web.service.dc1.consul"],
    ]);
  });

  test("a service's name may have dots, and an address a port or brackets", async () => {
    const { ask, add } = await served();
    await add(
      "n0",
      instance("a", { service: "Billing.api", address: "10.1.0.1:8080", tags: ["v2"] }),
      instance("b", { service: "api", address: "10.1.0.2", tags: ["eu"] }),
      instance("c", { service: "eu.api", address: "10.1.0.3" }),
      instance("d", { service: "six", address: "[::1]:80" }),
      instance("e", { service: "db", address: "db.example.org:5432" }),
    );
    expect(ask("billing.api.service.consul")).toEqual(["10.1.0.1"]);
    expect(ask("nearest.v2.billing.api.service.consul")).toEqual(["10.1.0.1"]);
    expect(ask("billing.api.service.consul", "SRV")).toEqual(["1 80 0a010001.addr.dc1.consul"]);
    expect(ask("v3.billing.api.service.consul")).toBe("NXDOMAIN");
    expect(ask("eu.api.service.consul")).toEqual(["10.1.0.2"]);
    expect(ask("six.service.consul", "AAAA")).toEqual(["::1"]);
    expect(ask("db.service.consul")).toEqual(["db.example.org"]);
  });

  test("no name above a record is denied", async () => {
    const { add, ask, sql } = await served();
    await sql("INSERT INTO catalog_nodes (name, address) VALUES ('db3.Example.org', '10.0.0.3')");
    await add("n0", instance("a", { tags: ["v1", "1.2.X"] }));
    for (const start of [
      "db3.example.org.node",
      "nearest.1.2.x.web.service",
      "_web._v1.service",
      "_web._tcp",
    ]) {
      const labels = `${start}.dc1.dc.consul`.split(".");
      expect(ask(labels.join("."))).toHaveLength(1);
      const names = labels.map((_, i) => labels.slice(i).join("."));
      expect(names.filter((name) => !Array.isArray(ask(name)))).toEqual([]);
    }
    await sql("DELETE FROM catalog_nodes WHERE name LIKE 'db3%'");
    expect([ask("org.node.consul"), ask("1.web.service.consul")]).toEqual(["NXDOMAIN", "NXDOMAIN"]);
  });

  test("tagged addresses are answered, and targets within the domain get their address", async () => {
    const { add, ask, packet } = await served();
    await add(
      "n0",
      instance("a", { taggedAddresses: { lan_ipv6: { Address: "fd00::5", Port: 1 } } }),
      instance("b", { service: "db", address: "web.service.consul" }),
    );
    expect(ask("web.service.consul", "AAAA")).toEqual(["fd00::5"]);
    expect(packet("db.service.consul", "SRV").additionals).toMatchObject([
      { name: "web.service.consul", data: "10.0.0.1" },
    ]);
    expect(packet("consul", "NS").additionals).toMatchObject([
      { name: "n0.node.dc1.consul", data: "10.0.0.1" },
    ]);
  });

  test("a denial is authoritative only within the domain, and applies to the end of a CNAME", async () => {
    const { add, packet } = await served();
    await add("n0", instance("a", { address: "none.node.consul" }));
    expect(packet("web.service.consul")).toMatchObject({
      rcode: "NXDOMAIN",
      flag_aa: true,
      answers: [{ type: "CNAME" }],
      authorities: [{ type: "SOA" }],
    });
    expect(packet("9.9.9.10.in-addr.arpa", "PTR").flag_aa).toBe(false);
  });

  test("a CNAME within the domain is followed, and a loop ends", async () => {
    const { add, packet, sql } = await served();
    await sql("INSERT INTO catalog_nodes (name, address) VALUES ('ext', 'N0.node.consul.')");
    await add(
      "n0",
      instance("a", { address: "ext.node.consul" }),
      instance("b", { service: "loop", address: "loop.service.consul" }),
    );
    const lines = (name: string, type = "A") =>
      packet(name, type).answers!.map((one) => `${one.name} ${shown(one)}`);
    const chain = [
      "web.service.consul ext.node.consul",
      "ext.node.consul N0.node.consul",
      "N0.node.consul 10.0.0.1",
    ];
    expect(lines("web.service.consul")).toEqual(chain);
    expect(lines("web.service.consul", "AAAA")).toEqual(chain.slice(0, 2));
    expect(lines("web.service.consul", "CNAME")).toEqual(chain.slice(0, 1));
    expect(lines("loop.service.consul")).toEqual(["loop.service.consul loop.service.consul"]);
  });

  test("a row whose name differs only in letter case does not take a Patina node's name", async () => {
    const { ask, sql } = await served();
    await sql("INSERT INTO catalog_nodes (name, address) VALUES ('N0', '10.9.9.9')");
    expect(ask("n0.node.consul")).toEqual(["10.0.0.1"]);
  });

  test("a warning stays in with its weight; a critical check or a dead node takes an instance out", async () => {
    const { ask, add, sql, node, status } = await served();
    await sql(
      "INSERT INTO catalog_nodes (name, address, member) VALUES ('b', '10.0.0.2', 'b:8787')",
    );
    node.changeMember(member("b", "suspect"));
    await add("b", instance("x", { weights: { passing: 9, warning: 2 } }));
    await sql(
      "INSERT INTO catalog_checks (node, id, instance, status) VALUES ('b', 'c', 'x', 'warning')",
    );
    expect(ask("web.service.consul", "SRV")).toEqual(["2 80 b.node.dc1.consul"]);
    node.changeMember(member("b", "down"));
    expect(ask("web.service.consul")).toBe("NXDOMAIN");
    node.changeMember(member("b", "alive"));
    expect(ask("web.service.consul")).toEqual(["10.0.0.2"]);
    await sql("UPDATE catalog_checks SET status = 'critical'");
    expect(ask("web.service.consul")).toBe("NXDOMAIN");
    status.isReady = false;
    expect(ask("web.service.consul")).toBe("SERVFAIL");
  });

  test.each([
    ["nearest.web.service.consul", []],
    ["web.service.consul", ["catalog.dns_order=nearest"]],
  ])("%s %j gives the nearest region with a healthy instance, by round trip", async (name, set) => {
    const { packet, add, sql, node } = await served(set);
    const places = [
      ["b", "iad", 5],
      ["c", "iad", 2],
      ["d", "ams", 80],
      ["e", "ord", 20],
    ] as const;
    node.memberList = places.map(([name, region, rttMs]) =>
      member(name, "alive", { region, rttMs }),
    );
    for (const [i, one] of node.memberList.entries()) {
      node.changeMember(one);
      await sql(
        "INSERT INTO catalog_nodes (name, address, region, member) VALUES (?, ?, ?, ?)",
        one.name,
        `10.0.0.${i + 2}`,
        one.region,
        one.addr,
      );
      await add(one.name, instance("x"));
    }
    const order = () => packet(name).answers!.map(shown);
    expect(order()).toEqual(["10.0.0.3", "10.0.0.2"]);
    for (const dead of ["b", "c"]) node.changeMember(member(dead, "down"));
    expect(order()).toEqual(["10.0.0.5"]);
    node.changeMember(member("e", "down"));
    expect(order()).toEqual(["10.0.0.4"]);
  });
});

describe("packets", () => {
  test("a reply is filled up to the size that the client offers, with TC if answers are left", async () => {
    const { packet, add } = await served();
    await add(
      "n0",
      ...Array.from({ length: 100 }, (_, i) => instance(`i${i}`, { address: `10.2.0.${i}` })),
    );
    for (const [size, limit] of [
      [undefined, 512],
      [100, 512],
      [1232, 1232],
    ] as const) {
      const { bytes, flag_tc } = packet("web.service.consul", "SRV", size);
      expect([flag_tc, bytes <= limit, bytes > limit - 44]).toEqual([true, true, true]);
    }
    for (const whole of [
      packet("web.service.consul", "SRV", 8192),
      packet("web.service.consul", "SRV", undefined, true),
    ]) {
      expect([whole.flag_tc, new Set(whole.answers!.map(shown)).size]).toEqual([false, 100]);
    }
    const seen = new Set(
      Array.from({ length: 200 }, () => packet("web.service.consul").answers!.map(shown)).flat(),
    );
    expect(seen.size).toBe(100);
  });

  test("a reply over TCP has the records that fit, and no TC flag", async () => {
    const { zone, add } = await served();
    const addressOf = (i: number) => `10.2.${i >> 8}.${i & 255}`;
    await add(
      "n0",
      ...Array.from({ length: 2000 }, (_, i) => instance(`i${i}`, { address: addressOf(i) })),
    );
    const reply = await zone.reply(queryOf("web.service.consul", "SRV"), true);
    const { flag_tc, answers = [] } = dnsPacket.decode(reply as Buffer);
    expect([flag_tc, answers.length > 1400, answers.length < 2000]).toEqual([false, true, true]);
  });

  test("a query that needs many rows is answered when they have been read", async () => {
    const { zone, add } = await served();
    const addressOf = (i: number) => `10.2.${i >> 8}.${i & 255}`;
    await add(
      "n0",
      ...Array.from({ length: 600 }, (_, i) => instance(`i${i}`, { address: addressOf(i) })),
    );
    const replies = [
      queryOf("web.service.consul", "A"),
      queryOf("99.0.2.10.in-addr.arpa", "PTR"),
    ].map((query) => zone.reply(query, true));
    expect(replies).toEqual([expect.any(Promise), expect.any(Promise)]);
    const [all, owner] = (await Promise.all(replies as Promise<Buffer>[])).map((reply) =>
      dnsPacket.decode(reply).answers!.map(shown),
    );
    expect(new Set(all).size).toBe(600);
    expect(owner).toEqual(["web.service.dc1.consul"]);
  });

  test("an unknown version of EDNS gets BADVERS", async () => {
    const { zone } = await served();
    const reply = dnsPacket.decode(zone.reply(queryOf("consul", "SOA", 1232, 1), false) as Buffer);
    expect(reply).toMatchObject({
      answers: [],
      additionals: [{ type: "OPT", extendedRcode: 1, ednsVersion: 0 }],
    });
  });

  test("the reply to an unknown opcode has EDNS if the query has", async () => {
    const { zone } = await served();
    const reply = zone.reply(queryOf("consul", "SOA", 1232).fill(0x10, 2, 3), false) as Buffer;
    expect(dnsPacket.decode(reply)).toMatchObject({
      rcode: "NOTIMP",
      additionals: [{ type: "OPT" }],
    });
  });

  test("a damaged query gets a well-formed reply or none", async () => {
    const { zone, add } = await served();
    await add("n0", instance("a"));
    const whole = queryOf("web.service.consul", "SRV", 1232);
    const edits = fc.array(fc.tuple(fc.nat(whole.length - 1), fc.nat(255)), { maxLength: 4 });
    const damaged = fc.tuple(edits, fc.nat(whole.length * 3)).map(([changes, length]) => {
      const bytes = Buffer.from(whole);
      for (const [at, value] of changes) bytes[at] = value;
      return bytes.subarray(0, length);
    });
    fc.assert(
      fc.property(
        fc.oneof(
          damaged,
          fc.uint8Array({ size: "medium" }).map((bytes) => Buffer.from(bytes)),
        ),
        (message) => {
          const reply = zone.reply(message, false) as Buffer | null;
          if (reply !== null)
            expect(dnsPacket.decode(reply)).toMatchObject({
              id: message.readUInt16BE(0),
              type: "response",
            });
        },
      ),
      { numRuns: deep(7000) },
    );
  });

  test("whatever text and numbers the tables hold, replies are well-formed", async () => {
    const { packet, add, sql } = await served();
    const text = fc.oneof(
      fc.string({ unit: "grapheme" }),
      fc.constantFrom("a".repeat(300), "a..b", "fe80::1%eth0", "::", "1.2.3.4", "x.", "é"),
    );
    await fc.assert(
      fc.asyncProperty(text, text, text, fc.integer(), async (name, ofNode, address, number) => {
        await sql(
          "REPLACE INTO catalog_nodes (name, address, meta) VALUES (?, ?, json_object(?, ?))",
          name,
          ofNode,
          address,
          ofNode,
        );
        await add(
          name,
          instance("x", {
            address,
            port: number % 70_000,
            weights: { passing: number, warning: 0 },
          }),
        );
        const names = [
          "web.service.consul",
          "4.3.2.1.in-addr.arpa",
          ...(/^\w{1,63}$/.test(name) ? [`${name}.node.consul`] : []),
        ];
        for (const one of names) {
          for (const type of ["A", "SRV", "ANY"])
            expect(packet(one, type, 4096).rcode).toMatch(/NOERROR|NXDOMAIN/);
        }
      }),
      { numRuns: deep(70) },
    );
  });
});
