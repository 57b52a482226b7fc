/** Workers on several hosts pass a file on to each other. */
import { describe, expect, test } from "vitest";
import { mayNetwork, Network } from "../../tools/hosts.ts";
import { limitWire } from "../../tools/wires.ts";
import { spreadOn, startSpreadHosts } from "./spread-hosts.ts";

describe.skipIf(!mayNetwork)("hosts with limited links (needs root and namespaces)", () => {
  test("five readers get a file by TLS, mostly from each other and not from the master", async () => {
    await using network = await Network.make();
    const hosts = await startSpreadHosts(network, 5);
    for (const host of hosts.workers) limitWire(network, host, 4e6);

    const { intact, bySource, byMaster } = await spreadOn(hosts, 32 * 2 ** 20);
    expect(intact).toBe(5);
    // Without peers the source would send five copies.
    expect(bySource).toBeGreaterThan(1);
    expect(bySource).toBeLessThan(2.5);
    expect(byMaster).toBeLessThan(0.05);

    const url = `${hosts.workers[0]?.address}:7421/v1/payloads/${"0".repeat(64)}`;
    const curl = "curl --silent --insecure --noproxy '*' --max-time 60";
    expect(hosts.master.sh(`${curl} https://${url}`)).toContain("no valid grant");
    expect(hosts.master.sh(`${curl} http://${url} || echo refused`)).toBe("refused\n");
  });
});
