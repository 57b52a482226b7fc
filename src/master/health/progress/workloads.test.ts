// What the status says about hard stalls and about healthy workloads that resemble them, with the default limits.
//
// A row lists every change of the status in its first 18 minutes, by level, second and alert. Work begins in second 1.
// The times are those of the checks, so they leave out the delay with which an alert is shown and journaled.
// There is no database here, so the rows marked "given" begin with what a master would have measured.

import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { appWorker, manifestOf } from "../../../core/apps/apps.fixture.ts";
import { command, needs } from "../../../core/flows/flows.fixture.ts";
import { ordered } from "../../../core/settling/settling.fixture.ts";
import type { Job } from "../../../core/state.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import type { GivenOptions } from "../../../protocol/model/apps.ts";
import type { OutboxFacts } from "../../controllers/outbox/drain.ts";
import { LatencyWatch } from "../metrics/latency-watch.ts";
import { checkOutbox } from "../alerts/check-outbox.ts";
import { checkOwnMaster } from "../alerts/check-self.ts";
import { app, fails, hangs, quick, takes, Workload, type Script } from "./workload.fixture.ts";

type SetUp = (w: Workload) => unknown;
type Row = [name: string, changes: string, ...setUp: SetUp[]];

const minute = 60_000;
const held = ordered();
const limited = { concurrency: { key: "customer", limit: 1 } };
const debounce = { unique: "user", delayMs: 5_000 };
const latest = { unique: "user", overlap: "replace" } as const;
const tries = (attempts: number) => ({ retry: { attempts } });
const timeout = (minutes: number) => ({ timeouts: { runMs: minutes * minute } });

// Workers

const fresh: SetUp = (w) => w.host({}, app);
const taught: SetUp = (w) => w.history();
const hosted: SetUp = (w) => [fresh(w), taught(w)];
const places =
  (count: number): SetUp =>
  (w) => [w.host({ queues: { default: count } }, app), taught(w)];
const taskLimit =
  (count: number): SetUp =>
  (w) => [w.host({ tasks: { sync: count } }, app), taught(w)];
const processes =
  (manifest = app): SetUp =>
  (w) => [appWorker(w, "w1", manifest, { amounts: { cpu: 2_000 } }), taught(w)];
const stop: SetUp = (w) => w.stop();
const restart: SetUp = (w) => [stop(w), fresh(w)];

// Traffic

const each =
  (seconds: number, setUp: SetUp): SetUp =>
  (w) =>
    w.every(seconds, () => setUp(w));
const at =
  (second: number, setUp: SetUp): SetUp =>
  (w) =>
    w.after(second, () => setUp(w));
const jobs =
  (...many: Parameters<Workload["many"]>): SetUp =>
  (w) =>
    w.many(...many);
const others = each(3, jobs(1, quick));
const flow =
  (script?: Script, given?: GivenOptions): SetUp =>
  (w) => [w.many(31, script, given), w.every(5, () => w.add(script, given))];
const followed =
  (script: Script, given: GivenOptions): SetUp =>
  (w) => [w.add(script, given), w.add(quick, given)];
const allDo =
  (script: Script): SetUp =>
  (w) =>
    (w.script = script);
const map =
  (scriptOf: (task: number) => Script): SetUp =>
  (w) => {
    w.join("w1", { cpu: 2_000 });
    w.script = (run) => scriptOf(run.task)(run, w);
    w.submit({ tasks: 100, spec: command });
  };
const twoInputs = (script: Script) => map((task) => (task === 31 || task === 33 ? script : quick));

// Handlers

const prints = takes(Infinity, { sign: "output" });
const waits =
  (type: "sleep" | "wait", ms: number): Script =>
  ({ job, attempt }, w) => {
    if (attempt > 1) return { end: "succeeded" };
    w.record(job, { type, name: "pause", ms });
    return { end: "suspended" };
  };
const awaitsEvent = waits("wait", 1_440 * minute);
const invokes =
  (script: Script, policy: Pick<GivenOptions, "retry"> = {}): Script =>
  ({ job, attempt }, w) => {
    if (attempt > 1) return { end: "succeeded" };
    const child = w.invoked(job, "call", {
      task: "sync",
      queue: "default",
      code: { ...job.spec.code, ...policy },
    });
    w.scripts.set(child.number, script);
    w.record(job, { type: "child", name: "call", value: child.id });
    return { end: "suspended" };
  };
const doing =
  (act: (w: Workload, job: Job, seconds: number) => unknown, script: Script): Script =>
  (run, w) => {
    act(w, run.job, run.seconds);
    return script(run, w);
  };
const steps = (duration: number) =>
  doing(
    (w, job, seconds) =>
      seconds % 2 === 0 && w.record(job, { type: "value", name: `page ${seconds}`, value: "1" }),
    takes(duration),
  );
const beginsOnce = doing(
  (w, job, seconds) => seconds === 0 && w.record(job, { type: "started", name: "post", value: "" }),
  hangs,
);
const reportsProgress: Script = (run, w) =>
  takes(180, { percent: Math.floor(run.seconds / 20) })(run, w);
const stepTimesOut: Script = ({ seconds }) =>
  seconds < 25 ? { stepTimeoutMs: 20_000 } : { end: "error", error: { name: "TimeoutError" } };
const defers: Script = () => ({
  end: "retryLater",
  error: { fields: { afterMs: minute, pauseKey: true } },
});

// Faults

const news =
  (said: "silent" | "heard"): SetUp =>
  (w) =>
    w.ask({
      kind: "workerNews",
      worker: 1,
      incarnation: w.workerOf(1).info.incarnation,
      news: said,
    });
const outbox =
  (facts: Partial<OutboxFacts>): SetUp =>
  (w) =>
    (w.own = () =>
      checkOutbox({ schema: "skein", refused: undefined, failure: undefined, ...facts }));
const appendsTake =
  (ms: number): SetUp =>
  (w) => {
    const [appends, from] = [new LatencyWatch(pastLimits.journalSlowMs), w.clock.now()];
    w.every(1, () => appends.poll(w.clock.now(), Math.min(ms, w.clock.now() - from)));
    const archive = { failure: undefined, watermark: 0, queuedBytes: 0 };
    const sound = {
      index: 0,
      folderFailure: undefined,
      archive,
      warnings: [],
      share: 0,
      space: undefined,
      lag: undefined,
    };
    w.own = () =>
      checkOwnMaster({
        ...sound,
        id: "m1",
        leads: true,
        now: w.clock.now(),
        slowAppends: appends.period,
      });
  };
const earlierHang: SetUp = (w) => [w.many(60, takes(180)), w.run(300)];
const pause =
  (isOn: boolean): SetUp =>
  (w) =>
    w.setQueue({}, isOn, "default");
const cancelOldest: SetUp = (w) => w.cancel(w.job(Math.min(...w.workerOf(1).active.keys())));

const paged = "warn 61, bad 601 WorkStalled";
const slow = (seconds: number) => `warn 61, ok ${seconds + 1}`;

const stalls: Row[] = [
  ["an exhausted connection pool", paged, hosted, jobs(5, fails), flow(hangs)],
  [
    "a once step that hangs",
    paged,
    (w) => appWorker(w, "w1", app, { protocol: 8 }),
    taught,
    flow(beginsOnce),
  ],
  ["a setup that hangs after a restart", paged, hosted, restart, flow(hangs)],
  ["app processes that hang", paged, processes(), flow(hangs)],
  [
    "hung jobs beside busy ones in one process",
    paged,
    processes(manifestOf([{ name: "sync", perSlot: 10 }])),
    jobs(10, hangs, { concurrency: { key: "crm", limit: 2 } }),
    others,
  ],
  ["commands at a prompt", paged, twoInputs(hangs)],
  ["a new task that hangs", "bad 901 WorkStalled", fresh, flow(hangs)],
  [
    "an undo that hangs under an ordered key",
    "bad 901 WorkStalled",
    (w) => w.join("w1", { cpu: 2_000 }),
    allDo(({ job }) => (job.spec.undoOf ? {} : { end: "error" })),
    (w) => [w.submit({ spec: { undo: true, ...held } }), w.submit({ spec: held })],
  ],
  ["a hang with a restart every 50 s", paged, hosted, flow(hangs), each(50, restart)],
  [
    "a scheduled run that waits forever",
    "warn 81, bad 621 ScheduleStopped",
    hosted,
    (w) => w.schedule(20),
    allDo(awaitsEvent),
  ],
  [
    "a misspelled outbox row (given)",
    "bad 1 OutboxWaits",
    hosted,
    outbox({
      refused: { rows: 1, setAside: 0, task: "mial", ageMs: 0, code: "not_found", error: "" },
    }),
  ],
  ["a locked outbox row (given)", "bad 1 OutboxWaits", hosted, outbox({ failure: "lock timeout" })],
  [
    "a blocked event loop in the only instance",
    "warn 5 NoWorker, bad 605 TaskDown",
    hosted,
    flow(hangs),
    at(5, news("silent")),
    at(30, (w) => w.lose(1)),
  ],
  // The engine then reports its own failure too, which is bad. That needs PostgreSQL.
  ["locked journal tables (given)", "warn 21 JournalSlow", hosted, appendsTake(Infinity)],
  [
    "an app whose module never loads",
    "warn 1 NoWorker, bad 601 TaskDown",
    processes(),
    stop,
    flow(),
  ],
  [
    "a renamed task",
    "warn 1 NothingFits, bad 601 TaskDown",
    hosted,
    stop,
    jobs(31),
    (w) => w.host({}, manifestOf(["renamed"], "v2")),
  ],
  [
    "a renamed queue",
    "warn 1 NothingFits, bad 601 TaskDown",
    (w) => appWorker(w, "w1", app, { takes: { queues: ["default"] } }),
    taught,
    flow(quick, { queue: "email" }),
  ],
  ["a queue that is left paused", "warn 1 QueuePaused", hosted, pause(true), flow()],
  [
    "a slow database (given)",
    "warn 21 JournalSlow",
    hosted,
    appendsTake(2_000),
    each(2, jobs(1, steps(10))),
  ],
  ["every attempt times out", paged, hosted, flow(hangs, { ...tries(5), ...timeout(1) })],
  [
    "a step that ignores its timeout",
    "warn 51 TaskFailing, bad 601 WorkStalled",
    hosted,
    flow(stepTimesOut, tries(5)),
  ],
  ["nine of ten permits hung", "warn 61", hosted, jobs(9, hangs), each(1, jobs(1, takes(2)))],
  [
    "a few hung jobs, which in time take every permit",
    "warn 61, bad 1005 WorkStalled",
    hosted,
    jobs(1, hangs),
    each(45, jobs(1, hangs)),
  ],
  [
    "a webhook without a worker",
    "warn 1 NothingFits",
    hosted,
    (w) => w.submit({ spec: { code: { kind: "webhook" }, ...needs({}) } }),
  ],
  ["a function that logs while it is stuck", paged, hosted, flow(prints)],
  ["a command that prints while it is stuck", paged, map((task) => (task < 30 ? quick : prints))],
  ["a hang within timeouts.run", paged, hosted, flow(hangs, { ...tries(5), ...timeout(60) })],
  [
    "a used-up quota",
    paged,
    hosted,
    flow(defers, { ...tries(5), concurrency: { key: "llm", limit: 5 } }),
  ],
  ["a second hang", paged, hosted, places(50), earlierHang, jobs(100, hangs)],
  [
    "a starved priority",
    "warn 60",
    fresh,
    (w) => w.history(20, takes(10)),
    jobs(25, takes(10), { priority: 10 }),
    each(1, jobs(1, takes(10), { priority: 10 })),
    jobs(51),
  ],
  [
    "endless retries under an ordered key",
    paged,
    hosted,
    followed(fails, { ...held, ...tries(1_000) }),
    others,
  ],
  [
    "a hung job behind which a debounce keeps being replaced",
    "warn 65, bad 605 WorkStalled",
    hosted,
    jobs(1, hangs, debounce),
    each(30, jobs(1, hangs, debounce)),
  ],
  [
    "hung jobs that keep replacing each other",
    "warn 90, bad 630 WorkStalled",
    hosted,
    jobs(1, hangs, latest),
    each(30, jobs(1, hangs, latest)),
  ],
  [
    "jobs that advance, but are always replaced before they finish",
    "warn 150",
    hosted,
    jobs(1, steps(Infinity), latest),
    each(30, jobs(1, steps(Infinity), latest)),
  ],
  [
    "parents that are always replaced while their child hangs",
    "warn 150",
    hosted,
    jobs(1, invokes(hangs), latest),
    each(30, jobs(1, invokes(hangs), latest)),
  ],
  [
    "a caller that cancels its hung job and enqueues another",
    "warn 265",
    hosted,
    each(45, (w) => {
      const job = w.add(hangs);
      w.after(40, () => w.cancel(job));
    }),
  ],
  // These three look like a queue that moves and like legitimate waits, so they are not reported.
  ["a provider that is 800 times slower", "", hosted, flow(takes(40)), each(2, jobs(1, takes(40)))],
  ["an event that nobody sends, under an ordered key", "", hosted, flow(awaitsEvent, held)],
  [
    "a deadlock through an event",
    "",
    hosted,
    jobs(
      3,
      doing((w) => w.add(quick, held, "other"), awaitsEvent),
      held,
    ),
  ],
];

const healthy: Row[] = [
  [
    "drafts that are replaced while they await an event",
    "",
    hosted,
    each(30, jobs(1, awaitsEvent, latest)),
  ],
  [
    "a bulk cancel of running jobs",
    "",
    hosted,
    (w) => {
      const all = w.many(10, hangs);
      w.after(30, () => all.forEach((job) => w.cancel(job)));
    },
  ],
  [
    "a debounce that is slower than its enqueues",
    "",
    hosted,
    each(8, jobs(1, takes(40), debounce)),
  ],
  ["a debounce that is postponed forever", "", hosted, each(3, jobs(1, quick, debounce))],
  [
    "bursts of jobs that replace each other",
    "",
    hosted,
    each(100, (w) => [0, 15, 30].map((s) => w.after(s + 1, () => w.add(takes(20), latest)))),
  ],
  [
    "a slow job after a burst of debounces",
    "warn 65, ok 905",
    hosted,
    jobs(3, takes(900), debounce),
  ],
  [
    "rolling deploys and a new leader",
    "",
    fresh,
    each(2, jobs(1, waits("sleep", 20_000))),
    each(2, jobs(1, takes(4))),
    each(60, restart),
    at(270, (w) => w.failOver()),
  ],
  [
    "17 minutes at the limit",
    "",
    fresh,
    jobs(105, (run, w) => takes(80 + (run.job.number % 5) * 10)(run, w)),
  ],
  [
    "a rate",
    "",
    hosted,
    jobs(500, quick, {
      concurrency: { key: "api", limit: 100, rate: { count: 1, perMs: 90_000 } },
    }),
  ],
  [
    "500 sleepers",
    "",
    hosted,
    jobs(500, waits("sleep", 3 * minute)),
    followed(waits("sleep", 3 * minute), held),
  ],
  [
    "a first nightly report",
    "",
    hosted,
    (w) => w.add(quick, { after: [{ job: w.add(takes(600), {}, "other").id, mode: "all" }] }),
    others,
  ],
  ["a slow job with ctx.progress", "", hosted, followed(reportsProgress, limited)],
  [
    "a slow job with timeouts.run",
    slow(180),
    hosted,
    followed(takes(180), { ...limited, ...timeout(10) }),
  ],
  ["a slow job with nothing behind it", slow(180), hosted, jobs(1, takes(180)), others],
  ["a burst of 2,500", "", hosted, jobs(2_500, takes(1))],
  [
    "no worker while all jobs are delayed",
    "warn 1, ok 180",
    hosted,
    jobs(20, quick, { delayMs: 200_000 }),
    stop,
    at(180, fresh),
  ],
  ["a gap of 45 s in a deploy", "warn 3 NoWorker, ok 45", hosted, others, stop, at(45, fresh)],
  [
    "a synchronous export in one of two instances",
    "warn 5 WorkerSilent, ok 25",
    hosted,
    jobs(1, takes(25)),
    fresh,
    others,
    at(5, news("silent")),
    at(25, news("heard")),
  ],
  ["one big customer with a limit of 1", slow(180), hosted, followed(takes(180), limited), others],
  [
    "a long LLM call in a child",
    slow(150),
    fresh,
    (w) => w.history(40, takes(5)),
    jobs(1, invokes(takes(150)), {}, "other"),
    each(5, jobs(1, invokes(takes(4)), {}, "other")),
  ],
  ["two large uploads", slow(150), twoInputs(takes(150))],
  [
    "a step within its own timeout",
    slow(150),
    hosted,
    followed(takes(150, { stepTimeoutMs: 10 * minute }), held),
  ],
  ["a hosted job's busy subprocess", slow(150), taskLimit(1), followed(takes(150), {})],
  [
    "an import that uses console.log",
    slow(150),
    hosted,
    followed(takes(150, { sign: "output" }), limited),
  ],
  [
    "a job that keeps enqueuing",
    slow(150),
    hosted,
    followed(
      doing((w) => w.add(quick, {}, "other"), takes(150)),
      limited,
    ),
  ],
  ["a schedule's long run", "", hosted, (w) => w.schedule(30, timeout(10)), allDo(steps(180))],
  // The one false page: nothing tells this from a new task that hangs.
  [
    "a first backfill of 17 minutes",
    "bad 901 WorkStalled, ok 1021",
    fresh,
    jobs(1, invokes(takes(1_020)), {}, "other"),
  ],
];

const postponed = "warn 61, bad 901 WorkStalled";
const retried = {
  retry: { attempts: 1_000, backoffMs: 1_000, backoffMaxMs: minute, finalErrors: [] },
};
const longBackoff = { retry: { attempts: 2, backoffMs: 120 * minute, backoffMaxMs: 120 * minute } };

const rules: Row[] = [
  [
    "a queue sets its own bound",
    "warn 61, bad 121 WorkStalled",
    hosted,
    (w) => w.setQueue({ stallAfterMs: 2 * minute }, null, "default"),
    flow(hangs),
  ],
  [
    "a timeout postpones the page of a key, once",
    postponed,
    hosted,
    followed(hangs, { ...held, ...tries(5), ...timeout(15) }),
  ],
  [
    "a step's timeout does too",
    postponed,
    hosted,
    followed(takes(Infinity, { stepTimeoutMs: 15 * minute }), held),
  ],
  [
    "a timeout postpones the page of a task's limit",
    postponed,
    taskLimit(3),
    flow(hangs, timeout(15)),
  ],
  [
    "a timeout postpones the page of a single permit",
    postponed,
    places(1),
    flow(hangs, timeout(15)),
  ],
  ["a cancel does not end a page", paged, hosted, flow(hangs), at(700, cancelOldest)],
  [
    "constant cancels do not prevent it",
    paged,
    hosted,
    flow(hangs, limited),
    each(7, cancelOldest),
  ],
  [
    "a repeated percentage does not count as progress",
    paged,
    hosted,
    flow(takes(Infinity, { percent: 10 })),
  ],
  ["CPU use is an advance", "", processes(), flow(takes(Infinity, { sign: "cpu" }))],
  [
    "an advance ends a page",
    `${paged}, ok 700`,
    hosted,
    allDo(hangs),
    flow(),
    at(700, allDo(quick)),
  ],
  [
    "a page outlasts its attempts and its leader",
    `${paged}, ok 900`,
    hosted,
    allDo(hangs),
    flow(),
    each(50, restart),
    at(720, (w) => w.failOver()),
    at(900, allDo(quick)),
  ],
  [
    "a schedule's page outlasts its leader",
    "warn 61, bad 601 ScheduleStopped, ok 901",
    hosted,
    (w) => w.schedule(10),
    allDo(hangs),
    at(720, (w) => w.failOver()),
    at(900, allDo(steps(2_000))),
  ],
  [
    "a paused queue stops the clock",
    "warn 61, bad 801 WorkStalled",
    hosted,
    followed(hangs, limited),
    at(100, pause(true)),
    at(300, pause(false)),
  ],
  [
    "the parent of a job in a backoff is not stalled",
    "",
    hosted,
    jobs(1, invokes(fails, retried), {}, "other"),
    others,
  ],
  [
    "work that arrives behind a long backoff is",
    "warn 160, bad 700 WorkStalled",
    hosted,
    jobs(1, fails, { ...held, ...longBackoff }),
    at(100, jobs(1, quick, held)),
  ],
  [
    "a chain of dependents advances with its first job",
    "",
    hosted,
    (w) => {
      for (let n = 0, last = w.add(takes(40)); n < 25; n++)
        last = w.add(takes(40), { after: [{ job: last.id, mode: "all" }] });
    },
  ],
  ["an ordered key advances with each of its jobs", "", hosted, jobs(30, takes(40), held)],
  [
    "a task that has become slow is learned",
    "",
    places(1),
    jobs(20, takes(100)),
    (w) => w.run(800),
  ],
];

const scheduled =
  (...schedule: Parameters<Workload["schedule"]>): SetUp =>
  (w) => [hosted(w), w.schedule(...schedule)];
const passes =
  (seconds: number): SetUp =>
  (w) =>
    w.run(seconds);
const stopped = "warn 61, bad 601 ScheduleStopped";
const oneTry = (minutes: number) => ({ ...tries(1), ...timeout(minutes) });
const sleepsThenWorks: Script = (run, w) =>
  (run.attempt > 1 ? takes(5) : waits("sleep", 11 * minute))(run, w);

// A clock begins with the first time that is blocked, and pauses between runs, so some rows are one interval later.
const schedules: Row[] = [
  ["a second hang", stopped, scheduled(10), allDo(takes(895)), passes(900), allDo(hangs)],
  ["every run times out", stopped, scheduled(10, oneTry(2)), allDo(hangs)],
  ["a step times out in every run", stopped, scheduled(10, tries(1)), allDo(stepTimesOut)],
  [
    "a timeout postpones the page, once",
    "warn 61, bad 731 ScheduleStopped",
    scheduled(10, oneTry(12)),
    allDo(hangs),
  ],
  [
    "a finished run ends the page",
    `${stopped}, ok 700`,
    scheduled(10, oneTry(2)),
    allDo(hangs),
    at(700, allDo(quick)),
  ],
  ["a run that advances until its timeout", "", scheduled(50, oneTry(12)), allDo(steps(2_000))],
  ["runs that always sleep", "", scheduled(10), allDo(sleepsThenWorks), passes(700)],
  ["a run that only logs", stopped, scheduled(10), allDo(prints)],
  [
    "a run that retries forever",
    "warn 71, bad 611 ScheduleStopped",
    scheduled(10, retried),
    allDo(fails),
    others,
  ],
];

const variants: Row[] = [
  ["a child that only logs", paged, hosted, jobs(1, invokes(prints), {}, "other"), others],
  ["a grandchild that hangs", paged, hosted, jobs(1, invokes(invokes(hangs)), {}, "other"), others],
  [
    "a child that retries forever under its parent's key",
    paged,
    hosted,
    followed(invokes(fails, retried), held),
    others,
  ],
  [
    "a dependency that retries forever",
    paged,
    hosted,
    (w) => w.add(quick, { after: [{ job: w.add(fails, retried).id, mode: "all" }] }),
    others,
  ],
  [
    "every job of a key times out",
    paged,
    hosted,
    flow(hangs, { ...limited, ...oneTry(0.5) }),
    others,
  ],
  [
    "every job of an ordered key times out",
    paged,
    hosted,
    flow(hangs, { ...held, ...oneTry(0.5) }),
    others,
  ],
  [
    "a hang under a key with a rate",
    paged,
    hosted,
    flow(hangs, { concurrency: { ...limited.concurrency, rate: { count: 10, perMs: 1_000 } } }),
  ],
  [
    "a higher priority that hangs on every permit",
    paged,
    hosted,
    jobs(10, hangs, { priority: 10 }),
    jobs(5),
  ],
  [
    "a percentage that goes in circles",
    "warn 63, bad 603 WorkStalled",
    hosted,
    flow(({ seconds }) => ({ percent: seconds % 3 })),
  ],
  [
    "a child that sleeps under its parent's key",
    "",
    hosted,
    followed(invokes(waits("sleep", 15 * minute)), held),
  ],
  ["a child that advances under its parent's key", "", hosted, followed(invokes(steps(900)), held)],
  [
    "only delayed work behind a slow job",
    slow(900),
    hosted,
    jobs(1, takes(900), held),
    jobs(3, quick, { ...held, delayMs: 16 * minute }),
  ],
  [
    "a quota that lets some jobs through",
    "",
    hosted,
    jobs(
      40,
      (run, w) =>
        run.attempt > 1
          ? quick(run, w)
          : { end: "retryLater", error: { fields: { afterMs: 20_000, pauseKey: true } } },
      { ...tries(5), ...limited },
    ),
  ],
];

const failsAt80: Script = ({ seconds }) =>
  seconds < 20 ? { percent: 20 + 20 * Math.floor(seconds / 5) } : { end: "error" };
const ramps =
  (period: number): Script =>
  ({ seconds }) => ({ percent: (100 * (seconds % period)) / period });
const twoPhases: Script = ({ seconds }) => ({
  percent: seconds <= 25 ? 4 * seconds : seconds / 20,
});
const stepPerPass = doing(
  (w, job, seconds) =>
    seconds % 100 === 99 && w.record(job, { type: "value", name: `file ${seconds}`, value: "1" }),
  ramps(100),
);
const everySecond = { retry: { ...retried.retry, backoffMaxMs: 1_000 } };
const polls: Script = () => ({ end: "retryLater", error: { fields: { afterMs: 45_000 } } });
const bound =
  (minutes: number): SetUp =>
  (w) =>
    w.setQueue({ stallAfterMs: minutes * minute }, null, "default");

const repeats: Row[] = [
  [
    "every try fails at 80%",
    "warn 139, bad 679 WorkStalled",
    hosted,
    followed(failsAt80, { ...held, ...everySecond }),
  ],
  ["an endless sawtooth", "warn 180, bad 720 WorkStalled", hosted, followed(ramps(30), held)],
  ["a long job restarts from 0%", "", hosted, followed(ramps(10_800), held), passes(900), restart],
  ["a second phase", "", hosted, followed(twoPhases, held)],
  ["each step has its own percentage", "", hosted, followed(stepPerPass, held)],
  ["every job defers", "warn 60, ok 700", hosted, allDo(polls), flow(), at(700, allDo(quick))],
  ["a few jobs poll", "", hosted, jobs(4, polls)],
  ["many jobs poll while others succeed", "", hosted, jobs(20, polls), others],
];

const raised: Row[] = [
  [
    "ends a page until it is reached",
    `${paged}, warn 700, bad 901 WorkStalled`,
    hosted,
    flow(hangs),
    at(700, bound(15)),
  ],
  ["keeps the page of an older stall", paged, hosted, flow(hangs), at(700, bound(11))],
  [
    "ends an inherited page",
    `${paged}, warn 800`,
    hosted,
    flow(hangs),
    at(700, (w) => w.failOver()),
    at(800, bound(60)),
  ],
];

function started(...setUps: SetUp[]): Workload {
  const workload = new Workload();
  for (const setUp of setUps) setUp(workload);
  return workload;
}

describe.for([
  ["a stall", stalls],
  ["a healthy workload", healthy],
  ["the clock of a wait queue", rules],
  ["a schedule", schedules],
  ["work behind other work", variants],
  ["repeated work", repeats],
  ["a raised bound", raised],
] as const)("%s", ([, rows]) => {
  test.for(rows)("%s: %s", ([, changes, ...setUps]) => {
    const workload = started(...setUps);
    expect(workload.run(1_080)).toBe(changes);
    for (const { hint } of workload.alerts()) expect(hint ?? "").not.toContain("cancel");
  });
});

describe("generated jobs that cut each other off", () => {
  const ways = { replacement: latest, debounce, cancel: undefined };
  const handlers = { hangs, prints, advances: steps(Infinity), invokes: invokes(hangs) };
  const workers = { hosted, places: places(2), taskLimit: taskLimit(2), processes: processes() };
  const keysOf = <T extends object>(table: T) =>
    fc.constantFrom(...(Object.keys(table) as (keyof T)[]));
  const streams = fc.record({
    way: keysOf(ways),
    handler: keysOf(handlers),
    worker: keysOf(workers),
    gaps: fc.array(fc.integer({ min: 8, max: 120 }), { minLength: 1, maxLength: 4 }),
    hasTraffic: fc.boolean(),
  });
  type Stream = typeof streams extends fc.Arbitrary<infer T> ? T : never;

  /** Enqueues a job after each gap, in a cycle. Without a unique name, the caller cancels the previous one. */
  function changesOf({ way, worker, gaps, hasTraffic }: Stream, script: Script, seconds: number) {
    const w = started(workers[worker]);
    if (hasTraffic) w.every(3, () => w.add(quick, {}, "other"));
    const enqueue = (round: number) => {
      const job = w.add(script, ways[way]);
      w.after(gaps[round % gaps.length] ?? 0, () => {
        if (way === "cancel" && job.ended === "") w.cancel(job);
        enqueue(round + 1);
      });
    };
    enqueue(0);
    return w.run(seconds);
  }

  test("are reported if none finishes, and page if a unique name's jobs hang", async () => {
    const property = fc.property(streams, (stream) => {
      const { way, handler, gaps } = stream;
      // A debounce lets the running job continue, so one that advances is healthy.
      fc.pre(way !== "debounce" || handler !== "advances");
      const pages = way !== "cancel" && (handler === "hangs" || handler === "prints");
      const gap = Math.max(...gaps);
      const changes = changesOf(stream, handlers[handler], pages ? 610 + gap : 70 + 6 * gap);
      expect(changes).toMatch(pages ? /bad \d+ WorkStalled$/ : /^warn/);
    });
    await fc.assert(property, { numRuns: 40 });
  });

  test("are not reported if some finish within a minute of each other", async () => {
    const property = fc.property(streams, (stream) => {
      const gaps = [...stream.gaps.map((gap) => 1 + (gap % 8)), 20];
      expect(changesOf({ ...stream, gaps }, takes(10), 400)).toBe("");
    });
    await fc.assert(property, { numRuns: 20 });
  });
});

test("a page within a declared timeout suggests a raised bound", () => {
  const w = started(hosted, flow(hangs, timeout(30)), passes(610));
  expect(w.alerts()[0]?.text).toContain("skein queue set default --stall-after");
});

test("output postpones the page for a task without a history by at most an hour", () => {
  expect(started(fresh, followed(prints, limited)).run(4_600)).toBe(
    "warn 901, bad 4501 WorkStalled",
  );
});

test("a warning says what waits and for how long, and why gives it for every job of the wait queue", () => {
  const w = started(hosted, jobs(1, fails, { ...held, ...longBackoff }), jobs(2, quick, held));
  const [last, delayed] = [w.add(quick, held), w.add(quick, { delayMs: 60 * minute })];
  w.run(91);
  const text = expect.stringMatching(
    /^Work in queue "default" has made no progress for 1m 30s, and 3 tasks wait for a key: job \w+ \(sync\) is in the way/,
  );
  expect(w.alerts()).toMatchObject([{ text, hint: expect.stringMatching(/^skein why /) }]);
  expect([last, delayed].map((job) => w.watch.judge(w.state, w.time, job, 0)?.cause)).toEqual([
    "backoff",
    undefined,
  ]);
});
