import { expect, test } from "vitest";
import type { LogLineView } from "../../protocol/views.ts";
import { fakeCluster, fakeJob, noon } from "../fakes.fixture.ts";

const line = (text: string): LogLineView => {
  return { id: `0.1.${text.length}`, task: 0, attempt: 1, at: noon, stream: "stdout", text };
};

test("who follows a job's log continues by cursor until late lines have come, and shows a line once", async () => {
  const { id } = fakeJob();
  const pages = [[line("a")], [line("bb")], [line("a"), line("ccc")], [line("dddd")]];
  let given = 0;
  await using cluster = await fakeCluster({
    [`GET /v1/jobs/${id}`]: () => fakeJob({ ended: noon }),
    [`GET /v1/jobs/${id}/logs`]: ({ query }) => {
      expect(query.get("cursor")).toBe(given === 0 ? null : String(given));
      const items = pages[given++] ?? [];
      const cursor = String(given);
      return { items, nextCursor: given === 1 ? cursor : null, cursor, lateMs: 2_000 };
    },
  });
  const { code, stdout } = await cluster.run(`logs ${id} -f`);
  expect([code, stdout]).toEqual([0, "   0 | a\n   0 | bb\n   0 | ccc\n   0 | dddd\n"]);
  expect(given).toBe(pages.length);
});

test("who follows a job's log for some lines only is told so when they have come, though the job continues", async () => {
  const { id } = fakeJob();
  const items = [line("a"), line("bb"), line("ccc")];
  await using cluster = await fakeCluster({
    [`GET /v1/jobs/${id}`]: () => fakeJob({ ended: null, state: "running" }),
    [`GET /v1/jobs/${id}/logs`]: () => ({ items, nextCursor: null, cursor: "1", lateMs: 2_000 }),
  });
  const { stdout, stderr } = await cluster.run(`logs ${id} -f --limit 2`);
  expect(stdout).toBe("   0 | a\n   0 | bb\n");
  expect(stderr).toBe("2 lines are shown; --limit shows more.\n");
});
