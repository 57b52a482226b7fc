import { expect, test } from "vitest";
import { Lab, takes } from "./lab.fixture.ts";
import { Recorder } from "./recorder.ts";

test("attempts that are reported in bulk share their slot's time, even if the first began before the span", async () => {
  const lab = new Lab(1);
  const job = lab.send("a", takes(2), { tasks: 3 });
  const report = (tasks: number[]) => {
    const outcomes = tasks.map((task) => ({ task, attempt: 1, code: 0, micros: 2_000 }));
    lab.report(1, job, outcomes);
  };
  // The first outcome shows that the tasks are short, so the last one is sent ahead.
  report([0]);
  lab.time += 3;
  lab.append({ kind: "renewed", v: 1 });
  const since = { index: lab.state.index };
  lab.time += 40;
  report([1, 2]);

  let recorder: Recorder | undefined;
  await lab.history.walk(since, lab.history.present, {
    begin: (moment) => void (recorder = new Recorder(moment.state, moment, () => {})),
    entry: (_state, entry, batch) => recorder?.entry(entry, batch),
    batch: (_state, _batch, effects) => recorder?.batch(effects),
  });
  recorder?.runTimes.finish(lab.time);
  const runs = recorder?.load.jobs.get(job.id)?.runs.slice(1);
  expect(runs).toMatchObject([
    { ms: 23, overheadMs: 21 },
    { ms: 20, overheadMs: 18 },
  ]);
});
