import { describe, expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import type { AttemptRange, JobDescriptor } from "../../protocol/messages.ts";
import { endsIn, jobOf, namesIn, rangeOf, startOf, World } from "./agent.fixture.ts";
import type { FakeSlot, WorldOptions } from "./agent.fixture.ts";

const at = (job: number, first = 0, attempt = 1): AttemptRange => ({
  job,
  first,
  count: 1,
  attempt,
});
const named = (task: string, job: JobDescriptor): JobDescriptor => ({ ...job, task });

class Flow extends World {
  constructor(options?: WorldOptions) {
    super(options);
    this.deliver(1, { kind: "lead", term: 1 }, { kind: "verdict", term: 1, kill: [], recorded: 0 });
  }

  send(job: JobDescriptor, count = 1, first = 0): void {
    this.deliver(1, startOf(1, [job], rangeOf(job.number, first, count)));
    this.go();
  }

  lend(on: boolean, ...ranges: AttemptRange[]): void {
    this.deliver(1, { kind: "lend", term: 1, ranges, on });
    this.go();
  }

  go(): void {
    this.turn();
    for (const slot of this.alive) slot.begin();
    this.turn();
  }

  slotOf(job: number): FakeSlot {
    const slot = this.alive.find((one) => one.job.number === job && one.running);
    if (!slot) throw new Error(`nothing of job ${job} runs`);
    return slot;
  }

  finish(job: number): void {
    this.slotOf(job).finish();
    this.go();
  }

  get used(): Record<string, number> {
    return Object.fromEntries(this.agent.attempts.used);
  }

  get returned(): string[] {
    return this.reports().flatMap(({ returned }) => namesIn(returned));
  }
}

describe("a sleeping attempt", () => {
  test("lends its cpu and memory, and keeps the rest", () => {
    const amounts = { cpu: 1_000, memory: 8_000, gpu: 1_000, license: 1_000 };
    const flow = new Flow({ amounts });
    flow.send(jobOf(1, amounts));
    flow.lend(true, at(1));
    expect(flow.used).toEqual({ cpu: 0, memory: 0, gpu: 1_000, license: 1_000 });
    expect(flow.slotOf(1).isAsleep).toBe(true);
  });

  test("lets its child run although only one slot is allowed", () => {
    const flow = new Flow({ slotsMax: 1 });
    flow.send(jobOf(1));
    flow.send(jobOf(2));
    expect(flow.starts).toEqual(["1/0#1"]);
    flow.lend(true, at(1));
    expect(flow.starts).toEqual(["1/0#1", "2/0#1"]);
  });

  test("wakes at once, and nothing starts until everything fits again", () => {
    const flow = new Flow({ amounts: { cpu: 4_000, memory: 1_000 } });
    flow.send(jobOf(1, { cpu: 1_000, memory: 1_000 }));
    flow.lend(true, at(1));
    flow.send(jobOf(2, { cpu: 1_000, memory: 1_000 }));
    flow.lend(false, at(1));
    expect(flow.slotOf(1).isAsleep).toBe(false);
    expect(flow.used).toEqual({ cpu: 2_000, memory: 2_000 });
    flow.send(jobOf(3));
    expect(flow.starts).not.toContain("3/0#1");
    flow.finish(2);
    expect(flow.starts).toContain("3/0#1");
  });

  test("counts for slotsMax again when it has woken", () => {
    const flow = new Flow({ amounts: { cpu: 4_000 }, slotsMax: 1 });
    flow.send(jobOf(1));
    flow.lend(true, at(1));
    flow.send(jobOf(2));
    flow.finish(2);
    flow.lend(false, at(1));
    flow.send(jobOf(3));
    expect(flow.starts).not.toContain("3/0#1");
    flow.finish(1);
    expect(flow.starts).toContain("3/0#1");
  });

  test.each(["ends", "dies"])("frees nothing twice if it %s in its sleep", (how) => {
    const flow = new Flow();
    flow.send(jobOf(1));
    flow.lend(true, at(1));
    flow.send(jobOf(2));
    if (how === "ends") flow.slotOf(1).finish();
    else flow.slotOf(1).die("killed");
    flow.lend(false, at(1));
    expect(flow.used).toEqual({ cpu: 1_000 });
    expect(endsIn(flow.reports())).toHaveLength(1);
  });

  test("passes the attempts behind it to another slot, and gets no more", () => {
    const flow = new Flow();
    const job = jobOf(1);
    flow.send(job, 40);
    const slot = flow.slotOf(1);
    while (slot.queue.length < 2) {
      slot.finish(1, 0, 3);
      flow.go();
    }
    const task = slot.running?.task ?? -1;
    flow.lend(true, at(1, task));
    flow.go();
    expect(slot.queue).toEqual([]);
    for (let i = 0; i < 40; i++) {
      flow.alive.find((other) => other !== slot)?.finish(8, 0, 3);
      flow.go();
      expect(slot.queue).toEqual([]);
    }
    expect(endsIn(flow.reports())).toHaveLength(39);
  });
});

describe("the order to lend", () => {
  test("has no effect a second time", () => {
    const flow = new Flow({ amounts: { cpu: 2_000 } });
    flow.send(jobOf(1), 2);
    flow.lend(true, at(1), at(1));
    flow.lend(true, at(1));
    expect(flow.used).toEqual({ cpu: 1_000 });
    flow.lend(false, at(1));
    flow.lend(false, at(1));
    expect(flow.used).toEqual({ cpu: 2_000 });
  });

  test("has no effect on an attempt that has ended, waits, or is unknown", () => {
    const flow = new Flow();
    flow.send(jobOf(1), 3);
    flow.finish(1);
    flow.lend(true, at(1, 0), at(1, 2), at(1, 1, 2), at(9));
    expect(flow.used).toEqual({ cpu: 1_000 });
    expect(flow.starts).toEqual(["1/0#1", "1/1#1"]);
  });

  test("is refused from an older term", () => {
    const flow = new Flow();
    flow.send(jobOf(1));
    flow.deliver(1, { kind: "lend", term: 0, ranges: [at(1)], on: true });
    expect(flow.used).toEqual({ cpu: 1_000 });
  });

  test("is made up for by the next verdict, if it was lost", () => {
    const flow = new Flow({ amounts: { cpu: 3_000 } });
    flow.send(jobOf(1), 3);
    flow.lend(true, at(1, 0), at(1, 1));
    const asleep = () => flow.alive.flatMap((slot) => (slot.isAsleep ? slot.running?.task : []));
    const verdict = { kind: "verdict", kill: [], recorded: 0 } as const;
    flow.deliver(2, { kind: "lead", term: 2 });
    expect(asleep()).toEqual([0, 1]);
    flow.deliver(2, { ...verdict, term: 2, lent: [{ ...at(1, 1), count: 2 }] });
    expect(asleep()).toEqual([1, 2]);
    flow.deliver(3, { kind: "lead", term: 3 }, { ...verdict, term: 3 });
    expect(asleep()).toEqual([]);
    expect(flow.used).toEqual({ cpu: 3_000 });
  });
});

describe("attempts that were sent ahead", () => {
  /** Lets each attempt sleep as soon as it has started. */
  function sleepAll(flow: Flow): void {
    // The list grows during the loop.
    for (const name of flow.starts) {
      const [job = 0, task = 0] = name.split(/[/#]/).map(Number);
      flow.lend(true, at(job, task));
    }
  }

  test("go back before hundreds of them sleep, also if each is a job of its own", () => {
    const flow = new Flow();
    const jobs = Array.from({ length: 300 }, (_, i) => jobOf(i + 1));
    flow.deliver(1, startOf(1, jobs, ...jobs.map(({ number }) => rangeOf(number, 0, 1))));
    flow.go();
    sleepAll(flow);
    expect(flow.starts).toHaveLength(limits.asleepMax + 1);
    expect(flow.returned).toHaveLength(300 - flow.starts.length);
  });

  test("go back when those asleep need a quarter of the memory", () => {
    const flow = new Flow({ amounts: { cpu: 1_000, memory: 16_000 } });
    flow.send(jobOf(1, { cpu: 1_000, memory: 2_000 }), 20);
    sleepAll(flow);
    expect(flow.starts).toHaveLength(3);
    expect(flow.returned).toHaveLength(17);
  });

  test("do not include the children of a deep recursion", () => {
    const flow = new Flow();
    flow.send(jobOf(1));
    for (let job = 1; job < 2 * limits.asleepMax; job++) {
      flow.send(jobOf(job + 1));
      flow.lend(true, at(job));
    }
    expect(flow.starts).toHaveLength(2 * limits.asleepMax);
    expect(flow.returned).toEqual([]);
  });

  test("go back if they need what a sleeper keeps, so that its child can start", () => {
    const flow = new Flow({ amounts: { cpu: 1_000, gpu: 1_000 } });
    flow.send(named("parent", jobOf(1, { cpu: 1_000, gpu: 1_000 })));
    flow.send(named("other", jobOf(2, { cpu: 1_000, gpu: 1_000 })));
    flow.send(named("child", jobOf(3)));
    flow.lend(true, at(1));
    expect(flow.returned).toEqual(["2/0#1"]);
    expect(flow.starts).toEqual(["1/0#1", "3/0#1"]);
  });
});

describe("a worker that is short of open files", () => {
  const small = { cpu: 10 };

  test("counts the processes of sleepers", () => {
    const flow = new Flow({ slotsMax: 4, processesMax: 6 });
    flow.send(named("parent", jobOf(1, small)), 4);
    flow.lend(true, { ...at(1), count: 4 });
    flow.send(named("child", jobOf(2, small)), 10);
    expect(flow.alive).toHaveLength(5);
    expect(flow.registrations()[0]?.processesMax).toBe(6);
  });

  test("stops its idle slots when a new one cannot start", () => {
    const flow = new Flow();
    flow.send(jobOf(1, small));
    flow.finish(1);
    const other = {
      ...jobOf(2, small),
      code: { kind: "function", bundle: "b".repeat(64) },
    } as const;
    flow.deliver(1, startOf(1, [other], rangeOf(2, 0, 1)));
    flow.slots[1]?.die("spawn node EMFILE");
    flow.turn();
    expect(flow.slots[0]?.alive).toBe(false);
  });
});
