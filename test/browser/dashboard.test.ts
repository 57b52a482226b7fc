// Tests the dashboard of a real cluster in a real browser.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Locator, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { encodeLogMissing, encodeLogRecord } from "../../src/protocol/log-record.ts";
import {
  chromiumFound,
  Dashboard,
  scrollsSideways,
  showsBackticks,
  violations,
  type Appearance,
} from "./dashboard.fixture.ts";
import { masterHeaders } from "../../src/protocol/responses.fixture.ts";

describe.skipIf(chromiumFound === undefined)("the dashboard (skipped without Chromium)", () => {
  let dashboard: Dashboard;
  let failed: string;
  let printed: string;
  let waits: string;
  beforeAll(async () => {
    dashboard = await Dashboard.open();
    const hostile = { note: `<img src=x onerror="document.title='owned'">`, rtl: "שלום 🧵" };
    failed = (
      await dashboard.job("echo '<b>bold</b> \u001b[31mred\u001b[0m'; exit 3", { labels: hostile })
    ).id;
    await dashboard.ended(failed);
    printed = (await dashboard.job("echo hay; echo needle $$", { tasks: 5 })).id;
    await dashboard.ended(printed);
    waits = (await dashboard.job("sleep 1000", { tasks: 4 })).id;
  });
  afterAll(async () => {
    await dashboard[Symbol.asyncDispose]();
  });
  afterEach(async () => {
    await dashboard.closePages();
    expect(await dashboard.complained()).toEqual([]);
  });

  const at = (path: string) => dashboard.cluster.url + path;
  /** Needs no CPU, so it runs while `waits` holds them all. */
  const beside = { needs: { amounts: { memory: 256_000 } } };
  const nowhere = { needs: { amounts: { gpu: 1_000 } } };
  /** A task waits for this file. */
  const gate = (name: string) => {
    const file = join(dashboard.cluster.dir, name);
    return {
      shut: `while [ ! -e ${file} ]; do sleep 0.1; done`,
      open: () => writeFileSync(file, ""),
    };
  };

  test("tells a browser that is not logged in what to do, and shows it nothing", async () => {
    const page = await dashboard.anonymousPage();
    await page.goto(at("/jobs"));
    await page.getByText("skein ui", { exact: true }).waitFor();
    expect(await page.getByText("sh", { exact: true }).count()).toBe(0);
    // Logging in from another tab logs this one in too.
    const other = await page.context().newPage();
    await other.goto((await dashboard.client.loginCode()).url);
    await page.getByRole("table", { name: "Jobs" }).waitFor();
    // Discard the API rejections that the browser reported.
    await dashboard.complained();
  });

  test("opens by a code, once, and leaves neither code nor token behind", async () => {
    const page = await dashboard.anonymousPage();
    const { url, code } = await dashboard.client.loginCode();
    await page.goto(url);
    await page.getByRole("heading", { level: 1 }).waitFor();
    const kept = await page.evaluate(() => JSON.stringify(localStorage) + location.href);
    expect(kept).not.toContain(code);
    expect(kept).not.toContain(dashboard.cluster.token);
    expect(await page.evaluate(() => document.cookie)).toBe("");
    const second = await dashboard.anonymousPage();
    await second.goto(url);
    await second.getByText("already used").waitFor();
    expect(await showsBackticks(second)).toBe(false);
    // A new login URL differs only in its fragment.
    await second.goto((await dashboard.client.loginCode()).url);
    await second.getByRole("navigation").waitFor();
    await dashboard.complained();
  });

  const screens = (): readonly (readonly [name: string, path: string, shown: string])[] => [
    ["overview", "/", "Running jobs"],
    ["jobs", "/jobs", "kind of error"],
    ["job", `/jobs/${failed}`, "exit code 3"],
    ["stream", `/jobs/${failed}?tab=stream`, "1 attempt"],
    ["grid", `/jobs/${failed}?tab=grid`, "1 task"],
    ["graph", `/jobs/${failed}?tab=graph`, "no dependencies"],
    ["tasks", `/jobs/${failed}?tab=tasks`, "Attempt"],
    ["logs", `/jobs/${failed}?tab=logs`, "<b>bold</b> red"],
    ["task", `/jobs/${failed}/0`, "Input and result"],
    ["apps", "/apps", "No worker has loaded an app"],
    ["services", "/services", "No services yet"],
    ["workers", "/workers", "all active"],
    ["worker", "/workers/w1", "Details"],
    ["queues", "/queues", "Backlog"],
    ["data", "/data", "On workers"],
    ["masters", "/masters", "Journal"],
    ["events", "/events", "Events"],
  ];

  test.each<Appearance>([{ width: 390 }, { dark: true }, {}])(
    "has no screen that axe finds fault with, that scrolls sideways or that shows backticks: %o",
    async (appearance) => {
      const page = await dashboard.page(appearance);
      const found: string[] = [];
      for (const [name, path, shown] of screens()) {
        await page.goto(at(path));
        await page.getByText(shown).first().waitFor({ state: "attached" });
        found.push(...(await violations(page)).map((one) => `${name}: ${one}`));
        if (await scrollsSideways(page)) found.push(`${name} scrolls sideways`);
        if (await showsBackticks(page)) found.push(`${name} shows backticks`);
      }
      expect(found).toEqual([]);
    },
  );

  test("shows names and output as text, whatever is in them", async () => {
    const page = await dashboard.page();
    await page.goto(at(`/jobs/${failed}`));
    await page.getByText("note=<img src=x").first().waitFor();
    expect(await page.locator("main img").count()).toBe(0);
    expect(await page.title()).toBe("Skein");
    await page.goto(at(`/jobs/${failed}/0`));
    await page.locator(".lines .c1", { hasText: "red" }).waitFor();
    expect(await page.locator(".lines b").count()).toBe(0);
  });

  test("a right-to-left override is written out on every screen that shows it", async () => {
    const labels = { note: "a\u202eb" };
    const { id } = await dashboard.job("printf 'x\\342\\200\\256y' >&2; exit 3", {
      labels,
      ...beside,
    });
    await dashboard.ended(id);
    const page = await dashboard.page();
    for (const path of ["/jobs", `/jobs/${id}`, `/jobs/${id}/0`, `/jobs/${id}?tab=logs`]) {
      await page.goto(at(path));
      await page.getByText("\\u202e").first().waitFor();
      expect(await page.content(), path).not.toContain("\u202e");
    }
  });

  test("a job says why it has more attempts than its chart", async () => {
    const page = await dashboard.page();
    const job = { ...(await dashboard.client.job(printed)), attempts: 6 };
    await page.route(`**/v1/jobs/${printed}`, (route) =>
      route.fulfill({ json: job, headers: masterHeaders }),
    );
    await page.goto(at(`/jobs/${printed}`));
    await page.getByText(/5 attempts ran .* 1 more was assigned, but did not start/).waitFor();
  });

  test("every screen is reached and read by the keyboard alone", async () => {
    const page = await dashboard.page();
    const press = async (...keys: string[]) => {
      for (const key of keys) await page.keyboard.press(key);
    };
    const heading = (name: string | RegExp) =>
      page.getByRole("main").getByRole("heading", { level: 1, name }).waitFor();
    for (const [key, name] of [
      ["a", "Apps"],
      ["s", "Services"],
      ["w", "Workers"],
      ["q", "Queues"],
      ["d", "Data"],
      ["m", "Masters"],
      ["e", "Events"],
      ["i", "Incidents"],
      ["j", "Jobs"],
    ] as const) {
      await press("g", key);
      await heading(name);
    }
    // Only a job of several tasks opens on tabs.
    const { id } = await dashboard.job("true", { tasks: 2, ...beside });
    await page
      .getByRole("row")
      .nth(1)
      .filter({ hasText: id.slice(0, 8) })
      .waitFor();
    await page.getByRole("table", { name: "Jobs" }).focus();
    await press("j", "Enter");
    await page.getByRole("tablist").waitFor();
    await tabTo(page, page.getByRole("tab", { selected: true }));
    const tabs: (string | null)[] = [];
    for (let n = 0; n < 6; n++) {
      tabs.push(await page.getByRole("tab", { selected: true }).getAttribute("id"));
      await press("ArrowRight");
    }
    expect(new Set(tabs).size).toBe(6);
    // The search, help and command dialogs restore the focus when they close.
    await press("?");
    await page.getByRole("dialog", { name: "Keyboard" }).waitFor();
    await press("Escape", "/");
    await page.getByRole("combobox").waitFor();
    await page.keyboard.type(`${failed.slice(0, 8)}/0`);
    await press("Enter");
    await heading("Task 0");
    await press("c");
    await page.getByText(`skein why ${failed.slice(0, 8)}/0`, { exact: true }).waitFor();
  });

  test("nothing needs the single keys: the links before the content lead everywhere", async () => {
    const page = await dashboard.page();
    await page.evaluate(() => localStorage.setItem("skein-keys", "off"));
    await page.reload();
    for (const name of ["Jobs", "Services", "Workers", "Queues", "Data", "Masters", "Events"]) {
      await tabTo(page, page.getByRole("navigation").getByRole("link", { name, exact: true }));
      await page.keyboard.press("Enter");
      await page.getByRole("heading", { level: 1, name }).waitFor();
    }
  });

  test("cancels many jobs at once, and says first how many", async () => {
    const ids = [];
    for (let n = 0; n < 3; n++) ids.push((await dashboard.job("sleep 1000")).id);
    const page = await dashboard.page();
    await page.goto(at("/jobs?filter=state:waiting"));
    for (const id of ids) {
      await page.getByRole("checkbox", { name: id.slice(0, 8) }).check();
    }
    await page.getByText("3 jobs selected").waitFor();
    await page.getByRole("button", { name: "Cancel (3)" }).click();
    await page.getByText("Cancel 3 jobs?").waitFor();
    await page.getByRole("button", { name: "Cancel 3 jobs" }).click();
    await page.getByText("3 done, 0 failed.").waitFor();
    const states = await Promise.all(ids.map(async (id) => (await dashboard.client.job(id)).state));
    expect(states).toEqual(["cancelled", "cancelled", "cancelled"]);
    expect((await dashboard.client.job(waits)).ended).toBeNull();
  });

  test("says what is wrong with a filter in the master's words, and takes it away again", async () => {
    const page = await dashboard.page();
    await page.goto(at("/jobs"));
    await page.getByRole("textbox", { name: "Add to the filter" }).fill("state:faild");
    await page.keyboard.press("Enter");
    const words = page.locator("main [role=alert]");
    await words.filter({ hasText: 'unknown state "faild"' }).waitFor();
    await words.filter({ hasText: "Did you mean failed?" }).waitFor();
    expect(await violations(page)).toEqual([]);
    await page.getByRole("button", { name: "Remove state:faild" }).click();
    await page.getByRole("table", { name: "Jobs" }).waitFor();
    expect(await words.count()).toBe(0);
    // The rejected request was not retried in a loop.
    const refusals = await dashboard.complained();
    expect(refusals.filter((one) => !one.startsWith("400 /v1/jobs "))).toEqual([]);
    expect(refusals.length).toBeLessThan(4);
  });

  test("shows what happens as it happens, and how fresh that is", async () => {
    const page = await dashboard.page();
    // The page never polls, so only the stream can bring the changes.
    await page.addInitScript(`{
      const repeat = setInterval;
      window.setInterval = (work, ms) => (ms >= 5000 ? 0 : repeat(work, ms));
    }`);
    await page.goto(at("/jobs?filter=label.live=yes"));
    await page.locator(".fresh[title*='term 1, reported by']", { hasText: "live" }).waitFor();
    for (let n = 0; n < 3; n++) {
      const { id } = await dashboard.job("true", { labels: { live: "yes" } });
      const row = page.getByRole("row").filter({ hasText: id.slice(0, 8) });
      await row.filter({ hasText: "ready" }).waitFor();
      await dashboard.client.cancelJob(id);
      await row.filter({ hasText: "cancelled" }).waitFor();
    }
  });

  test("takes a worker out of work and in again, and shows what it ran", async () => {
    const page = await dashboard.page();
    const { items } = await dashboard.client.workerAttempts("w1");
    const other = items.length > 0 ? "w1" : "w2";
    await page.goto(at(`/workers/${other}`));
    const table = page.getByRole("table", { name: "Recent attempts" });
    await table.getByRole("row").nth(1).waitFor();
    await page.getByRole("button", { name: "Cordon", exact: true }).click();
    await page.getByRole("button", { name: "Uncordon" }).waitFor();
    expect((await dashboard.client.worker(other)).state).toBe("cordoned");
    await page.getByRole("button", { name: "Uncordon" }).click();
    await page.getByRole("button", { name: "Cordon", exact: true }).waitFor();
    expect((await dashboard.client.worker(other)).state).toBe("active");
  });

  test("shows the output of all tasks of a job, and finds lines in it", async () => {
    const page = await dashboard.page();
    await page.goto(at(`/jobs/${printed}?tab=logs`));
    await page.getByText("10 lines", { exact: true }).waitFor();
    await page.getByRole("searchbox", { name: "Find in the output of all tasks" }).fill("needle");
    await page.keyboard.press("Enter");
    await page.getByText("5 lines", { exact: true }).waitFor();
    expect(await page.locator(".lines .line").allInnerTexts()).toHaveLength(5);
    await page.getByRole("button", { name: "One task" }).click();
    await page.getByRole("searchbox", { name: "Find in the output", exact: true }).waitFor();
  });

  test("says what a log lacks, where it lacks it", async () => {
    const page = await dashboard.page();
    const told = new TextEncoder().encode("1,234 bytes were never copied.");
    const said = encodeLogRecord("stdout", new TextEncoder().encode("after\n"));
    await page.route("**/v1/jobs/*/tasks/0/logs?*", (route) =>
      route.fulfill({
        headers: masterHeaders,
        body: Buffer.concat([encodeLogMissing(1_234, told), said]),
      }),
    );
    await page.goto(at(`/jobs/${printed}/0`));
    await page.getByRole("note").filter({ hasText: "never copied" }).waitFor();
    await page.locator(".line.missing", { hasText: "1,234 bytes were never copied." }).waitFor();
    expect(await page.locator(".lines .line").allInnerTexts()).toHaveLength(2);
    expect(await violations(page)).toEqual([]);
  });

  test("forgets a worker that has gone", async () => {
    const worker = dashboard.cluster.startWorker("w3");
    await dashboard.cluster.workersActive(3);
    const page = await dashboard.page();
    await page.goto(at("/workers/w3"));
    await page.getByRole("button", { name: "Cordon", exact: true }).waitFor();
    worker.kill("SIGTERM");
    await page.getByRole("button", { name: "Remove" }).click();
    await page.getByRole("dialog").getByRole("button", { name: "Remove" }).click();
    await page.waitForURL((url) => url.pathname === "/workers");
    const { items } = await dashboard.client.workers();
    expect(items.map(({ id }) => id).toSorted()).toEqual(["w1", "w2"]);
    await page.getByText("w3", { exact: true }).waitFor({ state: "detached" });
  });

  test("pauses a queue, with the reason for the others", async () => {
    const page = await dashboard.page();
    await page.goto(at("/queues"));
    await page.getByRole("button", { name: "Pause default" }).click();
    await page.getByLabel("Reason (shown to others)").fill("licence server is down");
    await page.getByRole("dialog").getByRole("button", { name: "Pause" }).click();
    await page.getByText("licence server is down").waitFor();
    const [queue] = (await dashboard.client.queues()).items;
    expect(queue).toMatchObject({ paused: true, pausedReason: "licence server is down" });
    const refusal = {
      status: 409,
      json: { type: "urn:skein:error", code: "conflict", detail: "Not today." },
    };
    await page.route("**/v1/queues/default", (route) => route.fulfill(refusal), { times: 1 });
    await page.getByRole("button", { name: "Resume default" }).click();
    await page.getByRole("alert").filter({ hasText: "Not today." }).waitFor();
    await page.getByRole("button", { name: "Resume default" }).click();
    await page.getByText("open", { exact: true }).waitFor();
    expect(await page.getByRole("alert").count()).toBe(0);
    await dashboard.complained();
  });

  test("holds what is new back while somebody reads further down", async () => {
    for (let n = 0; n < 60; n++) await dashboard.job("true");
    const page = await dashboard.page();
    await page.goto(at("/jobs"));
    const table = page.getByRole("table", { name: "Jobs" });
    await errorsOn(page).waitFor();
    await table.getByRole("row").nth(20).waitFor();
    await table.evaluate((element) => element.scrollTo({ top: 600 }));
    const before = await table.evaluate(middleRow);
    await dashboard.job("true");
    await page.getByRole("button", { name: "1 new" }).waitFor();
    expect(await table.evaluate(middleRow)).toBe(before);
    await page.getByRole("button", { name: "1 new" }).click();
    await page.waitForFunction(() => document.querySelector("[role=table]")?.scrollTop === 0);
  });

  test("keeps what is read and chosen while hundreds of jobs come, and reaches every event of them", async () => {
    const submit = (crowd: string, count: number) =>
      Promise.all(
        Array.from({ length: count }, () =>
          dashboard.job("true", { ...nowhere, labels: { crowd } }),
        ),
      );
    await submit("first", 60);
    const page = await dashboard.page();
    await page.goto(at("/jobs"));
    const table = page.getByRole("table", { name: "Jobs" });
    await errorsOn(page).waitFor();
    await table.getByRole("checkbox").nth(2).check();
    const before = await table.evaluate(middleRow);
    const crowd = await submit("second", 220);
    // Concurrent requests arrive in any order.
    const newest = crowd.reduce((a, b) => (b.number > a.number ? b : a)).id.slice(0, 8);
    await page.getByRole("button", { name: "200+ new" }).waitFor();
    expect(await table.evaluate(middleRow)).toBe(before);
    await page.getByText("1 job selected").waitFor();

    // A different filter is a different list, so no row counts as new.
    await page.goto(at("/jobs?filter=label.crowd=first"));
    await table.getByRole("row").nth(20).waitFor();
    await table.evaluate((element) => element.scrollTo({ top: 600 }));
    await page.getByRole("button", { name: "Clear" }).click();
    await table.getByText(newest).waitFor();

    // Small pages simulate thousands of events.
    await page.route(/\/v1\/events\?.*limit=/, (route) =>
      route.continue({
        url: route
          .request()
          .url()
          .replace(/limit=\d+/, "limit=30"),
      }),
    );
    await page.goto(at("/events"));
    const events = page.getByRole("table", { name: "Events" });
    const oldest = async () => {
      await events.evaluate((element) => element.scrollTo({ top: element.scrollHeight }));
      return events.getByText("master.elected").count();
    };
    await expect.poll(oldest).toBe(1);
  });

  test("small jobs are told apart, found by a label's value, and retried by their error", async () => {
    const send = async (order: string, script: string) => {
      const code = { kind: "command" as const, argv: ["sh", "-c", `echo sending; ${script}`] };
      const spec = { task: "email", queue: "mail", code, labels: { order }, ...beside };
      await dashboard.ended(
        (await dashboard.client.submit({ spec, inputs: [{ to: `<b>${order}` }] })).id,
      );
    };
    await Promise.all([send("A-1", "true"), send("A-2", "exit 4"), send("A-3", "exit 4")]);
    const page = await dashboard.page();
    await page.goto(at("/queues"));
    await page.getByRole("region", { name: "Jobs failed in mail" }).getByText("2 in 15m").waitFor();
    const card = page.getByRole("listitem").filter({ hasText: "mail" });
    await card.getByRole("link", { name: "2", exact: true }).click();
    await page.getByRole("button", { name: "succeeded 1", exact: true }).waitFor();

    await send("A-4", "kill -9 $$");
    const rows = page.getByRole("rowgroup").getByRole("row");
    await rows.filter({ hasText: /order=A-4.*"to":"<b>A-4".*SIGKILL/ }).waitFor();
    await errorsOn(page).getByText("3 jobs failed, with 2 kinds of error").waitFor();
    await errorsOn(page).getByRole("link").first().click();
    await errorsOn(page).getByText("2 jobs failed, with 1 kind of error").waitFor();
    await expect.poll(() => rows.count()).toBe(2);
    await errorsOn(page).getByRole("button", { name: "Retry" }).click();
    await page.getByRole("button", { name: "Retry 2 jobs" }).click();
    await page.getByText("2 jobs resumed.").waitFor();

    await page.goto(at("/jobs"));
    await page.getByRole("textbox", { name: "Add to the filter" }).fill("A-2");
    await page.keyboard.press("Enter");
    await expect.poll(() => rows.count()).toBe(2);
    await page.getByRole("heading", { level: 1 }).click();
    await page.keyboard.press("/");
    await page.getByRole("combobox").fill("A-1");
    await page.getByRole("option", { name: "order=A-1" }).click();
    await page.getByLabel("Input", { exact: true }).getByText("<b>A-1").waitFor();
    await page.getByRole("log").getByText("sending").waitFor();
    expect(await page.getByRole("tab").count()).toBe(0);
  });

  test("a bare word finds a tenant's jobs, and a bulk action changes only those", async () => {
    const code = { kind: "command" as const, argv: ["true"] };
    for (const tenant of ["Acme, Inc", "Acme, Inc", "Acme"]) {
      const spec = { task: "remind", queue: "later", code, tenant, delayMs: 3_600_000 };
      await dashboard.client.submit({ spec, inputs: [null] });
    }
    const page = await dashboard.page();
    await page.keyboard.press("/");
    await page.getByRole("combobox").fill("Acme");
    await page.getByRole("option", { name: "1 job of this tenant" }).waitFor();
    await page.goto(at("/jobs"));
    await page.getByRole("textbox", { name: "Add to the filter" }).fill("Acme, Inc");
    await page.keyboard.press("Enter");
    const rows = page.getByRole("rowgroup").getByRole("row");
    await expect.poll(() => rows.count()).toBe(2);
    expect(await rows.first().textContent()).toMatch(/Acme, Inc.*due in /);
    await rows.first().getByRole("checkbox").check();
    await page.getByRole("button", { name: "Select all 2" }).click();
    await page.getByRole("button", { name: "Cancel all" }).click();
    await page.getByRole("button", { name: "Cancel 2 jobs" }).click();
    await page.getByText("2 done").waitFor();
    const left = await dashboard.client.cancelJobs({ filter: "queue:later" });
    expect(left.done).toBe(1);
  });

  test("retries once, though it is clicked twice, or left before the answer", async () => {
    const page = await dashboard.page();
    let answer = () => {};
    const answered = new Promise<void>((resolve) => (answer = resolve));
    let asked = 0;
    await page.route(/\/v1\/jobs(:|\/\w+\/)retry$/, async (route) => {
      if (route.request().postData()?.includes('"dryRun":true')) return route.continue();
      asked++;
      await answered;
      await route.continue();
    });
    await page.goto(at("/jobs?filter=state:failed"));
    await page.getByRole("checkbox", { name: failed.slice(0, 8) }).check();
    await page.getByRole("button", { name: "Retry (1)" }).click();
    await page.getByRole("button", { name: "Retry 1 job" }).click();
    await page.getByRole("button", { name: "Working …" }).waitFor();
    await page.keyboard.press("Escape");
    await page.getByRole("region", { name: "Selected jobs" }).waitFor({ state: "detached" });
    await page
      .getByRole("row")
      .filter({ hasText: failed.slice(0, 8) })
      .click();
    await page.getByRole("button", { name: "Retry 1 task" }).dblclick();
    answer();
    await page.waitForURL((url) => !url.pathname.endsWith(failed));
    expect(asked).toBe(2);
  });

  test("goes on with a log after an outage, and leaves its reader where he is when the task ends", async () => {
    const { shut, open } = gate("log");
    const { id } = await dashboard.job(`seq 300; ${shut}; echo end`, beside);
    const page = await dashboard.page();
    await page.clock.install();
    let tries = 0;
    const logs = "**/v1/jobs/*/tasks/0/logs?*";
    await page.route(logs, (route) => {
      tries++;
      return route.abort();
    });
    await page.goto(at(`/jobs/${id}/0`));
    await expect.poll(() => tries).toBeGreaterThan(0);
    await page.clock.fastForward(60_000);
    const before = tries;
    await expect.poll(() => tries).toBeGreaterThan(before);
    await page.unroute(logs);
    await page.getByText(/^300 lines, .*, live$/).waitFor();
    const output = page.getByRole("log");
    await output.evaluate((element) => element.scrollTo({ top: 0 }));
    const read = await output.getByText("7", { exact: true }).last().elementHandle();
    open();
    await page.locator(".job-head .state", { hasText: "succeeded" }).waitFor();
    await page.getByText(/^301 lines, [^,]+$/).waitFor();
    expect(await read?.isVisible()).toBe(true);
  });

  test("shows the output of the task that is read, whatever fails meanwhile, and the last attempt of the next one", async () => {
    const { shut, open } = gate("fail");
    const { id } = await dashboard.job(`[ $SKEIN_TASK = 0 ] && sleep 1000; ${shut}; exit 1`, {
      tasks: 3,
      retry: { attempts: 2, backoffMs: 1 },
      ...beside,
    });
    const page = await dashboard.page();
    const output = (task: number, attempt: number) =>
      page.getByRole("region", { name: `Output of task ${task}, attempt ${attempt}` });
    await page.goto(at(`/jobs/${id}?tab=logs`));
    await page.getByRole("button", { name: "One task" }).click();
    await output(0, 1).waitFor();
    open();
    await page.getByRole("button", { name: "1 failed" }).waitFor();
    expect(await output(0, 1).count()).toBe(1);
    await page.goto(at(`/jobs/${id}/1`));
    await page.getByRole("button", { name: "1", exact: true }).click();
    await output(1, 1).waitFor();
    await page.getByRole("link", { name: "2 →" }).click();
    await output(2, 2).waitFor();
  });

  test("asks nothing while paused, goes on after that, and reckons by the master's clock", async () => {
    const { id } = await dashboard.job("[ $SKEIN_TASK = 0 ] || sleep 1000", {
      tasks: 2,
      ...beside,
    });
    const page = await dashboard.page();
    await page.clock.install({ time: Date.now() - 180_000 });
    await page.goto(at(`/jobs/${id}`));
    await page.getByText(/^50 % done .* about \d/).waitFor();

    await page.goto(at("/workers"));
    await page.getByRole("table", { name: "Workers" }).waitFor();
    await page.getByRole("button", { name: "Pause", exact: true }).click();
    let asked = 0;
    page.on("request", (request) => {
      if (new URL(request.url()).pathname === "/v1/workers") asked++;
    });
    await page.clock.fastForward(60_000);
    await page.evaluate(() => fetch("/livez"));
    expect(asked).toBe(0);
    await page.getByRole("button", { name: "Resume" }).first().click();
    await expect.poll(() => asked).toBe(1);
    await page.clock.fastForward(60_000);
    await expect.poll(() => asked).toBeGreaterThan(1);
  });
});

const errorsOn = (page: Page) => page.getByRole("region", { name: "Errors in these jobs" });

/** Moves the focus to an element with the Tab key. */
async function tabTo(page: Page, wanted: Locator): Promise<void> {
  await wanted.waitFor();
  for (let n = 0; n < 60; n++) {
    if (await wanted.evaluate((element) => element === document.activeElement)) return;
    await page.keyboard.press("Tab");
  }
  throw new Error(`the TAB key does not lead to ${String(wanted)}`);
}

/** Returns the text and position of the row in the middle of a list. */
function middleRow(table: Element): string {
  const box = table.getBoundingClientRect();
  const row = document.elementFromPoint(box.left + 300, box.top + 200)?.closest("[role=row]");
  const id = row?.querySelector("code")?.textContent;
  return `${id} at ${Math.round(row?.getBoundingClientRect().top ?? 0)}`;
}
