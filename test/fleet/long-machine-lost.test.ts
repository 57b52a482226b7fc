// The promises P1 to P5 while one of three machines fails under load. The machine is always the leader's. A
// program on a fourth host submits throughout, and the last case checks everything that it was promised.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { Said } from "../faults/tools.ts";
import { readLedger } from "../processes/ledger.ts";
import { findEtcd } from "../tools/find-etcd.ts";
import { mayNetwork, Network, type Host } from "../tools/hosts.ts";
import { eventually } from "./fleet.ts";
import { ThreeServers } from "./three-servers.ts";

const mayRun = mayNetwork && findEtcd() !== undefined;
let network: Network;
let servers: ThreeServers;
let desk: Host;
let load: Said;
let rounds = 0;

const startWorker = (host: Host) =>
  host.start(["worker", "--cpus", "2", "--label", `on=${host.name}`]);

/** Waits until a small and a large task have been submitted from now on, and have returned. */
async function workGoesOn(): Promise<void> {
  const now = Date.now();
  await eventually(async () => {
    if (load.child.exitCode !== null) throw new Error(load.stderr);
    const done = load.stdout.split("\n").map((line) => line.split(" "));
    const kinds = done.filter(([, begun]) => Number(begun) > now).map(([kind]) => kind);
    return kinds.includes("small") && kinds.includes("large");
  });
}

/** Starts a task on each worker that outlasts the fault, and picks the victim. */
async function beginRound({ leadsEtcd }: { readonly leadsEtcd: boolean }) {
  const names = servers.hosts.map(({ name }) => name);
  const client = servers.client(servers.hosts[0]);
  const gate = await eventually(async () => {
    if ((await client.status({ strong: true })).workers.active < 3) return false;
    const tried = join(desk.home, `gate-${++rounds}`);
    load.child.stdin?.write(`${tried} ${names.join(" ")}\n`);
    await eventually(async () => readLedger(tried).length >= 3);
    if (new Set(readLedger(tried).map(({ worker }) => worker)).size === 3) return tried;
    // A worker was busy, so its task went elsewhere.
    writeFileSync(`${tried}.1`, "");
    return false;
  });
  const victim = await servers.leader();
  const survivors = servers.without(victim);
  await servers.leadEtcdFrom(leadsEtcd ? victim : survivors[0]);
  await workGoesOn();
  const held = readLedger(gate);
  return {
    victim,
    survivors,
    /** Lets the held tasks end. Only the victim's may have started again (P3), and it must end too (P4). */
    async finish() {
      for (let attempt = 1; attempt < 10; attempt++) writeFileSync(`${gate}.${attempt}`, "");
      for (const { task, worker, attempt } of held) {
        const job = () => servers.client(survivors[0]).job(task.replace("/0", ""));
        await expect.poll(async () => (await job()).state).toBe("succeeded");
        if (worker === victim.name) continue;
        expect(readLedger(gate).filter((run) => run.task === task)).toMatchObject([
          { worker, attempt },
        ]);
      }
    },
  };
}

describe.skipIf(!mayRun)("one of three machines (needs root and namespaces, and an etcd)", () => {
  beforeAll(async () => {
    network = await Network.make();
    const env = { SKEIN_SNAPSHOT_BATCHES: "500" };
    servers = await ThreeServers.start(network, { workers: 0, env });
    for (const host of servers.hosts) startWorker(host);
    desk = await network.add("desk");
    const { stdout } = await servers.hosts[0].skein(["token", "create", "desk"]);
    const access = {
      SKEIN_URL: servers.urls.join(),
      SKEIN_TOKEN: /skn_[\w-]+/.exec(stdout)?.[0] ?? "",
    };
    const program = join(import.meta.dirname, "steady-load.ts");
    load = desk.startProgram(program, [join(desk.home, "ledger")], access);
    await workGoesOn();
  });
  afterAll(() => network[Symbol.asyncDispose]());

  test.each([
    { way: "both", leadsEtcd: false },
    { way: "both", leadsEtcd: true },
    { way: "from", leadsEtcd: true },
    { way: "to", leadsEtcd: true },
  ] as const)(
    "is cut off ($way, etcd's leader: $leadsEtcd), and its master has no power",
    async (row) => {
      const round = await beginRound(row);
      const { victim, survivors } = round;
      network.cut(victim, row.way);
      try {
        await servers.leader(survivors);
        // The old leader is asked on its own machine, and has not heard of its successor (P5).
        const [old, once] = [victim.client(), { retryMs: 0, signal: AbortSignal.timeout(3_000) }];
        const asked = [
          old.setQueue("stale", { paused: true }, once),
          old.status({ ...once, strong: true }),
        ];
        const [answers] = await Promise.all([Promise.allSettled(asked), workGoesOn()]);
        expect(answers.map(({ status }) => status)).toEqual(["rejected", "rejected"]);
      } finally {
        network.heal();
      }
      await servers.whole();
      await round.finish();
    },
  );

  test("is powered off, and goes on after its reboot", async () => {
    const round = await beginRound({ leadsEtcd: true });
    await round.victim.powerOff();
    await workGoesOn();
    await servers.bringBack(round.victim);
    startWorker(round.victim);
    await round.finish();
  });

  test("loses its disk, joins again under its name, and can then lead with every result", async () => {
    const round = await beginRound({ leadsEtcd: true });
    const { victim, survivors } = round;
    const { id } = (await victim.client().status()).master;
    await victim.loseDisk();
    await workGoesOn();
    const doctor = await survivors[0].skein(["doctor"]);
    expect(doctor.stdout).toContain(`https://${victim.address}:2379`);
    await round.finish();
    await servers.bringBack(victim);
    expect(servers.running.get(victim)?.stderr).toContain(
      `master ${id} is a standby. It has a full copy.`,
    );
    await survivors[0].skein(["master", "step-down", "--to", id, "--wait"]);
    await workGoesOn();

    // The program reads every acknowledged job again, and finds its one outcome unchanged (P1, P2).
    load.child.stdin?.end();
    expect([await load.ended(240_000), load.stderr]).toEqual([0, expect.any(String)]);
    expect(load.stdout).toMatch(/^checked \d\d/m);
    const starts = readLedger(join(desk.home, "ledger")).map((run) => `${run.task} ${run.attempt}`);
    expect(new Set(starts).size).toBe(starts.length);
    const { items } = await servers.client(victim).queues();
    expect(items.map(({ name }) => name)).not.toContain("stale");
  });
});
