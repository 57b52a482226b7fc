import { describe, expect, test } from "vitest";
import { noon, Story } from "./story.fixture.ts";

const silence = "it was silent for 15 s";
const noSession = "its process exited (it had no open session)";

describe("a leader that did not resign", () => {
  test("died if it comes back as a new process", async () => {
    const story = new Story("m1", "m2")
      .at(100.1)
      .elected("m2")
      .at(124)
      .joined("m1", { process: 2 });
    expect(await story.kinds()).toEqual([["LeaderLost m1"]]);
    expect(await story.lines()).toEqual([
      "Leader m1 died at 12:01:40. m2 took over after 0.1 s. m1 came back at 12:02:04.",
    ]);
  });

  test("is gone while it is not back, and its absence is no second finding", async () => {
    const story = new Story("m1", "m2").at(102).elected("m2", { gap: 2 });
    story.at(123).alert("MasterAway", "m1", { since: 103 }).at(500);
    expect(await story.kinds()).toEqual([["LeaderLost m1"]]);
    expect(await story.lines()).toEqual([
      "Leader m1 has been down since 12:01:40: it died or became unreachable. m2 took over after 2.0 s.",
    ]);
    expect((await story.incidents())[0]?.until).toBeNull();
  });

  test("is not said to have died if it was replaced because it was isolated", async () => {
    const story = new Story("m1", "m2").at(100.1).elected("m2");
    story.at(100.2).alert("WorkersSilent", "", { since: 95 });
    expect((await story.lines()).join()).toContain("it died or became unreachable");
  });

  test("only stood still if the same process runs again", async () => {
    const story = new Story("m1", "m2").at(102).elected("m2", { gap: 2 }).at(105);
    story.running = { m1: 1, m2: 1 };
    story.alert("EventLoopLag", "m1", { since: 101 });
    expect(await story.kinds()).toEqual([["LeaderSilent m1"]]);
  });

  test("stays a silent one when it is restarted much later, or goes away again", async () => {
    const paused = () => new Story("m1", "m2").at(102).elected("m2", { gap: 2 });
    const brief = paused().at(300).joined("m1", { process: 2 });
    const long = paused().at(200).alert("MasterAway", "m1", { since: 103, until: 140 });
    long.at(300).joined("m1", { process: 2 });
    for (const story of [brief, long]) expect(await story.kinds()).toEqual([["LeaderSilent m1"]]);
    const again = paused().at(420).alert("MasterAway", "m1", { since: 400 });
    again.down = ["m1"];
    expect(await again.kinds()).toEqual([["LeaderSilent m1"], ["MasterAway m1"]]);
  });

  test("is not taken for alive if its absence is recorded late, nor for gone if it dies much later", async () => {
    const story = new Story("m1", "m2").at(102).elected("m2", { gap: 2 });
    story.down = ["m1"];
    expect(await story.at(160).kinds()).toEqual([["LeaderLost m1"]]);
    expect(await story.at(400).kinds()).toEqual([["LeaderSilent m1"]]);
  });

  test.each(["m1", "m2"])(
    "is not blamed for an outage of etcd after which %s leads",
    async (next) => {
      const story = new Story("m1", "m2").at(140).elected(next, { gap: 40 });
      story.running = { m1: 1, m2: 1 };
      expect(await story.kinds()).toEqual([["LeaderSilent m1"]]);
      expect((await story.lines())[0]).toMatch(
        /^No master wrote to the journal for 40 s from 12:01:40/,
      );
    },
  );

  test.each(["m1", "m2"])(
    "went down with all others if %s had to start again to lead",
    async (next) => {
      const story = new Story("m1", "m2", "m3").at(140).elected(next, { gap: 40, process: 2 });
      expect(await story.kinds()).toEqual([["LeaderLost m1"]]);
      expect((await story.lines())[0]).toMatch(
        /^All masters were down from 12:01:40, when m1 was the leader/,
      );
    },
  );

  test("died at an unknown time if it was alone, and its workers' loss belongs to that", async () => {
    const story = new Story("m1").worker("joined", "w1");
    story.at(7_200).elected("m1", { gap: 7_000, process: 2 }).at(7_202).lost("w1", noSession);
    expect(await story.kinds()).toEqual([["LeaderLost m1", "WorkerLost w1"]]);
    expect(await story.lines()).toEqual([
      "Master m1 died between its last batch at 12:03:20 and its restart at 14:00:00. There was no standby.",
    ]);
  });

  test("is still found when the history is gone", async () => {
    const story = new Story("m1", "m2").at(100).elected("m2").at(124).joined("m1", { process: 2 });
    story.hasHistory = false;
    expect(await story.lines()).toEqual([
      "Leader m1 died at 12:01:40. m2 took over. m1 came back at 12:02:04.",
    ]);
  });
});

test("a lone master's death is listed without the history, with the doubt that then remains", async () => {
  const story = new Story("m1").at(100).elected("m1", { process: 2 });
  story.hasHistory = false;
  expect(await story.lines()).toEqual([
    "Master m1 restarted at 12:01:40. It had crashed, unless its version was older than 0.6.0.",
  ]);
});

test("a leader that stalled and kept its term is a silent one, and its slowness is no second finding", async () => {
  const story = new Story("m1", "m2").at(136).alert("JournalSlow", "m1", { since: 101 });
  story.alert("JournalStalled", "m1", { since: 100, until: 135 });
  expect(await story.kinds()).toEqual([["LeaderSilent m1"]]);
  expect(await story.lines()).toEqual([
    "Leader m1 could not write to the journal for 35 s from 12:01:40, so no work was accepted or started.",
  ]);
});

describe("there is no incident for", () => {
  test.each(["m1", "m2"])(
    "a stopped cluster of an older version, after which %s leads",
    async (next) => {
      const old = () => new Story("m1", "m2").at(10).resigned("m1").elected("m2", { isOld: true });
      expect(await old().at(140).elected(next, { gap: 40, process: 2 }).kinds()).toEqual([]);
      // Such a leader would have handed over to a standby that was alive.
      expect(await old().at(140).elected("m1").kinds()).toEqual([["LeaderLost m2"]]);
    },
  );

  test("masters that are stopped at once, of which one is still elected", async () => {
    const handedOver = () => new Story("m1", "m2").at(100).resigned("m1").elected("m2").at(200);
    expect(await handedOver().elected("m1", { gap: 100, process: 2 }).kinds()).toEqual([]);
    expect(await handedOver().elected("m1", { gap: 90, process: 2 }).kinds()).toEqual([
      ["LeaderLost m2"],
    ]);
  });

  test("a hand-over, and a master that is started again", async () => {
    const story = new Story("m1", "m2")
      .at(100)
      .resigned("m1")
      .elected("m2")
      .at(110)
      .joined("m1", { process: 2 });
    expect(await story.kinds()).toEqual([]);
  });

  test("a cluster that was stopped before its workers could say goodbye", async () => {
    const story = new Story("m1").worker("joined", "w1", "w2").at(100).resigned("m1");
    story
      .at(9_000)
      .elected("m1", { process: 2 })
      .lost("w1", "it started anew")
      .worker("joined", "w1");
    expect(await story.at(9_002).lost("w2", noSession).kinds()).toEqual([]);
    // A worker that has joined since is not excused.
    expect(await story.at(9_010).lost("w1", "it started anew").kinds()).toEqual([
      ["WorkerLost w1"],
    ]);
  });

  test("the restart of a lone master whose version never resigned", async () => {
    const story = new Story("m1").at(100).elected("m1", { process: 2, isOld: true });
    expect(await story.lost("w1", "it started anew").kinds()).toEqual([]);
  });

  test("a drained worker that is switched off, and the workers of a drill", async () => {
    const story = new Story().note({
      about: "worker.draining",
      worker: "w1",
      done: true,
      reason: "",
    });
    expect(await story.at(500).lost("w1", silence, 0).lost(":drill-1").kinds()).toEqual([]);
  });
});

describe("one thing is one finding", () => {
  test("a lost worker absorbs its silence, and does not keep the incident open", async () => {
    const story = new Story()
      .at(103)
      .worker("suspect", "w3")
      .at(113)
      .alert("WorkerSilent", "w3", { since: 103 });
    story.at(115).lost("w3", silence).at(140).worker("back", "w3");
    expect(await story.kinds()).toEqual([["WorkerLost w3"]]);
    expect(await story.lines()).toEqual([
      "Worker w3 was lost at 12:01:55: it stopped responding, but its process stayed alive. It came back at 12:02:20.",
    ]);
    expect(await story.incidents()).toMatchObject([
      { since: noon + 103_000, until: noon + 115_000 },
    ]);
  });

  test("a silent zone absorbs the losses that follow when the partition guard is released", async () => {
    const zone = ["w4", "w5", "w6"];
    const story = new Story().at(103).worker("suspect", ...zone);
    story.at(113).alert("WorkersSilent", "", { since: 104 }).at(400);
    for (const id of zone) story.lost(id, silence);
    expect(await story.kinds()).toEqual([["WorkersSilent w4,w5,w6"]]);
  });

  test("workers that die at once share a line, and so do the losses of one worker", async () => {
    const story = new Story()
      .at(100)
      .lost("w2")
      .lost("w1")
      .at(120)
      .lost("w3")
      .worker("joined", "w3");
    expect(await story.at(140).lost("w3").kinds()).toEqual([["WorkerLost w1,w2", "WorkerLost w3"]]);
    expect((await story.incidents())[0]?.findings[1]?.text).toMatch(
      /^Worker w3 was lost 2 times.*not come back/,
    );
  });

  test("a disk that three masters share is full once, and comes before the journal that it slows", async () => {
    const story = new Story("m1", "m2", "m3").at(110).alert("JournalSlow", "m1", { since: 95 });
    for (const id of ["m2", "m1", "m3"]) story.alert("DiskFull", id, { since: 100 });
    expect(await story.kinds()).toEqual([["DiskFull m1,m2,m3", "JournalSlow m1"]]);
  });
});

describe("incidents", () => {
  test.each([
    ["1,200", "JournalSlow m1"],
    ["112", "LeaderSilent m1"],
  ])("with appends of %s ms before a leader's silence begin with %s", async (ms, first) => {
    const text = `The journal of m1 is slow: appends take about ${ms} ms, and up to 2,600 ms.`;
    const story = new Story("m1", "m2").at(80).alert("JournalSlow", "m1", { since: 70, text });
    story.at(102).elected("m2", { gap: 2 }).running = { m1: 1, m2: 1 };
    expect((await story.kinds())[0]?.[0]).toBe(first);
  });

  test("take what begins within a minute, even while an older one goes on", async () => {
    const story = new Story().at(700).alert("QueuePaused", "film", { since: 100 });
    story
      .at(1_000)
      .lost("w1")
      .at(1_070)
      .alert("TaskFailing", "render", { since: 1_059 })
      .lost("w2");
    expect(await story.kinds()).toEqual([
      ["QueuePaused film"],
      ["WorkerLost w1", "TaskFailing render"],
      ["WorkerLost w2"],
    ]);
  });

  test("keep their id when an earlier beginning is recorded later", async () => {
    const story = new Story().at(100).lost("w1");
    const [before] = await story.incidents();
    const after = await story.at(130).alert("DiskFull", "m1", { since: 80 }).incidents();
    expect(after).toMatchObject([{ id: before?.id, since: noon + 80_000, until: null }]);
  });

  test("speak in the past of an alert that has ended", async () => {
    const story = new Story().at(110).alert("WorkerFailing", "w3", { since: 100 });
    expect(await story.lines()).toEqual([
      "Worker w3 is failing tasks that succeed on other workers.",
    ]);
    story.at(200).alert("WorkerFailing", "w3", { since: 100, until: 140 });
    expect(await story.lines()).toEqual([
      "Worker w3 was failing tasks that succeed on other workers for 40 s.",
    ]);
  });

  test("do not say that a master came back when the cluster has only forgotten it", async () => {
    const story = new Story("m1", "m2").at(700).note({ about: "master.left", master: "m2" });
    story.at(760).alert("MasterAway", "m2", { since: 100, until: 699 });
    expect(await story.lines()).toEqual([
      "Master m2 was down for so long that the cluster stopped waiting for it.",
    ]);
  });
});

test("a hosted worker that exits is an incident only if it had tasks, and is not expected back", async () => {
  const loss = {
    about: "worker.lost",
    reason: "its process exited",
    cause: "exit",
    isHosted: true,
  } as const;
  const story = new Story("m1").at(100).note({ ...loss, worker: "shop-1", tasks: 0 });
  story.at(1_000).note({ ...loss, worker: "shop-2", tasks: 3 });
  expect(await story.lines()).toEqual(["Worker shop-2 was lost at 12:16:40: its process exited."]);
});
