import { describe, expect, test } from "vitest";
import { plainSpec } from "../../../core/cluster.fixture.ts";
import { digest, renewDigestMemory } from "../../../core/digest.ts";
import { taskOrigin } from "../../../core/steps/origin.ts";
import { lossAt } from "../../../core/lost-commits/lost-commits.fixture.ts";
import type { State } from "../../../core/state.ts";
import { refuse } from "../../../core/refusal.ts";
import { limits } from "../../../protocol/limits.ts";
import { decodeWhole, encodeSnapshot } from "../../storage/snapshots/snapshot-state.ts";
import { calendar } from "./calendar.ts";
import { ana, cron, deaths, every, Leader, owner } from "./leader.fixture.ts";

const minute = 60_000;
const hour = 60 * minute;
const noon = "2027-06-01T12:00:00Z";
const digestOf = (state: State) => digest(state, renewDigestMemory(state));

describe("each run happens once", () => {
  test("a run is a job with the schedule's inputs, its two labels, and the time that was meant", () => {
    const leader = new Leader(noon);
    leader.set({ timing: cron("*/5 * * * *"), spec: { ...plainSpec, labels: { team: "a" } } });
    leader.clock.pass(5 * minute - 1);
    expect(leader.runs()).toEqual([]);
    leader.clock.pass(1);
    const [job] = leader.jobs();
    const scheduled = "2027-06-01T12:05:00.000Z";
    expect(JSON.parse(job?.labels ?? "")).toEqual({ team: "a", schedule: "s", scheduled });
    expect(job?.spec.scheduled).toEqual({ name: "s", wall: Date.parse(scheduled) });
    expect([job?.tasks.count, job?.open]).toEqual([1, false]);
  });

  test("although the leader is killed at the due moment 50 times", () => {
    const leader = new Leader(noon);
    leader.set({ timing: cron("* * * * *"), missed: "none" });
    for (let round = 0; round < 50; round++) {
      leader.dies = deaths[round % deaths.length];
      leader.clock.pass(minute - (leader.wall % minute) + 3_000);
      expect(leader.dies).toBeUndefined();
      leader.elect();
      leader.clock.pass(1_000);
    }
    const minutes = Array.from({ length: 50 }, (_, i) => String(i + 1).padStart(2, "0"));
    expect(leader.runs()).toEqual(minutes.map((one) => `06-01T12:${one}`));
    expect(digestOf(leader.replayed())).toBe(digestOf(leader.state));
  });

  test.each([
    [0, ["06-01T13:00"]],
    [1, []],
  ])("with missed: none, a run that is a minute and %d ms late gives %j", (more, runs) => {
    const leader = new Leader(noon);
    leader.set({ timing: cron("0 * * * *"), missed: "none" });
    leader.kill();
    leader.clock.pass(hour + limits.scheduleLateMs + more);
    leader.elect();
    leader.clock.pass(0);
    expect(leader.runs()).toEqual(runs);
  });

  test("a request that comes early, twice, or for a removed schedule appends nothing", () => {
    const leader = new Leader(noon);
    const fire = () => leader.ask({ kind: "fire", name: "s", id: leader.newId(), calendar });
    leader.set({});
    leader.kill();
    fire();
    leader.clock.pass(minute);
    expect([fire(), fire()]).toMatchObject([{ outcome: "started" }, { outcome: "nothing" }]);
    leader.ask({ kind: "removeSchedule", name: "s", ...owner });
    leader.clock.pass(minute);
    fire();
    expect(leader.batches).toBe(3);
  });

  test("when the most schedules are due together, a few in each batch, and one more is refused", () => {
    const leader = new Leader(noon);
    for (let i = 0; i < limits.schedulesMax; i++) leader.set({}, `s${i}`);
    expect(leader.set({}, "more")).toMatchObject({ code: "too_large" });
    leader.clock.pass(minute);
    expect(new Set(leader.jobs().map(({ spec }) => spec.scheduled?.name)).size).toBe(10_000);
    expect(leader.asked).toEqual(Array(100).fill(limits.scheduleRunsAtOnce));
  });
});

describe("the step keys of a run", () => {
  const seedsOf = (leader: Leader) => leader.jobs().map((job) => taskOrigin(job, 0).seed);

  test("are the same after a restore, but not in another cluster", () => {
    const leader = new Leader(noon);
    leader.set({});
    const [backup, other] = [leader.replayed(), leader.replayed()];
    leader.clock.pass(minute);
    const [seed = ""] = seedsOf(leader);
    leader.elect(backup);
    leader.clock.pass(1_000);
    expect(seedsOf(leader)).toEqual([seed]);
    leader.elect(Object.assign(other, { journalId: "other" }));
    leader.clock.pass(1_000);
    expect(seedsOf(leader)).toEqual([expect.not.stringContaining(seed)]);
  });

  test("differ from those of a manual run and of a new schedule for the same time", () => {
    const leader = new Leader(noon);
    leader.set({ timing: cron("* * * * *") });
    leader.clock.pass(minute);
    const { wall } = leader;
    leader.ask({ kind: "runSchedule", name: "s", ...owner, id: leader.newId(), wall, calendar });
    leader.ask({ kind: "removeSchedule", name: "s", ...owner });
    leader.stepMs = -1_000;
    leader.set({ timing: cron("* * * * *") });
    leader.clock.pass(2_000);
    expect(leader.runs()).toEqual(Array(3).fill("06-01T12:01"));
    expect(new Set(seedsOf(leader)).size).toBe(3);
  });
});

describe("late runs", () => {
  function afterFiveHours(missed: "last" | "none", lateMs: number): Leader {
    const leader = new Leader(noon);
    leader.set({ timing: cron("0 * * * *"), missed });
    leader.kill();
    leader.clock.pass(5 * hour + lateMs);
    leader.elect();
    leader.clock.pass(hour);
    return leader;
  }

  test("after five hours without a master, one run stands for all, and the timeline says so", () => {
    const leader = afterFiveHours("last", 20 * minute);
    expect(leader.runs()).toEqual(["06-01T17:00", "06-01T18:00"]);
    expect(leader.said.slice(1)).toEqual([
      "Schedule s missed its runs from 2027-06-01 13:00:00 UTC up to but not including 2027-06-01 17:00:00 UTC",
    ]);
  });

  test('with missed "none", only a run that is at most a minute late is made', () => {
    expect(afterFiveHours("none", minute).runs()).toEqual(["06-01T17:00", "06-01T18:00"]);
    const leader = afterFiveHours("none", minute + 1);
    expect(leader.runs()).toEqual(["06-01T18:00"]);
    expect(leader.said.at(-1)).toBe(
      "Schedule s skipped its run at 2027-06-01 17:00:00 UTC. It was more than a minute late",
    );
  });

  test("a run stays due if the reserve of a full disk is not for its queue", () => {
    const leader = new Leader(noon);
    leader.set({});
    leader.fullStorage = () => ({ refusal: refuse("journal_full", "Full."), hasReserve: true });
    leader.clock.pass(3.5 * minute);
    expect([leader.runs(), leader.schedule().skipped]).toEqual([[], null]);
    leader.fullStorage = undefined;
    leader.clock.pass(limits.scheduleLookMs);
    expect(leader.runs()).toEqual(["06-01T12:03"]);
  });

  test("runs wait while the journal is full", () => {
    const leader = new Leader(noon);
    leader.set({});
    leader.isFull = true;
    leader.clock.pass(3.5 * minute);
    leader.isFull = false;
    leader.clock.pass(limits.scheduleLookMs);
    expect(leader.runs()).toEqual(["06-01T12:03"]);
  });

  test("a full queue accepts a run", () => {
    const leader = new Leader(noon);
    const queue = { name: "q", namespace: "default", by: "", paused: null, pausedReason: "" };
    leader.ask({ kind: "setQueue", ...queue, settings: { queuedMax: 1 } });
    leader.set({});
    leader.clock.pass(2 * minute);
    expect(leader.runs()).toEqual(["06-01T12:01", "06-01T12:02"]);
  });

  test.each([
    ["last", ["06-01T13:00"]],
    ["none", []],
  ] as const)("a run stays due while memory is full, under the rule %s", (missed, runs) => {
    const leader = new Leader(noon);
    leader.set({ timing: cron("0 * * * *"), missed });
    leader.state.bytes += 2 * limits.stateBytesMax;
    const { batches } = leader;
    leader.clock.pass(hour + 30_000);
    expect([leader.batches, leader.schedule().skipped]).toEqual([batches, null]);
    expect(leader.asked.length).toBeLessThanOrEqual(1 + 30_000 / limits.scheduleLookMs);
    leader.clock.pass(10 * minute);
    leader.state.bytes -= 2 * limits.stateBytesMax;
    leader.clock.pass(limits.scheduleLookMs);
    expect(leader.runs()).toEqual(runs);
  });
});

describe("clocks", () => {
  test("a laptop that wakes makes its run within a second, although its timers stood still", () => {
    const leader = new Leader(noon);
    leader.set({ timing: cron("30 2 * * *") });
    leader.clock.pass(minute);
    leader.stepMs = 20 * hour;
    leader.clock.pass(limits.scheduleLookMs);
    expect(leader.runs()).toEqual(["06-02T02:30"]);
  });

  test("a clock that steps back by up to an hour repeats no run, even across a pause", () => {
    const leader = new Leader(noon);
    leader.set({ timing: every(10 * minute) });
    leader.clock.pass(30 * minute);
    leader.stepMs = -25 * minute;
    leader.clock.pass(minute);
    leader.pause("");
    leader.pause(null);
    leader.clock.pass(34 * minute);
    expect(leader.runs()).toEqual(["06-01T12:10", "06-01T12:20", "06-01T12:30", "06-01T12:40"]);
  });

  test.each(["the same", "the next"])("one wrong year does not silence %s leader", (which) => {
    const leader = new Leader(noon);
    leader.set({ timing: cron("0 * * * *") });
    leader.stepMs = 400 * 24 * hour;
    leader.clock.pass(minute);
    leader.stepMs = 0;
    if (which === "the next") leader.elect();
    leader.clock.pass(hour);
    expect(leader.runs()).toEqual(["07-05T12:00", "06-01T13:00"]);
    expect(leader.said.at(-1)).toMatch(
      /was rescheduled for 2027-06-01 13:00:00 UTC, because the leader's clock/,
    );
  });

  test("a clock that steps back by two hours does not repeat the nightly run", () => {
    const leader = new Leader("2027-06-01T02:29:00Z");
    leader.set({ timing: cron("30 2 * * *") });
    leader.clock.pass(2 * minute);
    leader.stepMs = -2 * hour;
    leader.clock.pass(27 * hour);
    expect(leader.runs()).toEqual(["06-01T02:30", "06-02T02:30"]);
  });

  describe.each([cron("0 * * * *"), every(hour)])("with the timing %j", (timing) => {
    const hours = (...all: number[]) => all.map((one) => `06-01T${one}:00`);

    test.each(["nothing", "an election", "a pause"])(
      "a clock that steps back by hours repeats no run, if %s follows",
      (what) => {
        const leader = new Leader(noon);
        leader.set({ timing });
        leader.clock.pass(4 * hour + minute);
        leader.stepMs = -3.5 * hour;
        if (what === "an election") leader.elect();
        if (what === "a pause") for (const reason of ["", null]) leader.pause(reason);
        leader.clock.pass(5 * hour);
        expect(leader.runs()).toEqual(hours(13, 14, 15, 16, 17));
      },
    );

    test("a corrected clock runs the times that it had jumped over, and no others", () => {
      const leader = new Leader(noon);
      leader.set({ timing });
      leader.clock.pass(hour + minute);
      leader.stepMs = 5 * hour;
      leader.clock.pass(2 * hour);
      leader.stepMs = 0;
      leader.clock.pass(6 * hour);
      expect(leader.runs()).toEqual(hours(13, 18, 19, 20, 16, 17, 21));
    });
  });

  test("a leader that does not know the time zone pauses the schedule, and says why", () => {
    const leader = new Leader(noon);
    leader.set({ timing: cron("* * * * *", "Mars/X") });
    leader.clock.pass(minute);
    expect(leader.runs()).toEqual([]);
    expect(leader.said.at(-1)).toMatch(/was paused: the leader finds no next time/);
  });
});

describe("changes", () => {
  test("the same settings append nothing, and new code keeps the time of the next run", () => {
    const leader = new Leader(noon);
    leader.set({ timing: every(hour) });
    leader.clock.pass(50 * minute);
    expect(leader.set({ timing: every(hour) })).toEqual({ ok: true, changed: false });
    expect(leader.batches).toBe(1);
    leader.set({ timing: every(hour), spec: { ...plainSpec, task: "new" } });
    leader.clock.pass(15 * minute);
    leader.set({ timing: every(10 * minute) });
    leader.clock.pass(10 * minute);
    expect(leader.runs()).toEqual(["06-01T13:00", "06-01T13:15"]);
    expect(leader.jobs()[0]?.spec.task).toBe("new");
  });

  test("a schedule from before a loss waits for the acknowledgement, unlike a new one", () => {
    const leader = new Leader(noon);
    leader.set({ timing: every(10 * minute) });
    leader.ask(lossAt(7, leader.wall));
    leader.clock.pass(minute);
    leader.set({ timing: every(10 * minute) });
    leader.set({ timing: every(30 * minute) }, "new");
    leader.clock.pass(34 * minute);
    expect(leader.runs()).toEqual(["06-01T12:31"]);
    leader.ask({ kind: "acknowledgeLoss", batch: "all" });
    leader.clock.pass(1);
    expect(leader.runs()).toEqual(["06-01T12:31", "06-01T12:30"]);
  });

  test("a time in a lost span gets no run", () => {
    const leader = new Leader(noon);
    leader.set({ timing: every(10 * minute) });
    leader.kill();
    leader.clock.pass(35 * minute);
    leader.ask(lossAt(7, leader.wall));
    leader.elect();
    leader.ask({ kind: "acknowledgeLoss", batch: "all" });
    leader.clock.pass(1);
    expect(leader.schedule().skipped?.why).toContain("lost");
    leader.clock.pass(5 * minute);
    expect(leader.runs()).toEqual(["06-01T12:40"]);
  });

  test("a repeated request does not undo a later one", () => {
    const leader = new Leader(noon);
    const key = { kind: "client", client: "c", n: 1, fingerprint: "" } as const;
    const remove = () => leader.ask({ kind: "removeSchedule", name: "s", ...owner, key });
    leader.set({});
    remove();
    leader.set({});
    expect(remove()).toMatchObject({ ok: true });
    expect(leader.state.schedules.size).toBe(1);
  });

  test("a schedule holds its bundle and its stored input, and gives everything back", () => {
    const leader = new Leader(noon);
    const [bundle, stored] = ["a".repeat(64), "b".repeat(64)];
    const input = { bytes: Buffer.from("1\n"), count: 1, sum: 0, payloads: [stored] };
    const free = () => leader.ask({ kind: "freePayloads", hashes: [bundle, stored] });
    leader.set({ input });
    leader.set({ input, missed: "none" });
    leader.pause("");
    leader.clock.pass(365 * 24 * hour);
    expect(free()).toMatchObject({ freed: [] });
    leader.ask({ kind: "removeSchedule", name: "s", ...owner });
    leader.clock.pass(365 * 24 * hour);
    expect(free()).toMatchObject({ freed: [bundle, stored] });
    expect(leader.state.bytes).toBe(0);
  });

  test("a snapshot has the schedules, and the digest follows each change without rehashing the others", () => {
    const leader = new Leader(noon);
    leader.set({ overlap: "skip" });
    leader.set({ timing: every(hour) }, "other");
    const memory = renewDigestMemory(leader.state);
    digest(leader.state, memory);
    leader.clock.pass(2 * minute);
    leader.pause("why");
    expect([...leader.state.touched.schedules]).toEqual(["s"]);
    const copy = decodeWhole(encodeSnapshot(leader.state));
    expect(digest(leader.state, memory)).toBe(digestOf(copy));
    expect(copy.schedules).toEqual(leader.state.schedules);
    copy.schedules.set("s", { ...leader.schedule(), paused: "" });
    expect(digest(leader.state, memory)).not.toBe(digestOf(copy));
  });

  test("a schedule runs only while its owner has a token that may submit", () => {
    const leader = new Leader(noon);
    const actor = { name: "token" };
    const give = (hash: string, role: "viewer" | "submitter") =>
      leader.ask({ kind: "makeToken", actor, hash, name: "ana", role, invitation: false });
    const end = () => leader.ask({ kind: "endTokens", actor, name: "ana" });
    give("1", "submitter");
    leader.set({}, "s", ana);
    leader.clock.pass(minute);
    end();
    expect(give("2", "viewer")).toMatchObject({ ok: true });
    leader.clock.pass(minute);
    expect(leader.said.at(-1)).toMatch(
      /Its owner, ana, no longer has a token that can submit jobs$/,
    );
    end();
    give("3", "submitter");
    leader.clock.pass(minute);
    expect(leader.runs()).toEqual(["06-01T12:01", "06-01T12:03"]);
    expect(leader.schedule().skipped).toBeNull();
  });
});

describe("overlap", () => {
  /** The first run begins and never ends. Returns how each run stands after three minutes. */
  function afterThree(overlap: "follow" | "replace" | "skip" | "allow", begins = true): string[] {
    const leader = new Leader(noon);
    leader.set({ overlap });
    leader.clock.pass(minute);
    if (begins) for (const job of leader.jobs()) job.startedWall = leader.wall;
    leader.clock.pass(2 * minute);
    return leader
      .jobs()
      .map(({ ended, waitsFor }) => ended || (waitsFor.size > 0 ? "waits" : "free"));
  }

  test("decides what happens while a run goes on", () => {
    expect(afterThree("follow")).toEqual(["free", "cancelled", "waits"]);
    expect(afterThree("replace")).toEqual(["cancelled", "cancelled", "free"]);
    expect(afterThree("skip")).toEqual(["free"]);
    expect(afterThree("allow")).toEqual(["free", "free", "free"]);
  });

  test("a run that waits in a long queue keeps its position", () => {
    expect(afterThree("follow", false)).toEqual(["free"]);
  });

  test("a run that cannot start is replaced once the schedule has been mended", () => {
    const leader = new Leader(noon);
    leader.set({ overlap: "follow" });
    leader.clock.pass(1.5 * minute);
    leader.set({ overlap: "follow", spec: { ...plainSpec, task: "mended" } });
    leader.clock.pass(minute);
    expect(leader.jobs().map(({ ended }) => ended)).toEqual(["cancelled", ""]);
  });

  test("runs that make up for past times do not replace each other", () => {
    const leader = new Leader(noon);
    leader.set({ overlap: "replace" });
    for (const wall of [0, minute]) {
      leader.ask({ kind: "runSchedule", name: "s", ...owner, id: leader.newId(), wall, calendar });
    }
    expect(leader.runs()).toEqual(["01-01T00:00", "01-01T00:01"]);
    expect(leader.jobs().map(({ ended }) => ended)).toEqual(["", ""]);
  });
});
