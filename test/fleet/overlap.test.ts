// Masters that share only PostgreSQL. Each has a host and an empty disk of its own, and a firewall against the others.

import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { noticeMs } from "../../src/master/masters/peers/presence.ts";
import type { MastersView } from "../../src/protocol/masters/master-views.ts";
import { mayNetwork } from "../tools/hosts.ts";
import { hasPostgres, Postgres } from "../tools/postgres.ts";
import { eventually } from "./fleet.ts";
import type { Env } from "./manifests.ts";
import { Platform, type Container } from "./platform.ts";

let postgres: Postgres;
let platform: Platform;

/** Resolves when the master has reported that it is ready. */
async function startMaster(schema: string, verdict = "drop", env: Env = {}): Promise<Container> {
  const DATABASE_URL = `postgres://test@database/postgres?skein_schema=${schema}`;
  const argv = ["skein", "master", "--database"];
  const service = { DATABASE_URL, PORT: "7430", SKEIN_PUBLIC_URL: "https://router.invalid" };
  const master = await platform.run("master", argv, () => ({ ...service, ...env }));
  onTestFinished(() => master.host.powerOff());
  master.host.sh(`nft 'add table ip apart
    add chain ip apart inward { type filter hook input priority 0; }
    add rule ip apart inward iifname eth0 tcp dport 7420 ${verdict}'`);
  await master.process.says(/master ready/);
  expect(await probe(master, "readyz")).toBe("ready\n");
  return master;
}

const probe = ({ host }: Container, name: string) =>
  platform.get(`http://${host.address}:7430/${name}`);

async function mastersAt(master: Container) {
  const { term, items } = JSON.parse(await master.exec("master list --json")) as MastersView;
  const states = items.map(({ state, unreachable }) => (unreachable ? `${state}, apart` : state));
  return { term, states: states.toSorted() };
}

async function stop({ process }: Container): Promise<void> {
  process.signal("SIGTERM");
  expect(await process.ended()).toBe(0);
}

async function expectAlone(master: Container, term: number): Promise<void> {
  await eventually(() => probe(master, "leaderz"));
  await eventually(async () => (await mastersAt(master)).states.length === 1);
  expect(await mastersAt(master)).toEqual({ term, states: ["leading"] });
  expect(JSON.parse(await master.exec("incident list --json")).items).toEqual([]);
}

const pair = ["leading", "standing by, apart"];

describe.skipIf(!mayNetwork || !hasPostgres())("masters apart (need root and PostgreSQL)", () => {
  beforeAll(async () => {
    postgres = await Postgres.start();
    platform = await Platform.start(postgres, ["database"]);
  });
  afterAll(async () => {
    await platform[Symbol.asyncDispose]();
    await postgres[Symbol.asyncDispose]();
  });

  test.for([
    ["dropped", "drop", {}],
    ["refused", "reject with tcp reset", {}],
    ["misdirected", "drop", { SKEIN_ADVERTISE: "10.77.0.200" }],
  ] as const)(
    "an idle leader stays until it is stopped, if connections are %s",
    async ([name, verdict, env]) => {
      const old = await startMaster(name, verdict, env);
      const next = await startMaster(name, verdict, env);
      await sleep(noticeMs + 500);
      expect(await mastersAt(old)).toEqual({ term: 1, states: pair });
      await stop(old);
      await expectAlone(next, 2);
      expect(next.process.stderr).toMatch(/campaigning for leadership.*resigned/);
    },
  );

  test("the lead survives a restart of PostgreSQL, and moves on a step-down or a crash", async () => {
    // Only a leader without a public address warns of a standby that cannot connect.
    const first = await startMaster("faults", "drop", { SKEIN_PUBLIC_URL: "" });
    const second = await startMaster("faults");
    await postgres.stop();
    await eventually(async () => (await probe(second, "readyz")) === undefined);
    await sleep(noticeMs);
    await postgres.restart();
    await sleep(noticeMs + 500);
    await expect
      .poll(() => mastersAt(first), { timeout: 30_000 })
      .toEqual({ term: 1, states: pair });
    const env = { SKEIN_DATA: `${first.host.home}/data/skein` };
    const status = async () => (await first.host.skein(["status", "--json"], env)).stdout;
    await eventually(async () => (await status()).includes("cannot connect to the leader"));
    await first.exec("master step-down");
    await eventually(() => probe(second, "leaderz"));
    await expect
      .poll(() => mastersAt(second), { timeout: 30_000 })
      .toEqual({ term: 2, states: pair });
    second.process.signal("SIGKILL");
    await eventually(() => probe(first, "leaderz"));
    expect(await mastersAt(first)).toMatchObject({ term: 3 });
  });

  test("a leader that only the database can reach yields to the standby that its worker reaches", async () => {
    const first = await startMaster("cut", "accept", { SKEIN_PUBLIC_URL: "" });
    const second = await startMaster("cut", "accept", { SKEIN_PUBLIC_URL: "" });
    const { line } = JSON.parse(await first.exec("invite --json")) as { line: string };
    const worker = await platform.run("worker", line.split(" "), () => ({}));
    onTestFinished(() => worker.host.powerOff());
    await worker.process.says(/ joined /);
    first.host.sh("nft insert rule ip apart inward iifname eth0 tcp dport 7420 drop");
    await expect.poll(() => probe(second, "leaderz"), { timeout: 60_000 }).toBe("leader\n");
    expect(await second.exec("run -n -- echo served")).toBe("served\n");
    expect((await mastersAt(second)).term).toBe(2);
    expect(await second.exec("incident list --json")).toContain("WorkersSilent");
  });

  test("a stopped standby and a stopped predecessor are forgotten", async () => {
    const first = await startMaster("stopped");
    await stop(await startMaster("stopped"));
    await expectAlone(first, 1);
    await stop(first);
    await expectAlone(await startMaster("stopped"), 2);
  });
});
