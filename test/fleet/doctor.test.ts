/** `skein doctor` names what keeps a machine from its cluster. The cases share one cluster. */
import { chmodSync } from "node:fs";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { newToken } from "../../src/protocol/access/token.ts";
import { mayNetwork, Network, type Host } from "../tools/hosts.ts";
import { invite, joinAsWorker, listenOn } from "./fleet.ts";
import { doctor, expectTransfer, noWorkers } from "./network-tools.ts";

describe.skipIf(!mayNetwork)("skein doctor (needs root and namespaces)", () => {
  let network: Network;
  let master: Host;
  let worker: Host;
  let laptop: Host;

  beforeAll(async () => {
    network = await Network.make();
    master = await network.add("atlas");
    worker = await network.add("borealis");
    laptop = await network.add("laptop");
    await listenOn(master, noWorkers);
    await joinAsWorker(worker, await invite(master));
    await laptop.skein(await invite(master, ["ana", "--role", "viewer"]));
  });
  afterEach(() => network.heal());
  afterAll(() => network[Symbol.asyncDispose]());

  test("finds nothing wrong from a master's, a worker's and a viewer's machine", async () => {
    const common = ["names", "secrets", "masters", "addresses", "large packets", "own clock"];
    for (const host of [master, worker, laptop]) {
      const found = await doctor(host);
      for (const check of [...common, host === worker ? "this worker" : "worker connections"]) {
        expect(found[check], `${check} on ${host.name}`).toMatch(/^ok/);
      }
    }
  });

  test.each([
    ["a name that does not resolve", "nowhere.invalid", /name does not resolve/],
    ["a machine where nothing listens", "10.77.0.2", /connection refused.*--listen/],
    ["another key", "10.77.0.1", /a different cluster, or a proxy is intercepting TLS/],
  ])("names %s", async (_what, address, words) => {
    const env = { SKEIN_URL: address, SKEIN_TOKEN: newToken("1".repeat(32)) };
    expect((await doctor(laptop, [], env))["masters"]).toMatch(words);
  });

  test("names a firewall", async () => {
    network.drop(`iifname ${laptop.port} tcp dport 7420`);
    expect((await doctor(laptop))["masters"]).toMatch(/^bad.*firewall block TCP port 7420/);
  });

  test("names the MTU and the direction, and its advice helps", async () => {
    network.drop(`iifname ${worker.port} meta length > 1400`);
    network.drop(`oifname ${laptop.port} meta length > 1400`);
    const [out, back] = await Promise.all([doctor(worker), doctor(laptop)]);
    // The keys of the TLS handshake may themselves fill a packet.
    const causeIn = (found: typeof out) => found["large packets"] ?? found["masters"];
    expect(causeIn(out)).toMatch(
      /^bad.*(1 KB gets through, but 64 KB to https|large packets are being dropped).*mtu 1280/,
    );
    expect(causeIn(back)).toMatch(
      /^bad.*(1 KB gets through, but 64 KB from https|large packets are being dropped).*mtu 1280/,
    );

    // A veth pair passes several packets as one, which the filter would take for a large one.
    worker.sh("ip link set eth0 mtu 1280 gso_max_segs 1");
    expect((await doctor(worker))["large packets"]).toMatch(/^ok/);
    await expectTransfer(master);
  });

  test("names secrets that others can read", async () => {
    for (const [host, name] of [
      [master, "tls.key"],
      [worker, "joined"],
    ] as const) {
      const file = join(host.dataDir, name);
      chmodSync(file, 0o644);
      expect((await doctor(host))["secrets"]).toMatch(new RegExp(`^bad.*chmod 600 ${file}$`));
    }
  });

  test("names a revoked token", async () => {
    await master.client().revokeTokens("borealis");
    expect((await doctor(worker))["token"]).toMatch(/^bad.*revoked.*skein invite/);
  });
});
