import { expect, test } from "vitest";
import { ownAddresses } from "./own-address.ts";

test.each<[string, Record<string, string>, string[], string | undefined]>([
  ["the default route wins", { eth0: "10.0.0.1", wlan0: "10.1.0.1" }, ["wlan0"], "10.1.0.1"],
  ["Docker's bridge is no address", { docker0: "172.17.0.1" }, [], undefined],
  ["a bridge with the default route is one", { lxdbr0: "10.0.0.1" }, ["lxdbr0"], "10.0.0.1"],
  ["a cable beats a tunnel", { utun3: "100.64.0.1", en0: "10.0.0.1" }, [], "10.0.0.1"],
  ["IPv4 beats IPv6", { eth0: "fd00::1 10.0.0.1" }, ["eth0"], "10.0.0.1"],
  ["IPv6 beats a self-assigned address", { eth0: "169.254.7.7 fd00::1" }, [], "fd00::1"],
  ["loopback and link-local do not count", { lo: "127.0.0.1", eth0: "fe80::1" }, ["lo"], undefined],
])("%s", (_title, given, routed, expected) => {
  const entries = Object.entries(given).map(([name, all]) => {
    const addresses = all.split(" ").map((address) => ({ address, internal: name === "lo" }));
    return [name, addresses] as const;
  });
  expect(ownAddresses({ interfaces: Object.fromEntries(entries), routed })[0]).toBe(expected);
});
