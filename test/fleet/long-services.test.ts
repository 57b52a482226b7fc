// Services on five hosts. The tests share one cluster, and each goes on where the one before has left it.
//
//   atlas             two masters, and a worker in zone a
//   borealis, cirrus  workers in the zones b and c
//   edge              a gateway with a token of its own
//   desk              the person who deploys, and the callers
//
// Workers are lost after 6 s here instead of 15 s.

import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { Client } from "../../src/client/index.ts";
import type { Said } from "../faults/tools.ts";
import { mayNetwork, Network, type Host } from "../tools/hosts.ts";
import { tsx } from "../tools/machine.ts";
import { createToken, eventually, invite, joinAsWorker } from "./fleet.ts";

const file = (path: string) => fileURLToPath(new URL(path, import.meta.url));
const cli = file("../../dist/cli/main.js");
const callerCount = 60;

let network: Network;
let atlas: Host, borealis: Host, cirrus: Host, edge: Host, desk: Host;
let masters: Said[];
let callers: Said;
let socket: Said;
let client: Client;
let ana: Record<string, string>;
let gatewayToken: Record<string, string>;

async function startCluster(): Promise<void> {
  network = await Network.make();
  [atlas, borealis] = [await network.add("atlas"), await network.add("borealis")];
  [cirrus, edge] = [await network.add("cirrus"), await network.add("edge")];
  desk = await network.add("desk");
  masters = [];
  for (const words of [[], ["--id", "m2", "--port", "7422"]]) {
    const master = atlas.start(["master", "--listen", "--json", ...words], {
      SKEIN_LOST_AFTER_MS: "6000",
    });
    masters.push(master);
    await master.says(/"ready":true/);
  }
  client = atlas.client();
  const line = await invite(atlas);
  atlas.start(["worker", "--label", "zone=a"]);
  [ana, gatewayToken] = await Promise.all([
    createToken(atlas, "ana"),
    createToken(atlas, "gw", ["--role", "gateway"]),
    joinAsWorker(borealis, [...line, "--label", "zone=b"]),
    joinAsWorker(cirrus, [...line, "--label", "zone=c"]),
  ]);
  await edge.start(["gateway", "--listen", "--json"], gatewayToken).says(/"id":"gw"/);
  await eventually(async () => (await workerStates()).join() === "active,active,active");
}

async function workerStates(): Promise<string[]> {
  return (await client.workers()).items.map(({ state }) => state).sort();
}

async function asAna(...words: string[]): Promise<void> {
  const { child, stderr } = await desk.skein(words, ana);
  expect(child.exitCode, stderr).toBe(0);
}

/** The zones of the replicas that are ready on workers that answer. */
async function readyZones(): Promise<string> {
  const { replicaList } = await client.service("where");
  const zones = replicaList.filter(({ state }) => state === "ready").map(({ zone }) => zone ?? "");
  return zones.sort().join("");
}

function curl(from: Host, words: string): string {
  return from.sh(`curl -sS --max-time 55 ${words}`);
}

/** Waits until every caller has further answers, so none hangs. No call must ever have failed. Returns who answered. */
async function callsGoOn(): Promise<string[]> {
  const from = callers.stdout.length;
  const answers = () => [...callers.stdout.slice(from).matchAll(/\n(\w+) (\w+)(?=\n)/g)];
  const failures = () => callers.stdout.match(/^failed.*/gm) ?? [];
  const isEnough = () => new Set(answers().map(([, caller]) => caller)).size === callerCount;
  await expect.poll(() => isEnough() || failures().length > 0).toBe(true);
  expect(failures()).toEqual([]);
  return [...new Set(answers().map(([, , host = ""]) => host))].sort();
}

/** One round of calls can miss a healthy replica, because the gateway avoids one that was slow to connect. */
async function callsReach(...hosts: string[]): Promise<void> {
  await expect.poll(callsGoOn).toEqual(hosts);
}

describe.skipIf(!mayNetwork)("services on several hosts (needs root and namespaces)", () => {
  beforeAll(startCluster);
  afterAll(() => network[Symbol.asyncDispose]());

  test("replicas spread over the zones, and a gateway on a further host reaches them all", async () => {
    await asAna("serve", file("services/where.ts"), "--replicas", "3", "--route", "/");
    const server = [process.execPath, "--import", tsx, file("services/inside.ts"), cli];
    const inside = ["--name", "inside", "--route", "/inside", "--require", "zone=b"];
    await asAna("serve", ...inside, "--", ...server);
    await expect.poll(readyZones).toBe("abc");
    callers = desk.startProgram(
      file("services/callers.ts"),
      [`${edge.address}:7480`, `${callerCount}`],
      ana,
    );
    socket = desk.startProgram(file("services/socket.ts"), [`${edge.address}:7480`]);
    await Promise.all([callers.says(/^call /m), socket.says(/open/)]);
    await callsReach("atlas", "borealis", "cirrus");
  });

  test("the key for calls is good by TLS and from loopback, and not by plain HTTP from elsewhere", async () => {
    const call = `-k -H 'Skein-To: where' -H 'Skein-Key: ${(await client.gateways()).key}'`;
    const host = /^(atlas|borealis|cirrus)$/;
    expect(curl(desk, `${call} https://${edge.address}:7480/`)).toMatch(host);
    expect(curl(edge, `${call} http://127.0.0.1:7480/`)).toMatch(host);
    expect(curl(desk, `${call} http://${edge.address}:7480/`)).toContain("must use TLS");
  });

  test("a gateway's token does nothing else, and no other token runs a gateway", async () => {
    const [jobs, gateway] = await Promise.all([
      edge.skein(["job", "list"], gatewayToken),
      desk.skein(["gateway"], ana),
    ]);
    expect([jobs.child.exitCode, gateway.child.exitCode]).toEqual([4, 4]);
    expect(gateway.stderr).toContain("--role gateway");
    expect((await edge.skein(["doctor"], gatewayToken)).stdout).toMatch(/^ok .*large packets/m);
  });

  test("a gateway of another user reaches the modules of its own host through the worker's port", async () => {
    // This user may read the repository wherever it is, but may write to no socket of the worker's.
    const reads = ["--inh-caps=+dac_read_search", "--ambient-caps=+dac_read_search"];
    const asNobody = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", ...reads];
    const words = [...asNobody, process.execPath, cli, "gateway", "--port", "7490"];
    const env = { ...gatewayToken, HOME: "/nonexistent" };
    const gateway = borealis.spawn([...words, "--exit-with-stdin"], { env, stdio: "pipe" });
    const ask = "curl -s http://127.0.0.1:7490/ || true";
    await eventually(async () => borealis.sh(ask) === "borealis");
    gateway.stdin?.end();
  });

  test("a replica's task token serves curl, fetch, skein and connect(), also after the leader has changed", async () => {
    const usePass = () => JSON.parse(curl(desk, `http://${edge.address}:7480/inside`)) as object;
    const used = {
      curl: { name: "ana", role: "submitter", pass: { task: 0, attempt: 1 } },
      job: "submitted",
      call: expect.stringMatching(/^(atlas|borealis|cirrus)$/) as string,
    };
    expect(usePass()).toMatchObject(used);
    // Any of the three replicas of "where" may get this call.
    expect(JSON.parse(curl(desk, `http://${edge.address}:7480/whoami`))).toMatchObject({
      ...used.curl,
      pass: { task: expect.toBeOneOf([0, 1, 2]) as number, attempt: 1 },
    });
    expect((await atlas.skein(["master", "step-down"])).child.exitCode).toBe(0);
    expect(usePass()).toMatchObject(used);
    await callsGoOn();
  });

  test("when a zone is cut off no call fails, and its replica comes back elsewhere", async () => {
    network.cut(cirrus);
    await eventually(async () => /^(aab|abb)$/.test(await readyZones()));
    await callsReach("atlas", "borealis");
    network.heal();
    await eventually(async () => (await workerStates()).join() === "active,active,active");
  });

  test("no call fails while a worker is drained", async () => {
    await atlas.skein(["worker", "drain", "atlas"]);
    await eventually(async () => /^(bbc|bcc)$/.test(await readyZones()));
    await callsGoOn();
  });

  test("calls go on while the masters are cut off from all workers, and after they have died", async () => {
    for (const { address } of [borealis, cirrus]) {
      network.drop(`ip saddr ${address} ip daddr ${atlas.address}`);
      network.drop(`ip saddr ${atlas.address} ip daddr ${address}`);
    }
    await eventually(async () => (await workerStates()).join().includes("lost,lost"));
    await callsReach("borealis", "cirrus");
    for (const master of masters) master.signal("SIGKILL");
    await Promise.all(masters.map((master) => master.ended()));
    await callsReach("borealis", "cirrus");
    // This WebSocket has been idle since the first test. A new one needs a new connection through the port.
    const later = desk.startProgram(file("services/socket.ts"), [`${edge.address}:7480`]);
    for (const one of [socket, later]) {
      one.child.stdin?.write("still there\n");
      await one.says(/echo still there/);
    }
  });
});
