import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import {
  counts,
  fakeCluster,
  fakeJob,
  fakeTask,
  fakeWorker,
  page,
  problem,
  run,
} from "./fakes.fixture.ts";

describe("a command line that is not understood", () => {
  test("gets a suggestion and exit 2", async () => {
    const { code, stdout, stderr } = await run("jbo list");
    expect({ code, stdout }).toEqual({ code: 2, stdout: "" });
    expect(stderr).toMatchInlineSnapshot(`
      "error: Unknown command 'jbo'.
        fix  Did you mean job?
      "
    `);
  });

  test("in the words of other programs is told where it stands here", async () => {
    const { code, stderr } = await run("cancel 4f2a");
    expect({ code, stderr }).toMatchObject({
      code: 2,
      stderr: "error: Unknown command 'cancel'.\n  fix  Did you mean job cancel?\n",
    });
    expect((await run("ps")).stderr).toContain("Did you mean job list?");
    expect((await run("run --device gpu=0 -- ls")).stderr).toContain("Did you mean --needs gpu=1?");
  });

  test.each([
    ["squeue", "Did you mean job list?"],
    ["job wait 4f2a", "Did you mean job get JOB --wait?"],
    ["run --time=10 -- ls", "Did you mean --timeout?"],
    ["schedule set nightly --tz CET -- ls", "Did you mean --timezone?"],
    ["run -n 4 -- ls", "use --gang 4"],
    ["run --needs mem=8G -- ls", "Use memory=8G."],
  ])("in the habits of Slurm, as `%s`, submits nothing and names the way", async (line, hint) => {
    await using cluster = await fakeCluster({});
    const { code, stderr } = await cluster.run(line);
    expect(stderr).toContain(hint);
    expect({ code, requests: cluster.requests }).toEqual({ code: 2, requests: [] });
  });

  test.each([
    ["events list", "Did you mean events?"],
    ["master get m1", "Did you mean master list?"],
  ])("as `%s` does nothing, and names the way", async (line, hint) => {
    await using cluster = await fakeCluster({});
    const { code, stderr } = await cluster.run(line);
    expect(stderr).toContain(hint);
    expect({ code, requests: cluster.requests }).toEqual({ code: 2, requests: [] });
  });

  test.each(["logs", "why"])("of %s with a schedule's name points to its runs", async (verb) => {
    const unknown = () => problem("unknown_service", "Nothing here answers to that.");
    await using cluster = await fakeCluster({
      "GET /v1/services/nightly": unknown,
      "GET /v1/services/nightly/why": unknown,
      "GET /v1/services/other": unknown,
      "GET /v1/services/other/why": unknown,
      "GET /v1/schedules/nightly": () => ({ name: "nightly" }),
    });
    expect((await cluster.run(`${verb} nightly`)).stderr).toContain("skein schedule get nightly");
    expect((await cluster.run(`${verb} other`)).stderr).toContain("Nothing here answers");
  });

  test.each([
    ["order", /order is an app's task.*--filter\s+task:order/s],
    ["odrer", /app\s+tasks:\s+greet,\s+order.*--filter\s+callerId:odrer/s],
  ])("of why with the name %s points to the jobs of an app", async (name, advice) => {
    await using cluster = await fakeCluster({
      [`GET /v1/services/${name}/why`]: () => problem("unknown_service", "Nothing answers."),
      "GET /v1/apps": () => ({ items: [{ tasks: [{ name: "greet" }, { name: "order" }] }] }),
    });
    expect((await cluster.run(`why ${name}`)).stderr).toMatch(advice);
  });

  test("of a group without a command gets the group's help on stderr", async () => {
    const { code, stdout, stderr } = await run("queue");
    expect({ code, stdout }).toEqual({ code: 2, stdout: "" });
    expect(stderr).toContain("Usage: skein queue");
  });
});

test.each(["worker", "incident"])("options between %s and its subcommand apply", async (noun) => {
  await using cluster = await fakeCluster({ [`GET /v1/${noun}s`]: () => page([]) });
  const env = { SKEIN_TOKEN: "secret" };
  const { stdout } = await run(`${noun} --url ${cluster.url} --json list`, { env });
  expect(JSON.parse(stdout)).toMatchObject({ items: [] });
});

test.each([
  ["worker --cpus 2 list", "--cpus is not an option of `skein worker list`."],
  ["run --silence 2m -- ls", "Did you mean --idle-timeout?"],
  ["run --silence=2m ls", "Did you mean --idle-timeout?"],
  ["enqueue order --silence 2m", "Did you mean --idle-timeout?"],
  ["run --on-failure ask -- ls", "It must be one of continue, stop, hold."],
  ["map --input 1..3 --stop -- echo", "Did you mean --on-failure stop?"],
  ["job retry 4f2a --failed", "Unknown option '--failed'."],
  ["worker drain w1 --undo", "Did you mean worker uncordon?"],
  ["token end ana", "Did you mean token revoke?"],
  ["data remove model", "Did you mean data rm?"],
  ["incident", "Use `skein incident list`"],
  ["incident --list --since 2h", "Did you mean incident list?"],
  ["incident 4711", "`skein incident get ID`"],
  ["incident 4711 --since 2h", "`skein incident get ID`"],
  ["incident get 4711 4712", "Too many arguments"],
])("`skein %s` is a usage error, and sends nothing", async (line, advice) => {
  await using cluster = await fakeCluster({});
  const { code, stderr } = await cluster.run(line);
  expect(stderr).toContain(advice);
  expect(code).toBe(2);
  expect(cluster.requests).toEqual([]);
});

test("job retry does not claim to retry a job whose dependency has cancelled it again", async () => {
  const old = fakeJob({
    state: "cancelled",
    reason: "a job it needs did not succeed",
    after: [{ job: "9b03d5aa11223344", mode: "all" }],
  });
  await using cluster = await fakeCluster({
    "GET /v1/jobs/4f2a": () => old,
    [`POST /v1/jobs/${old.id}/retry`]: () => ({ ...old, id: "c0de00aa55667788" }),
  });
  const { stderr } = await cluster.run("job retry 4f2a");
  expect(stderr).toContain("Job c0de00aa, the retry of 4f2a91c0, was cancelled");
});

describe("help", () => {
  test("fits 80 columns and shows examples first", async () => {
    const { code, stdout } = await run("--help", { columns: 80 });
    expect(code).toBe(0);
    expect(Math.max(...stdout.split("\n").map((line) => line.length))).toBeLessThanOrEqual(80);
    expect(stdout.indexOf("Examples:")).toBeLessThan(stdout.indexOf("Options:"));
  });

  test("knows topics, commands and subcommands", async () => {
    expect((await run("help exit-codes")).stdout).toContain("no master is reachable");
    expect((await run("help job get")).stdout).toContain("Usage: skein job get");
    expect(await run("help nonsense")).toMatchObject({ code: 2 });
  });

  test("comes for every command", async () => {
    const { stdout } = await run("--help");
    const names = [...stdout.matchAll(/^ {2}([a-z]+) {2,}/gm)].map((match) => match[1]);
    expect(names).toContain("status");
    for (const name of names.filter((one) => one !== "skein")) {
      expect(await run(`${name} --help`)).toMatchObject({ code: 0, stderr: "" });
    }
  });
});

describe("job list", () => {
  const jobs = [
    fakeJob(),
    fakeJob({
      id: "77aa00112233ffee",
      state: "running",
      task: "a-task-with-a-rather-long-name-that-must-be-cut",
      queue: "film",
      tasks: 48,
      counts: counts({ ready: 30, assigned: 2, succeeded: 13, failed: 3 }),
      ended: null,
    }),
  ];

  test("has colours on a terminal, unless NO_COLOR, TERM=dumb or a flag says no", async () => {
    await using cluster = await fakeCluster({ "GET /v1/jobs": () => page(jobs) });
    const escape = "\u001b[";
    const shown = async (args: string, env: Record<string, string>, columns?: number) => {
      const { stdout } = await cluster.run(
        args,
        columns === undefined ? { env } : { env, columns },
      );
      return stdout.includes(escape);
    };
    expect(await shown("job list", {}, 100)).toBe(true);
    expect(await shown("job list", { NO_COLOR: "1" }, 100)).toBe(false);
    expect(await shown("job list", { NO_COLOR: "" }, 100)).toBe(true);
    expect(await shown("job list", { SKEIN_NO_COLOR: "1" }, 100)).toBe(false);
    expect(await shown("job list", { TERM: "dumb" }, 100)).toBe(false);
    expect(await shown("job list --no-color", { FORCE_COLOR: "1" }, 100)).toBe(false);
    expect(await shown("job list", { FORCE_COLOR: "1" })).toBe(true);
    expect(await shown("job list", {})).toBe(false);
  });

  test("is one document with --json", async () => {
    await using cluster = await fakeCluster({ "GET /v1/jobs": () => page(jobs, 99) });
    const { stdout } = await cluster.run("job list --json --limit 2 --state running");
    expect(JSON.parse(stdout)).toEqual({
      apiVersion: "skein/v1",
      items: jobs,
      total: 99,
      nextCursor: null,
    });
    const { query, token } = cluster.requests[0] ?? {};
    expect(Object.fromEntries(query ?? [])).toEqual({
      limit: "2",
      filter: "state:running",
      preview: "true",
    });
    expect(token).toBe("Bearer secret");
  });

  test("says that it shows a part", async () => {
    await using cluster = await fakeCluster({ "GET /v1/jobs": () => page(jobs, 12_345) });
    const { stderr } = await cluster.run("job list --limit 2");
    expect(stderr).toBe("2 of 12,345 jobs are shown; --limit 20 shows more.\n");
  });

  test("of nothing says what to do", async () => {
    await using cluster = await fakeCluster({ "GET /v1/jobs": () => page([]) });
    expect(await cluster.run("job list")).toEqual({
      code: 0,
      stdout: "",
      stderr: "No jobs yet. Try: skein run -- echo hi\n",
    });
  });
});

describe("one job", () => {
  const failed = fakeJob({
    state: "failed",
    counts: counts({ succeeded: 997, failed: 3 }),
    labels: { shot: "42" },
  });

  test("that failed gives exit 1 after a wait", async () => {
    await using cluster = await fakeCluster({ "GET /v1/jobs/4f2a": () => failed });
    expect(await cluster.run("job get 4f2a --wait --json")).toMatchObject({ code: 1 });
  });

  test("that is not over gives exit 6 when the wait is", async () => {
    const running = fakeJob({ state: "running", ended: null, counts: counts({ assigned: 1_000 }) });
    await using cluster = await fakeCluster({
      "GET /v1/jobs/4f2a": () => running,
      [`GET /v1/jobs/${running.id}`]: () => running,
    });
    expect(await cluster.run("job get 4f2a --wait 50ms")).toMatchObject({ code: 6 });
  });

  test("that is not there gives exit 3", async () => {
    await using cluster = await fakeCluster({
      "GET /v1/jobs/beef": () => problem("not_found", "There is no job beef."),
    });
    expect(await cluster.run("job get beef")).toMatchInlineSnapshot(`
      {
        "code": 3,
        "stderr": "error: There is no job beef.
        fix  Check the id; \`skein job list\` lists the jobs.
      ",
        "stdout": "",
      }
    `);
  });

  test("whose prefix fits several gives exit 5 and names them", async () => {
    await using cluster = await fakeCluster({
      "GET /v1/jobs/4f2a": () => problem("ambiguous", "4f2a may be 4f2a0000, 4f2a1111."),
    });
    expect(await cluster.run("job get 4f2a")).toMatchInlineSnapshot(`
      {
        "code": 5,
        "stderr": "error: The prefix matches several ids
        why  4f2a may be 4f2a0000, 4f2a1111.
        fix  Use a longer prefix.
        more skein explain ambiguous
      ",
        "stdout": "",
      }
    `);
  });
});

describe("job cancel and retry", () => {
  const running = fakeJob({
    state: "running",
    ended: null,
    counts: counts({ ready: 10, assigned: 2, succeeded: 988 }),
  });
  const routes = {
    "GET /v1/jobs/4f2a": () => running,
    [`POST /v1/jobs/${running.id}/cancel`]: () => ({ ...running, state: "cancelled" }),
    "GET /v1/jobs/aaaa": () => fakeJob({ counts: counts({ succeeded: 990, failed: 10 }) }),
    [`POST /v1/jobs/${running.id}/retry`]: () => fakeJob({ id: "bbbb91c0d1e2f3a4" }),
  };

  test("say what changed", async () => {
    await using cluster = await fakeCluster(routes);
    expect(await cluster.run("job cancel 4f2a --reason enough")).toMatchInlineSnapshot(`
      {
        "code": 0,
        "stderr": "✔ Job 4f2a91c0: 12 tasks cancelled.   see: skein job get 4f2a91c0
      ",
        "stdout": "",
      }
    `);
    expect(cluster.requests.at(-1)?.body).toBe('{"reason":"enough"}');
    expect(await cluster.run("job retry aaaa")).toMatchInlineSnapshot(`
      {
        "code": 0,
        "stderr": "✔ Job bbbb91c0 retries 10 tasks of 4f2a91c0.   watch: skein watch bbbb91c0   all output: skein output bbbb91c0 -f
      ",
        "stdout": "",
      }
    `);
  });

  test("change nothing in a dry run", async () => {
    await using cluster = await fakeCluster(routes);
    expect(await cluster.run("job cancel -n 4f2a")).toMatchInlineSnapshot(`
      {
        "code": 0,
        "stderr": "Would cancel 12 tasks of job 4f2a91c0 (2 running).
      ",
        "stdout": "",
      }
    `);
    expect(await cluster.run("job retry -n aaaa")).toMatchInlineSnapshot(`
      {
        "code": 0,
        "stderr": "Would retry 10 tasks of job 4f2a91c0.
      ",
        "stdout": "",
      }
    `);
    const others = cluster.requests.filter(({ route }) => !route.startsWith("GET"));
    expect(others).toMatchObject([
      { route: expect.stringMatching(/\/retry$/), body: '{"dryRun":true}' },
    ]);
  });

  test("continue after one that fails, and give exit 8", async () => {
    await using cluster = await fakeCluster(routes);
    const ran = await cluster.run("job cancel -", { stdin: "beef\n4f2a\n" });
    expect(ran).toMatchInlineSnapshot(`
      {
        "code": 8,
        "stderr": "✖ beef
      error: There is no GET /v1/jobs/beef here.
        fix  Check the id; \`skein job list\` lists the jobs.
      ✔ Job 4f2a91c0: 12 tasks cancelled.   see: skein job get 4f2a91c0
      ",
        "stdout": "",
      }
    `);
  });
});

describe("tasks", () => {
  test("must be named where a job has several", async () => {
    await using cluster = await fakeCluster({ "GET /v1/jobs/4f2a": () => fakeJob() });
    expect(await cluster.run("task get 4f2a")).toMatchInlineSnapshot(`
      {
        "code": 2,
        "stderr": "error: Job 4f2a91c0 has 1,000 tasks: specify one.
        fix  Use 4f2a91c0/NUMBER; \`skein task list 4f2a91c0\` lists the tasks.
      ",
        "stdout": "",
      }
    `);
  });
});

describe("why", () => {
  test("points from the name of a schedule to its page and its last run", async () => {
    const unknown = () => problem("unknown_service", "There are no services.");
    await using cluster = await fakeCluster({
      "GET /v1/services/nightly": unknown,
      "GET /v1/services/nightly/why": unknown,
      "GET /v1/schedules/nightly": () => ({ name: "nightly", last: { job: "4f2a91c0d1e2f3a4" } }),
    });
    const { stderr } = await cluster.run("why nightly");
    expect(stderr).toContain("nightly is a schedule");
    expect(stderr).toContain("skein schedule get nightly");
    expect(stderr).toContain("skein why 4f2a91c0");
  });

  test("asks about the task of a job that tells most", async () => {
    const job = fakeJob({ state: "running", counts: counts({ ready: 12, succeeded: 988 }) });
    const why = {
      task: "4f2a91c0d1e2f3a4/17",
      state: "ready",
      verdict: "It waits for a worker with gpu.",
      reasons: [
        { rule: "capacity", text: "has no gpu", workers: ["w1", "w2"] },
        { rule: "labels", text: "lacks zone=eu-1", workers: ["w3"] },
      ],
      line: { tasks: 0, jobs: 0, text: "Nothing is ahead of it." },
      forecast: null,
      change: [{ text: "Let worker w4 take work again.", command: "skein worker uncordon w4" }],
      attempts: [{ attempt: 1, worker: "w2", text: "Its worker was lost: it fell silent." }],
    };
    await using cluster = await fakeCluster({
      "GET /v1/jobs/4f2a": () => job,
      [`GET /v1/jobs/${job.id}/tasks`]: () => page([fakeTask({ state: "ready" })], 12),
      "GET /v1/jobs/4f2a/tasks/17/why": () => why,
    });
    expect(await cluster.run("why 4f2a")).toMatchInlineSnapshot(`
      {
        "code": 0,
        "stderr": "",
        "stdout": "Job 4f2a91c0, running: 12 ready, 988 succeeded.
      The first of 12 that are ready:
      task 4f2a91c0/17, ready: It waits for a worker with gpu.

      RULE      WORKERS  BECAUSE
      capacity  w1,w2    has no gpu
      labels    w3       lacks zone=eu-1

      ATTEMPT  WORKER  WHAT HAPPENED
            1  w2      Its worker was lost: it fell silent.

      Nothing is ahead of it.
      Let worker w4 take work again.   skein worker uncordon w4
      ",
      }
    `);
    expect(cluster.requests[1]?.query.get("filter")).toBe("state:ready");
  });
});

describe("workers and queues", () => {
  test("are changed, and say so", async () => {
    await using cluster = await fakeCluster({
      "PATCH /v1/queues/film": () => ({ name: "film" }),
      "POST /v1/workers/laptop/drain": () => fakeWorker({ state: "draining" }),
      "GET /v1/queues": () => page([]),
      "GET /v1/workers": () => page([fakeWorker()]),
    });
    expect((await cluster.run("queue set film --weight 0.5 --running-max 4")).stderr)
      .toMatchInlineSnapshot(`
        "✔ Queue film: weight 0.5, at most 4 running.   see: skein queue list
        "
      `);
    expect(cluster.requests[0]?.body).toBe('{"weight":500,"runningMax":4}');
    expect((await cluster.run("queue pause film --reason full")).stderr).toMatchInlineSnapshot(`
      "✔ Queue film: paused.   resume: skein queue resume film
      "
    `);
    expect((await cluster.run("queue pause film -n")).stderr).toMatchInlineSnapshot(`
      "Would change queue film: paused (no such queue yet).
      "
    `);
    expect((await cluster.run("worker drain laptop")).stderr).toMatchInlineSnapshot(`
      "✔ Draining laptop: 2 tasks running, at most 1h. It will then exit.   undo: skein worker uncordon laptop
      "
    `);
    expect((await cluster.run("worker drain laptop -n")).stderr).toMatchInlineSnapshot(`
      "Would drain worker laptop: 2 tasks running on it.
      "
    `);
    expect(await cluster.run("queue set film")).toMatchObject({ code: 2 });
  });
});

describe("results", () => {
  test("are lines of JSON; a task without one gives null and exit 1", async () => {
    const job = fakeJob({ tasks: 3, counts: counts({ succeeded: 2, failed: 1 }), state: "failed" });
    await using cluster = await fakeCluster({
      "GET /v1/jobs/4f2a": () => job,
      [`GET /v1/jobs/${job.id}`]: () => job,
      [`GET /v1/jobs/${job.id}/results`]: () => '1\n@{"task":1,"state":"failed"}\n{"a":3}\n',
    });
    expect(await cluster.run("results 4f2a")).toMatchInlineSnapshot(`
      {
        "code": 1,
        "stderr": "✖ 1 task of job 4f2a91c0 did not succeed.   which: skein task list 4f2a91c0 --state failed   retry: skein job retry 4f2a91c0
      ",
        "stdout": "1
      null
      {"a":3}
      ",
      }
    `);
  });
});

describe("where the cluster is", () => {
  test("is told by the data directory", async () => {
    await using cluster = await fakeCluster({ "GET /v1/queues": () => page([]) });
    await using dir = await temporary();
    await leaveAddress(dir.path, "m1", cluster.url);
    await writeFile(join(dir.path, "token"), "of-the-directory\n");
    const bySkeinData = { env: { SKEIN_DATA: dir.path } };
    expect(await run("queue list", bySkeinData)).toMatchObject({ code: 0 });
    // --data and its token take precedence over the environment.
    const env = { SKEIN_URL: "http://127.0.0.1:9", SKEIN_TOKEN: "other" };
    expect(await run(`queue list --data ${dir.path}`, { env })).toMatchObject({ code: 0 });
    expect(new Set(cluster.requests.map(({ token }) => token))).toEqual(
      new Set(["Bearer of-the-directory"]),
    );
  });

  test("is told by the environment where the directory has no token, or no master", async () => {
    await using cluster = await fakeCluster({ "GET /v1/queues": () => page([]) });
    await using dir = await temporary();
    const env = { SKEIN_URL: cluster.url, SKEIN_TOKEN: "of-the-environment" };
    // A remote worker uses --data only for its own files.
    expect(await run(`queue list --data ${dir.path}`, { env })).toMatchObject({ code: 0 });
    await leaveAddress(dir.path, "m1", cluster.url);
    expect(await run(`queue list --data ${dir.path}`, { env })).toMatchObject({ code: 0 });
    const tokens = cluster.requests.map(({ token }) => token);
    expect(tokens).toEqual(["Bearer of-the-environment", "Bearer of-the-environment"]);
  });

  test("is told by any of the masters of a directory", async () => {
    await using cluster = await fakeCluster({ "GET /v1/queues": () => page([]) });
    await using dir = await temporary();
    const { url: gone, [Symbol.asyncDispose]: close } = await fakeCluster({});
    await close();
    await leaveAddress(dir.path, "m1", gone);
    await leaveAddress(dir.path, "m2", cluster.url);
    const env = { SKEIN_DATA: dir.path, SKEIN_TOKEN: "x" };
    expect(await run("queue list", { env })).toMatchObject({ code: 0 });
  });

  test("is not known: exit 7 and how to start one", async () => {
    await using dir = await temporary();
    const { code, stderr } = await run("status", { env: { SKEIN_DATA: dir.path } });
    expect(code).toBe(7);
    expect(stderr.replaceAll(dir.path, "DIR")).toMatchInlineSnapshot(`
      "error: No cluster found: SKEIN_URL is not set, and there is no DIR/masters/*/address.
        fix  Start one with \`skein up\`, or specify another with --url or SKEIN_URL. For a cluster in DATABASE_URL, add --database.
      "
    `);
  });

  test("is known, but nobody answers: exit 7", async () => {
    const { url, [Symbol.asyncDispose]: close } = await fakeCluster({});
    await close();
    const env = { SKEIN_URL: url, SKEIN_TOKEN: "x" };
    const { code, stderr } = await run("status", { env });
    expect(code).toBe(7);
    expect(stderr.replace(/for [\d.]+ s/, "for 1 s").replace(new URL(url).host, "HOST"))
      .toMatchInlineSnapshot(`
        "error: No master is reachable at HOST: connection refused (tried for 1 s).
          fix  Start one with \`skein up\`, or specify another with --url or SKEIN_URL.
        "
      `);
  });

  test("needs the right token: exit 4", async () => {
    await using cluster = await fakeCluster({
      "GET /v1/status": () => problem("unauthorized", "The token is not the cluster's."),
    });
    expect(await cluster.run("status")).toMatchInlineSnapshot(`
      {
        "code": 4,
        "stderr": "error: No valid token
        why  The token is not the cluster's.
        fix  Set SKEIN_TOKEN, or run where the data directory is readable.
        more skein explain unauthorized
      ",
        "stdout": "",
      }
    `);
  });

  async function leaveAddress(dir: string, id: string, url: string) {
    await mkdir(join(dir, "masters", id), { recursive: true });
    await writeFile(join(dir, "masters", id, "address"), `${url}\n`);
  }

  async function temporary() {
    const path = await mkdtemp(join(tmpdir(), "skein-cli-test-"));
    return { path, [Symbol.asyncDispose]: () => rm(path, { recursive: true, force: true }) };
  }
});

test("revoking the token that is named after an app names the app's other tokens", async () => {
  const ended = [{ name: "shop", role: "app", app: "shop" }];
  const items = ["shop", "blog"].map((app) => ({ name: `${app}-2`, role: "app", app }));
  await using cluster = await fakeCluster({
    "DELETE /v1/tokens/shop": () => ({ name: "shop", ended, jobs: [], jobsTotal: 0, made: [] }),
    "GET /v1/tokens": () => ({ items }),
  });
  const { stderr } = await cluster.run("token revoke shop");
  expect(stderr.match(/skein token revoke \S+/g)).toEqual(["skein token revoke shop-2"]);
});
