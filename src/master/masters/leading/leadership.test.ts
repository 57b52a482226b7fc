import { beforeEach, describe, expect, test } from "vitest";
import type { Effect } from "../../../core/effect.ts";
import { featureLevels } from "../../../core/masters/feature-level.ts";
import type { Leader, State } from "../../../core/state.ts";
import { createState } from "../../../core/state.ts";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { silentLog } from "../../../lib/log.ts";
import type { ArchiveGaps } from "../../../protocol/masters/archive-gaps.ts";
import { limits } from "../../../protocol/limits.ts";
import { Leadership, type LeadershipPorts } from "./leadership.ts";
import type { Standby } from "../peers/peers.ts";

const identity = {
  id: "m2",
  incarnation: "2b",
  addresses: ["http://m2"],
  levels: featureLevels,
} as const;

let clock: HandClock;
let state: State;
let isCandidate: boolean;
let leads: boolean;
let resignedTo: string | null | undefined;
let halted: string;
let doubts: number;
let gaps: ArchiveGaps | undefined;
/** The batches that the next read of the journal finds. */
let inJournal: (() => void)[];
let journalAnswers: boolean;
let standbys: Standby[];
/** The pending calls of `askNamesake`. */
let namesakes: { readonly asked: Leader; readonly done: (answers: boolean) => void }[];
let ports: LeadershipPorts;
let leadership: Leadership;

beforeEach(() => {
  clock = new HandClock();
  state = createState("j");
  [isCandidate, leads, resignedTo, halted] = [false, false, undefined, ""];
  doubts = 0;
  gaps = undefined;
  [inJournal, journalAnswers, standbys, namesakes] = [[], true, [], []];
  for (const id of ["m1", "m2", "m3"]) {
    const about = { incarnation: `${id}a`, addresses: [`http://${id}`], process: null };
    state.masters.set(id, { id, ...about, levels: featureLevels });
  }
  const loop = {
    get leads() {
      return leads;
    },
    get isCandidate() {
      return isCandidate;
    },
    get disputedIndex() {
      return doubts;
    },
    rebuilding: false,
    halted: false,
    goodAt: 0,
    campaign: () => (isCandidate = true),
    withdraw: () => (isCandidate = false),
    resign(to: string | null, done: (resigned: boolean) => void) {
      resignedTo = to;
      done(true);
    },
    peek: <T>(poll: (seen: State) => T) => poll(state),
  };
  ports = {
    gaps: () => gaps,
    clock,
    log: silentLog,
    loop: loop as never, // only the members that Leadership uses
    identity,
    poll(done) {
      for (const found of inJournal.splice(0)) found();
      done(journalAnswers);
    },
    headAt: () => clock.now(),
    live: () => standbys,
    leaderCutMs: () => Infinity,
    askNamesake: (asked, done) => namesakes.push({ asked, done }),
    halt: (why) => (halted = why.message),
    campaigning: () => {},
    survivesStopped: () => true,
  };
  leadership = new Leadership(ports);
});

function leader(id: string, incarnation = `${id}a`): Leader {
  const { term } = state;
  return {
    id,
    incarnation,
    addresses: [`http://${id}`],
    term,
    electedAt: 0,
    electedWall: 0,
    process: null,
  };
}

function follow(...effects: Effect[]): void {
  state.index++;
  leadership.applied(state, effects);
}

function elect(id: string, incarnation?: string): void {
  state.term++;
  state.leader = leader(id, incarnation);
  follow({ kind: "elected" });
}

function answer(answers: boolean): void {
  for (const { done } of namesakes.splice(0)) done(answers);
}

function led(): void {
  state.term = 7;
  state.leader = leader("m1");
  leadership.start();
}

test("a follower halts once a leader that is too old proves to be alive", () => {
  state.masters.set("m1", { ...leader("m1"), levels: [1, 10] });
  led();
  follow();
  expect(halted).toBe("");
  follow();
  expect(halted).toMatch(/^Master m1 is running Skein 0\.10\.0.* Stop all masters/);
});

describe("a follower stands", () => {
  test("out of silence, later by its rank, and not before it has looked once more (L3)", () => {
    led();
    clock.pass(limits.standAfterMs - 100);
    expect(isCandidate).toBe(false);
    inJournal.push(() => follow());
    clock.pass(200);
    expect(isCandidate).toBe(false); // there was news
    clock.pass(limits.standAfterMs + 100);
    expect(isCandidate).toBe(true);
  });

  test("against an isolated leader although that keeps appending, until it is reached again (L8)", () => {
    led();
    leadership.challenge(true);
    for (let batch = 0; batch < 3; batch++) follow();
    expect(isCandidate).toBe(true);
    leadership.challenge(false);
    expect(isCandidate).toBe(false);
  });

  test("of a higher rank only after those before it", () => {
    led();
    state.leader = leader("m3"); // m1 goes first
    clock.pass(limits.standAfterMs + limits.rankMs / 2);
    expect(isCandidate).toBe(false);
    clock.pass(limits.rankMs);
    expect(isCandidate).toBe(true);
  });

  test("not while the journal does not answer: then the leader cannot either", () => {
    led();
    journalAnswers = false;
    clock.pass(10_000);
    expect(isCandidate).toBe(false);
  });

  test("not for a silence that was its own stall (L7)", () => {
    led();
    clock.stall(30_000);
    clock.pass(200);
    expect(isCandidate).toBe(false);
  });

  test("not when a pause of both masters has ended just before its time (L7)", () => {
    led();
    clock.stall(limits.standAfterMs - 10);
    clock.pass(limits.renewMs);
    expect(isCandidate).toBe(false);
  });

  test("as promptly after a long sleep, in which it has woken only once per renewal", () => {
    led();
    for (let renewals = 0; renewals < 100; renewals++) {
      clock.pass(limits.renewMs);
      follow();
    }
    expect(clock.wakeUps).toBeLessThanOrEqual(100);
    clock.pass(limits.standAfterMs);
    expect(isCandidate).toBe(true);
  });

  test("after silence if it has led before, although a leader has no timer", () => {
    leads = true;
    led();
    clock.pass(60_000);
    expect(clock.wakeUps).toBe(0);
    leads = false;
    leadership.rebuilt(state);
    clock.pass(limits.standAfterMs);
    expect(isCandidate).toBe(true);
  });

  test("at once when the leader's process is gone, once a term (L4)", () => {
    led();
    clock.pass(limits.termMinMs);
    leadership.gone(6);
    expect(isCandidate).toBe(false);
    leadership.gone(7);
    expect(isCandidate).toBe(true);
  });

  test("not when that one turns out to have resigned: whom it named goes first", () => {
    led();
    clock.pass(limits.termMinMs);
    inJournal.push(() => {
      state.leader = null;
      follow({ kind: "resigned", from: "m1", to: "m3" });
    });
    leadership.gone(7);
    expect(isCandidate).toBe(false);
  });

  test("not for connections that flap in a term that has only just begun", () => {
    led();
    leadership.gone(7);
    expect(isCandidate).toBe(false);
  });

  test("at once when it was asked to lead on, the others after it (L6)", () => {
    led();
    state.leader = null;
    follow({ kind: "resigned", from: "m1", to: "m2" });
    expect(isCandidate).toBe(true);
  });

  test("after who was asked to, if that one does not", () => {
    led();
    state.leader = null;
    follow({ kind: "resigned", from: "m1", to: "m3" });
    expect(isCandidate).toBe(false);
    clock.pass(limits.resignedMs + 100);
    expect(isCandidate).toBe(true);
  });

  test("at once when it starts and was the leader, or nobody ever was (L4)", () => {
    state.term = 3;
    state.leader = leader("m2", "2a");
    leadership.start();
    answer(false);
    expect(isCandidate).toBe(true);
  });

  test("last of all while it disputes the leader's state, so that whoever agrees goes first (L10)", () => {
    led();
    doubts = 5;
    clock.pass(limits.termMinMs);
    leadership.gone(7);
    follow({ kind: "resigned", from: "m1", to: "m2" });
    clock.pass(limits.standAfterMs + 2 * limits.rankMs);
    expect(isCandidate).toBe(false);
    clock.pass(limits.doubtMs);
    expect(isCandidate).toBe(true);
  });

  test("at once in a journal in which no term has begun", () => {
    leadership.start();
    expect(isCandidate).toBe(true);
  });
});

describe("a candidate gives up", () => {
  test("as soon as another is elected", () => {
    led();
    clock.pass(limits.termMinMs);
    leadership.gone(7);
    elect("m3");
    expect(isCandidate).toBe(false);
  });

  test("on any news if it stood out of silence", () => {
    led();
    clock.pass(limits.standAfterMs + 100);
    follow();
    expect(isCandidate).toBe(false);
  });

  test("when a leader that was taken for gone appends a second time: one was on its way (J4)", () => {
    led();
    clock.pass(limits.termMinMs);
    leadership.gone(7);
    follow();
    expect(isCandidate).toBe(true);
    follow();
    expect(isCandidate).toBe(false);
  });
});

test("a master stands although one of another cluster refuses it at the dead leader's address", () => {
  led();
  leadership.refused("foreign_journal");
  clock.pass(10_000);
  expect(isCandidate).toBe(true);
});

describe("a master never stands", () => {
  test("when what may be written is beyond what it can read (L11)", () => {
    state.featureLevel = featureLevels[1] + 1;
    led();
    clock.pass(10_000);
    expect(isCandidate).toBe(false);
  });

  test("when the leader has refused it", () => {
    led();
    leadership.refused("protocol_version");
    clock.pass(10_000);
    expect(isCandidate).toBe(false);
  });

  test("beside another process of its id that answers: it halts and names both", () => {
    led();
    elect("m2", "2x");
    expect([isCandidate, halted]).toEqual([false, ""]);
    answer(true);
    expect(isCandidate).toBe(false);
    expect(halted).toMatch(
      /two processes are running as master m2: this one at http:\/\/m2, and another at .*, which is still responding/,
    );
  });
});

describe("an `elected` of this master's id that is not its own", () => {
  test("is of an earlier life when nobody answers, whatever boot, host or process it names", () => {
    led();
    elect("m2", "2x");
    answer(false);
    expect([isCandidate, halted]).toEqual([true, ""]);
  });

  test("is forgotten when another has been elected before anybody has answered", () => {
    led();
    elect("m2", "2x");
    elect("m3");
    answer(false);
    expect([isCandidate, halted]).toEqual([false, ""]);
  });

  test("is of another living process when it came after its own, though nobody can reach that one", () => {
    led();
    elect("m2", "2b");
    elect("m2", "2x");
    expect(namesakes).toEqual([]);
    expect([isCandidate, halted]).toEqual([
      false,
      expect.stringContaining("was elected after this one"),
    ]);
  });
});

describe("a master without standbys", () => {
  test("resigns when it is stopped, so that the stop does not look like a crash (X16)", () => {
    led();
    leads = true;
    leadership.leave(() => {});
    expect(resignedTo).toBe(null);
  });

  test.each([
    ["stands at once after its restart", "m2a", true],
    ["waits for its turn if it was another master that resigned", "m1a", false],
  ])("%s", (_, incarnation, atOnce) => {
    state.term = 7;
    state.elections.push({ term: 7, index: 1, incarnation });
    leadership.start();
    expect(isCandidate).toBe(atOnce);
  });
});

describe("a leader that steps down", () => {
  const standby = (id: string, applied: number, doubts = 0): Standby => ({
    ...{ id, incarnation: "1", addresses: [], version: "1", levels: featureLevels, clockMs: 0 },
    ...{ applied, watermark: 0, snapshot: 0, doubts },
  });

  test("asks the one that is furthest and does not dispute its state", () => {
    led();
    leads = true;
    standbys = [standby("m1", 5), standby("m3", 9, 4), standby("m4", 7)];
    leadership.stepDown(null, () => {});
    expect(resignedTo).toBe("m4");
  });

  test("prefers a complete archive, and never asks a standby that awaits a repair", () => {
    const missing = [{ first: 1, last: 2 }];
    led();
    leads = true;
    standbys = [{ ...standby("m1", 9), gaps: { missing, repair: "running" } }];
    leadership.stepDown("m1", () => {});
    expect(resignedTo).toBe(undefined);
    standbys = [{ ...standby("m1", 9), gaps: { missing, repair: "impossible" } }, standby("m3", 5)];
    leadership.stepDown(null, () => {});
    expect(resignedTo).toBe("m3");
  });

  test("stays when nobody stands by, and says so", () => {
    led();
    leads = true;
    let answer: object = {};
    leadership.stepDown("m9", (given) => (answer = given));
    expect(resignedTo).toBe(undefined);
    expect(answer).toMatchObject({
      ok: false,
      code: "conflict",
      message: expect.stringContaining("m9 is not a standby"),
    });
  });
});

describe("a master whose archive has a gap (A11)", () => {
  const missing = [{ first: 5, last: 9 }];

  test("does not stand during a repair", () => {
    gaps = { missing, repair: "running" };
    led();
    clock.pass(10 * limits.catchUpMs);
    expect(isCandidate).toBe(false);
  });

  test("waits for a master that may have the batches, but not forever", () => {
    gaps = { missing, repair: "pending" };
    led();
    follow({ kind: "resigned", from: "m1", to: "m2" });
    clock.pass(limits.catchUpMs);
    expect(isCandidate).toBe(false);
    clock.pass(2 * limits.standAfterMs);
    expect(isCandidate).toBe(true);
  });

  test("stands as usual if no master has them", () => {
    gaps = { missing, repair: "impossible" };
    led();
    follow({ kind: "resigned", from: "m1", to: "m2" });
    expect(isCandidate).toBe(true);
  });
});

describe("where a live leader may be out of reach", () => {
  test("a standby runs only once the silence has no excuse", () => {
    let isExcused = true;
    leadership = new Leadership({ ...ports, excusesSilence: () => isExcused });
    led();
    clock.pass(2 * limits.standAfterMs);
    expect(isCandidate).toBe(false);
    isExcused = false;
    clock.pass(100);
    expect(isCandidate).toBe(true);
  });

  test.for([
    { hasResigned: true, isBehindRouter: true, counts: true },
    { hasResigned: false, isBehindRouter: true, counts: false },
    { hasResigned: false, isBehindRouter: false, counts: true },
  ])(
    "a refused connection counts unless this master was deposed behind a router: %o",
    ({ hasResigned, isBehindRouter, counts }) => {
      leadership = new Leadership({ ...ports, isBehindRouter, excusesSilence: () => false });
      led();
      elect(identity.id, identity.incarnation);
      if (hasResigned) follow({ kind: "resigned", from: identity.id, to: "m1" });
      elect("m1");
      clock.pass(limits.termMinMs);
      leadership.gone(state.term);
      expect(isCandidate).toBe(counts);
    },
  );
});

test.each([
  ["m1", "m1a", true],
  ["m2", "2b", false],
])("only a lost campaign is logged as abandoned: %s wins", (id, incarnation, isLost) => {
  const said: string[] = [];
  leadership = new Leadership({
    ...ports,
    log: { ...silentLog, info: (text) => void said.push(text) },
  });
  leadership.start();
  expect(isCandidate).toBe(true);
  elect(id, incarnation);
  expect([isCandidate, said.includes("campaign abandoned")]).toEqual([false, isLost]);
});
