// Finds the addresses by which other machines most likely reach this one.

import { readFileSync } from "node:fs";
import { isIPv6 } from "node:net";
import { networkInterfaces, type NetworkInterfaceInfo } from "node:os";

export interface NetworkFacts {
  readonly interfaces: NodeJS.Dict<readonly Pick<NetworkInterfaceInfo, "address" | "internal">[]>;
  /** The interfaces that have a default route, best first. Only Linux reports them. */
  readonly routed: readonly string[];
}

/** These interfaces lead to containers and virtual machines inside this machine. */
const inward = /^(docker|br-[\da-f]{12}|veth|virbr|vmnet|vboxnet|lx[cd]br|cni|flannel|podman)/i;
const physical = /^(en|eth|wl|wi-fi|bond)/i;

/** Returns the addresses, best first: by default route, then IPv4 before IPv6, then cables and Wi-Fi. */
export function ownAddresses({ interfaces, routed }: NetworkFacts = networkFacts()): string[] {
  const ranked = Object.entries(interfaces).flatMap(([name, addresses = []]) => {
    const route = routed.includes(name) ? routed.indexOf(name) : routed.length;
    if (route === routed.length && inward.test(name)) return [];
    // A link-local IPv6 address needs the name of the caller's interface, which a URL cannot hold.
    const usable = addresses.filter((one) => !one.internal && !/^fe80:/i.test(one.address));
    return usable.map(({ address }) => {
      const kind = address.startsWith("169.254.") ? 2 : Number(isIPv6(address));
      return { address, rank: route * 100 + kind * 10 + Number(!physical.test(name)) };
    });
  });
  return ranked.toSorted((a, b) => a.rank - b.rank).map(({ address }) => address);
}

/** Puts brackets around an IPv6 address. */
export function inUrl(host: string): string {
  return isIPv6(host) ? `[${host}]` : host;
}

function networkFacts(): NetworkFacts {
  // The kernel lists the routes to one destination by their metric.
  const four = rowsOf("route").filter((row) => row[1] === "00000000" && row[7] === "00000000");
  const six = rowsOf("ipv6_route").filter((row) => row[1] === "00");
  const routed = [...four.map((row) => row[0] ?? ""), ...six.map((row) => row[9] ?? "")];
  try {
    return { interfaces: networkInterfaces(), routed };
  } catch {
    return { interfaces: {}, routed }; // Some sandboxes forbid the call.
  }
}

function rowsOf(table: string): string[][] {
  try {
    const lines = readFileSync(`/proc/self/net/${table}`, "utf8").split("\n");
    return lines.map((line) => line.trim().split(/\s+/));
  } catch {
    return []; // This is not Linux.
  }
}
