import { expect, test } from "vitest";
import { networkFilter, parseNetwork } from "../../../../../runtime/engine/config/networks.ts";

test("a filter admits loopback and the listed networks, however the socket spells an address", () => {
  const admits = networkFilter(["10.1.0.0/16", "192.0.2.7", "fe80::/10"]);
  const inside = ["127.0.0.9", "::1", "::ffff:127.0.0.1", "10.1.2.3", "::ffff:10.1.2.3"];
  expect([...inside, "192.0.2.7", "fe80::1%eth0"].filter((ip) => !admits(ip))).toEqual([]);
  expect(["10.2.0.1", "::ffff:10.2.0.1", "192.0.2.8", "2001:db8::1", ""].filter(admits)).toEqual(
    [],
  );
  expect(networkFilter([])("10.1.2.3")).toBe(false);
});

test.each(["", "10.0.0/8", "10.0.0.0/33", "10.0.0.0/", "::/129", "example.org", "10.0.0.0/8/8"])(
  "%j is not a network",
  (text) => {
    expect(parseNetwork(text)).toBeNull();
    expect(() => networkFilter([text])).toThrow(/invalid network/);
  },
);
