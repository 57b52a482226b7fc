import { setImmediate as settled } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import type { UnreadRows, WaitingRow } from "../../../journal/postgres/outbox.ts";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { CommittedJobs } from "./committed-jobs.ts";

const caller = { task: "mail", id: "7" };

function outbox(rows: WaitingRow[] = [{ ...caller, error: null, mayReuse: true }]) {
  const clock = new HandClock();
  const jobs: string[] = [];
  const waiting = vi.fn(async () => [...rows]);
  const nextRound = vi.fn(() => new Promise<void>(() => {}));
  const confirmLead = vi.fn(async () => {});
  const unread = vi.fn(async (): Promise<UnreadRows | undefined> => undefined);
  const table = { schema: "skein", waiting, unread };
  const committed = new CommittedJobs({ table, clock, nextRound, confirmLead });
  const find = () => committed.find(caller, async () => jobs[0]).catch((error: unknown) => error);
  return { clock, rows, jobs, waiting, unread, nextRound, confirmLead, committed, find };
}

test("a committed job is found after as many rounds as its row needs", async () => {
  const { jobs, nextRound, find } = outbox();
  nextRound.mockResolvedValueOnce().mockImplementationOnce(async () => void jobs.push("job"));
  expect(await find()).toBe("job");
});

test("a job is found whose row was drained just before the query", async () => {
  const { jobs, waiting, find } = outbox();
  waiting.mockImplementationOnce(async () => (jobs.push("job"), []));
  expect(await find()).toBe("job");
});

test("an id is drained once its rows are gone, and a refused row does not count", async () => {
  const { rows, nextRound, committed } = outbox();
  nextRound.mockResolvedValueOnce();
  nextRound.mockImplementationOnce(
    async () => void (rows[0] = { ...caller, error: "Full.", mayReuse: false }),
  );
  await committed.drained(caller);
  expect(nextRound).toHaveBeenCalledTimes(2);
});

test("a look for a reuse neither fails nor hangs with the database", async () => {
  const { clock, waiting, committed } = outbox();
  expect(await committed.seesReuse(caller)).toBe(true);
  waiting.mockRejectedValueOnce(new Error("permission denied"));
  expect(await committed.seesReuse(caller)).toBe(false);
  waiting.mockReturnValueOnce(new Promise(() => {}));
  const seeing = committed.seesReuse(caller);
  clock.pass(60_000);
  expect(await seeing).toBe(false);
});

test("catching up waits for the rows that are already committed, and not for later ones", async () => {
  const { unread, nextRound, committed } = outbox();
  nextRound.mockResolvedValue();
  for (const first of [1, 501, 1_001, 1_501])
    unread.mockResolvedValueOnce({ first, last: first + 1_200 });
  await committed.catchUp();
  expect(nextRound).toHaveBeenCalledTimes(3);
});

test("catching up with a backlog that takes too long tells the caller to ask again", async () => {
  const { clock, unread, committed } = outbox();
  unread.mockResolvedValue({ first: 1, last: 1_000_000 });
  const outcome = committed.catchUp().catch((error: unknown) => error);
  await settled();
  clock.pass(60_000);
  expect(await outcome).toMatchObject({ code: "stalled" });
});

test("a row that is refused gives its reason", async () => {
  const { rows, nextRound, find } = outbox();
  nextRound.mockImplementationOnce(
    async () => void (rows[0] = { ...caller, error: "Full.", mayReuse: false }),
  );
  expect(await find()).toMatchObject({ code: "conflict", message: expect.stringMatching(/Full/) });
});

test("a backlog, an unreadable outbox and a standby all tell the caller to ask again", async () => {
  const { clock, rows, waiting, confirmLead, find } = outbox();
  const behindBacklog = find();
  await settled();
  clock.pass(60_000);
  expect(await behindBacklog).toMatchObject({ code: "stalled" });
  rows.length = 0;
  waiting.mockRejectedValueOnce(new Error("The database is away."));
  expect(await find()).toMatchObject({ code: "stalled" });
  confirmLead.mockRejectedValueOnce(new SkeinError("not_leading", "This is a standby."));
  expect(await find()).toMatchObject({ code: "not_leading" });
  expect(await find()).toBeUndefined();
});

test("lookups share a query that begins after them, and a slow one is followed by a rest", async () => {
  const { clock, waiting, find } = outbox([]);
  const later: Promise<unknown>[] = [];
  waiting.mockImplementationOnce(async () => {
    later.push(find(), find());
    clock.pass(100);
    return [];
  });
  await Promise.all(Array.from({ length: 1_000 }, find));
  await settled();
  expect(waiting).toHaveBeenCalledTimes(1);
  clock.pass(1_000);
  await Promise.all(later);
  expect(waiting).toHaveBeenCalledTimes(2);
});
