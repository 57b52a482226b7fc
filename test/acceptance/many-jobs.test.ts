// Checks that pages stay small, totals are exact, and no job is skipped or repeated while jobs change.

import type { Skein } from "skein";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { chromiumFound, countBytes, Dashboard } from "../browser/dashboard.fixture.ts";
import { square } from "../faults/fault-tasks.ts";

const megabyte = 1_000_000;
const jobsMade = 1_000;
const tasksMade = 100_000;
const gpu = { amounts: { gpu: 1_000 } };

describe.skipIf(chromiumFound === undefined)(
  "a cluster with many jobs and tasks (skipped without Chromium)",
  () => {
    let dashboard: Dashboard;
    let skein: Skein;
    /** Oldest first. */
    let waiting: readonly string[];
    beforeAll(async () => {
      dashboard = await Dashboard.open();
      skein = await dashboard.cluster.connect();
      const labels = { team: "compositing", shot: "sq010_sh0420", artist: "somebody with a name" };
      const more = () => dashboard.job("true", { labels, needs: gpu });
      const jobs = [];
      while (jobs.length < jobsMade)
        jobs.push(...(await Promise.all(Array.from({ length: 50 }, more))));
      waiting = jobs.toSorted((a, b) => a.number - b.number).map(({ id }) => id);
    });
    afterAll(async () => {
      await skein.close();
      await dashboard[Symbol.asyncDispose]();
    });

    test("totals are exact at every moment while tasks run", async () => {
      const inputs = Array.from({ length: tasksMade }, (_, n) => n);
      const job = await skein.map(square, inputs);
      for (let isOver = false; !isOver;) {
        const [view, tasks, status] = await Promise.all([
          job.view(),
          dashboard.client.tasks(job.id, { limit: 1 }),
          dashboard.client.status(),
        ]);
        const sum = (counts: object) => Object.values(counts).reduce((a, b) => a + Number(b), 0);
        expect([view.tasks, sum(view.counts), tasks.total]).toEqual([
          tasksMade,
          tasksMade,
          tasksMade,
        ]);
        expect(sum(status.tasks)).toBe(tasksMade + jobsMade);
        expect(status.jobs.unfinished + status.jobs.finished).toBe(jobsMade + 1);
        isOver = view.ended !== null;
      }
      const { counts } = await job.view();
      expect(counts.succeeded).toBe(tasksMade);
    });

    test("pages neither skip nor repeat a job while others come and go, and each is below a megabyte", async () => {
      const { url, token } = dashboard.cluster;
      const gone = new Set<string>();
      const seen: string[] = [];
      let cursor: string | null = null;
      do {
        const query = new URLSearchParams({ limit: "300", ...(cursor === null ? {} : { cursor }) });
        const headers = { authorization: `Bearer ${token}` };
        const text = await (await fetch(`${url}/v1/jobs?${query}`, { headers })).text();
        expect(text.length).toBeLessThan(megabyte);
        const page = JSON.parse(text) as { items: { id: string }[]; nextCursor: string | null };
        seen.push(...page.items.map(({ id }) => id));
        cursor = page.nextCursor;
        // Change jobs on both sides of the cursor, and add more.
        for (const id of [seen.at(-1) ?? "", waiting[gone.size] ?? ""]) {
          await dashboard.client.cancelJob(id).catch(() => {});
          gone.add(id);
        }
        await dashboard.job("true", { needs: gpu });
      } while (cursor !== null);
      const known = new Set(waiting);
      expect(seen.filter((id) => known.has(id))).toEqual(waiting.toReversed());
      expect(new Set(seen).size).toBe(seen.length);
    });

    test("the page of jobs says how many there are, takes less than a megabyte, and draws what is in view", async () => {
      const page = await dashboard.page();
      const received = await countBytes(page);
      await page.goto(`${dashboard.cluster.url}/jobs`);
      const table = page.getByRole("table", { name: "Jobs" });
      await table.getByRole("row").nth(10).waitFor();
      const { total } = await dashboard.client.jobs({ limit: 1 });
      expect(await table.getAttribute("aria-rowcount")).toBe(String(total + 1));
      expect(received()).toBeLessThan(megabyte);
      expect(await table.getByRole("row").count()).toBeLessThan(100);
    });
  },
);
