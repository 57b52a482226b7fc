import { describe, expect, test } from "vitest";
import type { MemoryFault } from "../../../journal/memory.ts";
import { EngineUnavailable } from "../../../journal/unavailable.ts";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { silentLog } from "../../../lib/log.ts";
import { limits } from "../../../protocol/limits.ts";
import { ApiWorld } from "../../api/api-world.fixture.ts";
import { JournalWatch } from "./journal-watch.ts";

const outageMs = limits.journalOutageMs + 2_000;

/** Each of these makes the journal unusable, and returns the function that repairs it. */
const outages = {
  "fails every read while it is idle": {
    says: /unable to use its journal.*connection refused/,
    begin({ journal }: ApiWorld) {
      journal.head = () => Promise.reject(new EngineUnavailable("connection refused"));
      return () => Reflect.deleteProperty(journal, "head");
    },
  },
  "never responds while it is idle": {
    says: /unable to use its journal.*does not respond/,
    begin({ journal }: ApiWorld) {
      const head = journal.head.bind(journal);
      let release = () => {};
      const released = new Promise<void>((resolve) => (release = resolve));
      journal.head = () => released.then(head);
      return release;
    },
  },
  "serves reads but loses every append": {
    says: /unable to use its journal.*the response was lost/,
    begin: (world: ApiWorld) => failAppends(world, { kind: "lose" }),
  },
  "refused one request, because its disk is full": {
    says: /unable to use its journal.*injected rejection.*Free up space/,
    begin: (world: ApiWorld) => failAppends(world, { kind: "refuse", code: "no_space" }),
  },
};

function failAppends(world: ApiWorld, fault: MemoryFault) {
  const { faults } = world.journal;
  faults.push(...Array.from({ length: 1_000 }, () => fault));
  void commit(world);
  return () => faults.splice(0);
}

function commit({ master: { loop, identity } }: ApiWorld) {
  const addresses = [`http://127.0.0.1:${loop.appliedIndex + 1}`];
  const request = { kind: "joinMaster", ...identity, addresses } as const;
  return new Promise((resolve) => loop.request(request, 256, resolve));
}

async function statusOf(world: ApiWorld): Promise<string> {
  let text: string | undefined;
  void world.get("/v1/status").then((response) => (text = response.text));
  await expect.poll(() => world.pass(100).then(() => text)).toBeDefined();
  return text ?? "";
}

describe("a lone leader", () => {
  test.each(Object.entries(outages))(
    "is alive but not ready, says why, and recovers, if the journal %s",
    async (_, { says, begin }) => {
      await using world = await ApiWorld.open();
      const repair = begin(world);
      await world.pass(2_000);
      expect((await world.get("/readyz")).text).not.toContain("journal:");
      await world.pass(outageMs);
      for (const probe of ["/readyz", "/leaderz"]) {
        const { status, text } = await world.get(probe);
        expect([status, text]).toEqual([503, expect.stringMatching(says)]);
      }
      expect((await world.get("/livez")).status).toBe(200);
      const status = await statusOf(world);
      expect(status).toMatch(says);
      expect(status).not.toContain("Healthy");
      repair();
      await world.pass(outageMs);
      expect((await world.get("/readyz")).text).toBe("ready\n");
      expect(await statusOf(world)).not.toMatch(says);
    },
  );

  test("rests between probes of a full disk for longer than a rebuild takes", async () => {
    await using world = await ApiWorld.open();
    const { loop } = world.master;
    const adopt = loop.adopt.bind(loop);
    loop.adopt = (loaded) => void world.clock.after(4_000, () => adopt(loaded));
    failAppends(world, { kind: "refuse", code: "no_space" });
    let rebuildingSeconds = 0;
    for (let second = 0; second < 60; second++) {
      await world.pass(1_000);
      if (loop.rebuilding) rebuildingSeconds++;
    }
    expect(rebuildingSeconds).toBeGreaterThan(4);
    expect(rebuildingSeconds).toBeLessThan(20);
  });

  test("appends nothing while it is idle and healthy", async () => {
    await using world = await ApiWorld.open();
    await world.pass(1_000);
    const { index } = await world.journal.head();
    await world.pass(outageMs);
    expect((await world.journal.head()).index).toBe(index);
  });

  test("stays ready but reports an alert while its commits are stored with an unknown outcome", async () => {
    await using world = await ApiWorld.open();
    const repair = failAppends(world, { kind: "lose_answer" });
    await world.pass(100);
    expect(await statusOf(world)).not.toContain("unknown outcome");
    for (let more = 0; more < 2; more++) await commit(world);
    await world.pass(40_000);
    const says = /repeatedly have an unknown outcome.*the response was lost/;
    expect(await statusOf(world)).toMatch(says);
    const alerts = world.master.loop.peek((state) => [...state.alerts.values()]);
    expect(alerts.find(({ name }) => name === "JournalEngine")?.text).toMatch(says);
    expect((await world.get("/metrics")).text).toContain('{kind="unknown_commits"} 1');
    expect((await world.get("/readyz")).text).toBe("ready\n");
    repair();
    await world.pass(35_000);
    expect(await statusOf(world)).not.toMatch(says);
  });
});

describe("the watch", () => {
  const unknown = { kind: "unknown", cause: new Error("timeout") } as const;
  function watched() {
    const clock = new HandClock();
    return { clock, watch: new JournalWatch(clock, silentLog) };
  }

  test("does not blame the journal for a stall of its own process", () => {
    const { clock, watch } = watched();
    watch.reading();
    watch.appending(1);
    clock.pass(60_000);
    watch.stalled(60_000);
    expect(watch.outage).toBeUndefined();
  });

  test("counts a database that serves reads but is known to refuse writes", () => {
    const { clock, watch } = watched();
    for (let poll = 0; poll < 6; poll++, clock.pass(1_000)) watch.readSucceeded("read-only");
    expect(watch.outage).toMatchObject({ why: "read-only", isRefusal: true });
  });

  test("ends a candidate's outage when another master commits, and ignores its late result", () => {
    const { clock, watch } = watched();
    watch.appending(7);
    clock.pass(outageMs);
    expect(watch.outage).toBeDefined();
    watch.reached(7);
    watch.appendEnded(7, unknown);
    clock.pass(outageMs);
    expect([watch.outage, watch.needsCommit]).toEqual([undefined, false]);
  });

  test("sees no pattern in the retries of one batch, or in rare blips", () => {
    const { clock, watch } = watched();
    for (let index = 1; index < 20; index += 2, clock.pass(60_000)) {
      watch.reached(index);
      for (let tries = 0; tries < 5; tries++) {
        watch.appending(index + 1);
        watch.appendEnded(index + 1, unknown);
      }
      watch.reached(index + 1);
      expect(watch.unknownCommits).toBeUndefined();
    }
  });
});
