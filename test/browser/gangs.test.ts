// What the API, the SDK and the dashboard show of a gang, on real workers.

import { defineCommand } from "skein";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import {
  chromiumFound,
  Dashboard,
  scrollsSideways,
  violations,
  type Appearance,
} from "./dashboard.fixture.ts";

let dashboard: Dashboard;
let job: string;

/** Rank 3 fails in the first round. In the second one rank 0 finishes, and the others run on. */
const script = `echo "rank $RANK, round $TORCHELASTIC_RESTART_COUNT"
  case $RANK.$TORCHELASTIC_RESTART_COUNT in 3.0) exit 7;; 0.1) exit 0;; esac
  exec sleep 600`;
const patiently = { timeout: 120_000 };

describe.skipIf(chromiumFound === undefined)("a gang (skipped without Chromium)", () => {
  beforeAll(async () => {
    dashboard = await Dashboard.open({ workers: 2, masters: 1, cpus: 2 });
    const retry = { attempts: 2, backoffMs: 0 };
    ({ id: job } = await dashboard.job(script, { tasks: 4, gang: true, retry }));
    const secondRound = { gang: { size: 4, round: 2 }, counts: { waiting: 1, assigned: 3 } };
    const check = async () => expect(await dashboard.client.job(job)).toMatchObject(secondRound);
    await vi.waitFor(check, patiently);
  }, 240_000);
  afterAll(() => dashboard[Symbol.asyncDispose]());

  test("has the attempts and logs of every round, also of a member that waits for the others", async () => {
    const { client, cluster } = dashboard;
    const attemptsOf = async (task: number) => (await client.task(job, task)).attempts;
    expect(await attemptsOf(0)).toMatchObject([{ reason: "round_over" }, { state: "succeeded" }]);
    expect(await attemptsOf(3)).toMatchObject([{ reason: "exit", charged: true }, { attempt: 2 }]);
    const logOf = async (path: string) => {
      const headers = { authorization: `Bearer ${cluster.token}` };
      return (await fetch(`${cluster.url}/v1/jobs/${job}/tasks/${path}`, { headers })).text();
    };
    expect(await logOf("0/logs")).toContain("rank 0, round 1");
    expect(await logOf("3/logs?attempt=1")).toContain("rank 3, round 0");
  });

  test("gives a program the error of the rank that failed, and not that of a cancelled one", async () => {
    await using skein = await dashboard.cluster.connect();
    const argv = ["sh", "-c", '[ "$RANK" = 1 ] && exit 7; exec sleep 600'] as const;
    const task = defineCommand({ name: "fails", argv, needs: { cpu: 0.5 } });
    const failed = await skein.map(task, [0, 1], { gang: true });
    const ofRankOne = /\/1 failed \(exit\)/;
    await expect(failed.results()).rejects.toThrow(ofRankOne);
    await expect(failed.results({ whole: true })).rejects.toThrow(ofRankOne);
    await expect(failed.resultsInOrder().next()).rejects.toThrow(ofRankOne);
  });

  test.each<Appearance>([{ width: 390 }, {}, { dark: true }])(
    "shows its rounds by worker, in %j",
    async (appearance) => {
      const page = await dashboard.page(appearance);
      await page.goto(new URL(`/jobs/${job}`, page.url()).href);
      const ranksOf = (round: number) =>
        page
          .getByRole("list", { name: `The ranks of round ${round}, by worker` })
          .getByRole("listitem");
      await page.getByText("Rank 3 ended it").waitFor();
      await ranksOf(1)
        .filter({ hasText: /rank 3.*failed/ })
        .waitFor();
      await ranksOf(2)
        .filter({ hasText: /rank 0.*succeeded/ })
        .waitFor();
      await ranksOf(2)
        .filter({ hasText: /ranks 2–3.*running/ })
        .waitFor();
      expect([await violations(page), await scrollsSideways(page)]).toEqual([[], false]);
      await dashboard.closePages();
      expect(await dashboard.complained()).toEqual([]);
    },
  );
});
