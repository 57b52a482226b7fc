import { describe, expect, test } from "vitest";
import type { JobDescriptor, StartRange } from "../../protocol/messages.ts";
import type { Hosted } from "../../protocol/model/workers.ts";
import { jobOf, namesIn, rangeOf, startOf, World } from "./agent.fixture.ts";

const app = { manifest: { app: "shop", version: "1", tasks: [] }, offers: () => true };

class Host extends World {
  constructor(hosted: Partial<Hosted>, spoolBytes?: number) {
    super({ app, amounts: {}, slotsMax: 1, hosted: { queues: {}, tasks: {}, ...hosted } });
    Object.assign(this.spool, { fullBytes: spoolBytes });
    this.deliver(1, { kind: "lead", term: 1 }, { kind: "verdict", term: 1, kill: [], recorded: 0 });
  }

  send(number: number, more: Partial<JobDescriptor>, range?: Partial<StartRange>): void {
    const job: JobDescriptor = { ...jobOf(number), code: { kind: "app", app: "shop" }, ...more };
    this.deliver(1, startOf(1, [job], { ...rangeOf(number, 0, 1), ...range }));
    this.turn();
  }

  finish(): void {
    this.slots[0]?.finish(1);
    this.turn();
  }

  /** For each slot, the jobs that it runs. */
  get jobs(): number[][] {
    return this.slots.map(({ queue }) => queue.map(({ job }) => job.number));
  }

  get returned(): string[] {
    return namesIn(this.reports().flatMap(({ returned }) => returned));
  }
}

const mail = { queue: "mail" };

describe("a hosted worker's agent", () => {
  test("runs all jobs in one slot, whatever their needs, perSlot, depth or suspicion", () => {
    const host = new Host({});
    host.send(1, { needs: { amounts: { cpu: 64_000, memory: 1e9 }, required: {}, preferred: {} } });
    host.send(2, { perSlot: 2, depth: 3, task: "other" }, { suspectPerSlot: 1 });
    host.send(3, { code: { kind: "app", app: "former-name" } });
    host.clock.pass(3_600_000);
    expect([host.jobs, host.alive.length]).toEqual([[[1, 2, 3]], 1]);
  });

  test("gives back a recalled attempt that waits for a permit, but not one that runs", () => {
    const host = new Host({ queues: { mail: 1 } });
    for (const number of [1, 2, 3]) host.send(number, mail);
    for (const job of [1, 2]) host.deliver(1, { kind: "recall", term: 1, job, count: 1 });
    host.turn();
    host.finish();
    expect([host.jobs, host.returned.length]).toEqual([[[3]], 1]);
  });

  test("starts a borrower past the line, and gives its permit to nobody afterward", () => {
    const host = new Host({ queues: { mail: 1 } });
    for (const number of [1, 2]) host.send(number, mail);
    host.send(3, mail, { borrows: true });
    host.send(3, mail, { borrows: true });
    expect(host.jobs).toEqual([[1, 3]]);
    host.finish();
    expect(host.jobs).toEqual([[3]]);
    host.finish();
    expect(host.jobs).toEqual([[2]]);
  });

  test("lets no borrower exceed the limit of its task, or a limit of 0", () => {
    const host = new Host({ queues: { mail: 0 }, tasks: { pdf: 1 } });
    host.send(1, { task: "pdf" });
    host.send(2, { task: "pdf" }, { borrows: true });
    host.send(3, mail, { borrows: true });
    expect([host.jobs, host.returned.length]).toEqual([[[1]], 1]);
  });

  test("starts an order once if it arrives twice", () => {
    const host = new Host({});
    host.send(1, mail);
    host.send(1, mail);
    expect(host.jobs).toEqual([[1]]);
  });

  test("lets an order that has crossed a lowered limit wait, without holding up other permits", () => {
    const host = new Host({ queues: { mail: 5 }, tasks: { urgent: 1 } });
    host.send(1, mail);
    host.agent.setConcurrency({ queues: { mail: 1 }, tasks: { urgent: 1 } });
    host.send(2, mail);
    host.send(3, { queue: "search" });
    host.send(4, { ...mail, task: "urgent" });
    expect(host.jobs).toEqual([[1, 3, 4]]);
    host.finish();
    expect([host.jobs, host.returned]).toEqual([[[3, 4, 2]], []]);
  });

  test("returns an order whose limit is now 0, and any that is not a named job", () => {
    const host = new Host({ queues: { mail: 0 } });
    host.send(1, mail);
    host.send(2, { code: { kind: "command", argv: ["true"], env: {}, stdin: "none" } });
    host.send(3, { code: jobOf(3).code });
    host.send(4, {}, { round: { secret: "", hosts: [], port: 1, workers: [] } });
    expect([host.jobs, host.returned]).toEqual([[], ["1/0#1", "2/0#1", "3/0#1", "4/0#1"]]);
  });

  test("lends the permit of a parent that waits, which may exceed the limit when it wakes", () => {
    const host = new Host({ queues: { mail: 1 } });
    const parent = { job: 1, first: 0, count: 1, attempt: 1 };
    host.send(1, mail);
    host.deliver(1, { kind: "lend", term: 1, ranges: [parent], on: true });
    host.send(2, mail);
    host.deliver(1, { kind: "lend", term: 1, ranges: [parent], on: false });
    host.send(3, mail);
    host.finish();
    expect(host.jobs).toEqual([[2]]);
    host.finish();
    expect(host.jobs).toEqual([[3]]);
  });

  test("gives the permit of an overdue attempt to the next, even if it was asleep and wakes", () => {
    const host = new Host({ queues: { mail: 1 } });
    const ranges = [{ job: 1, first: 0, count: 1, attempt: 1 }];
    host.send(1, mail);
    host.deliver(1, { kind: "lend", term: 1, ranges, on: true });
    host.slots[0]?.overdue();
    host.deliver(1, { kind: "lend", term: 1, ranges, on: false });
    for (const number of [2, 3]) host.send(number, mail);
    expect(host.jobs).toEqual([[1, 2]]);
    host.finish();
    expect(host.jobs).toEqual([[2]]);
  });

  test("starts nothing while its unrecorded outcomes fill their memory", () => {
    const host = new Host({}, 10);
    host.send(1, mail);
    host.finish();
    host.send(2, mail);
    expect([host.jobs, host.returned]).toEqual([[[]], ["2/0#1"]]);
  });
});
