// Checks that the command line can do everything the dashboard does, through the same API.

import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { createServer, request } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { Cli } from "../../src/cli/invocation/cli.ts";
import { fakeIo, run, wordsOf } from "../../src/cli/fakes.fixture.ts";
import { runCli, wholeProgram } from "../../src/cli/program.ts";
import { openShop, suspendedOrder } from "../browser/apps.fixture.ts";
import { chromiumFound, Dashboard } from "../browser/dashboard.fixture.ts";
import { operationOf, operationsByCall } from "../operations.ts";
import { until } from "../processes/process-cluster.ts";

/** Operations that no command calls, and why. */
const withoutCommand: Readonly<Record<string, string>> = {
  openapi: "for programs that make other programs",
  reference: "the same for people: a page of the master",
  pushLogs: "workers alone send it",
  findCached: "workers alone send it",
  earlierTasks: "`skein map --resume` sends it by itself",
  putSmallPayloads: "`skein map` sends it by itself",
  smallPayloads: "`skein data get` asks for it by itself",
  declareTasks: "`worker.jobs` alone sends it",
  removeApp: "`skein app remove` needs a version without workers, which this cluster lacks",
  resumeLimit: "`skein limit resume` needs a limit, which this cluster lacks",
  unsubscribe: "`skein topic unsubscribe` needs a subscription without workers, which it lacks too",
  submitJobs: "a command submits one job",
  namedResult: "`skein enqueue --wait` uses waitJobs, and this only for a large result",
  namedResults: "a command follows one job",
  namedJob:
    "`skein job list --filter callerId:ID` finds the job, and the other commands take its own id",
  namedStream: "the same",
  cancelNamedJob: "the same",
  retryNamedJob: "the same",
  changeNamedJob: "the same",
  sendNamedEvent: "the same",
  followJobs: "it serves the pages of an application, and `skein job list` takes a tenant",
  findTasks: "`skein task list` and `skein worker get` ask for tasks of one job, or of one worker",
  jobAttempts: "`skein task get` tells the attempts of each task",
  graph: "`skein job get` names the jobs that a job waits for",
  jobCounts: "`skein job list --state` tells the total of each state",
  payloadCopies: "`skein data list NAME` shows the copies of a name's files",
  taskImage: "a terminal shows no images; `skein data get` and `skein results` fetch them",
  blobs: "`skein status` says which blobs lack a copy",
  gatewayBeat: "gateways alone send it",
  waits: "tasks alone send it",
  save: "the same",
  saved: "the same",
  attemptSteps: "the same",
  passed: "the same",
  hookWork: "the same",
  undoWork: "the same",
  demand: "a scaler such as KEDA reads it",
  poolBeat: "`skein autoscale` sends it, and runs until it is stopped",
  beginDrill: "`skein drill` sends it, and test/processes/drill.test.ts runs that command",
  endDrill: "the same",
  probe: "`skein doctor` sends it only when it examines a cluster on several machines",
};

/** Changes that the page does not make, and why. */
const withoutPage: Readonly<Record<string, string>> = {
  submit: "work comes from where its code is; the page shows the command",
  submitJobs: "the same",
  waitJobs: "it changes nothing, and the page follows events",
  namedResults: "the same",
  earlierTasks: "it changes nothing, and only `skein map --resume` needs it",
  cancelNamedJob: "the page knows the job's own id, and uses that",
  retryNamedJob: "the same",
  changeNamedJob: "the same",
  sendNamedEvent: "the same",
  part: "the same",
  close: "the same",
  putPayload: "the same",
  postPayload: "the same",
  checkUpload: "the same",
  putSmallPayloads: "the same",
  keep: "the same",
  setSchedule: "the same",
  removeName: "deleted data does not come back, so it is deleted in a terminal",
  freeResults: "the same",
  removeSchedule: "the same",
  declareTasks: "`worker.jobs` alone sends it",
  removeApp: "enqueues of its tasks fail afterward, so it is typed in a terminal",
  resumeLimit: "it overrules what a provider has asked for, so it is typed in a terminal",
  unsubscribe: "later messages no longer reach the task, so it is typed in a terminal",
  deleteJobs: "the page deletes one job at a time, because a wrong filter cannot be taken back",
  eraseTenant: "it cannot be taken back, so it is typed in a terminal",
  markTask: "it overrules what a task has done, so it is typed in a terminal",
  abandonTask: "it lets two jobs of one key run together, so it is typed in a terminal",
  setHook: "the secrets of a webhook are typed in a terminal",
  pauseHook: "hooks are changed where they are set",
  removeHook: "the same",
  pushLogs: "workers alone send it",
  findCached: "workers alone send it",
  gatewayBeat: "gateways alone send it",
  waits: "tasks alone send it",
  save: "the same",
  attemptSteps: "the same",
  passed: "the same",
  poolBeat: "the command that adds and removes machines sends it",
  beginDrill: "a drill starts processes on the machine where it is typed",
  endDrill: "the same",
  whatIf: "it changes nothing, and only replays a past load",
  loginCode: "it opens the page",
  probe: "it changes nothing, and measures the path from the machine that sends it",
  join: "the machine that joins sends it",
  leave: "the machine that leaves sends it",
  makeToken: "a session must not outlive itself by a new token; the page shows the command",
  endTokens: "tokens are ended where they are made, in a terminal",
};

/** No worker has a GPU, so a task that needs one waits. */
const gpu = { amounts: { gpu: 1_000 } };

/** Commands that run until stopped, or that need a file of the user's. They are only parsed. */
const isOngoing = /^skein (worker|master|watch)( -|$)| -f|^skein serve /;
/** These would wait for a replica, and the service of this test has no worker that fits it. */
const waitsForReplica = /^skein service (set|restart|rollback) /;

describe.skipIf(chromiumFound === undefined)(
  "every action of the dashboard has its equal in CLI and API (skipped without Chromium)",
  () => {
    let dashboard: Dashboard;
    let asked: Set<string>;
    let env: Readonly<Record<string, string>>;
    let close: () => void;
    let shop: Awaited<ReturnType<typeof openShop>>;
    beforeAll(async () => {
      dashboard = await Dashboard.open();
      shop = await openShop(dashboard, "ana");
      asked = new Set();
      const listening = await listen(dashboard.cluster.url, asked);
      close = listening.close;
      env = { SKEIN_URL: listening.url, SKEIN_TOKEN: dashboard.cluster.token };
    });
    afterAll(async () => {
      close();
      await dashboard[Symbol.asyncDispose]();
    });

    /** Returns the API operations that a command line calls. */
    async function operationsOf(line: string): Promise<readonly string[]> {
      asked.clear();
      const { code, stderr } = await run(line.replace(/^skein /, ""), {
        env,
        ...(line.includes(" put - ") && { stdin: "x".repeat(2 ** 21) }),
      });
      expect([line, code === 2 ? stderr : ""]).toEqual([line, ""]);
      return [...asked];
    }

    test("each operation has a method of the client, a command, and where it changes something a place on the page", async () => {
      const { id: job } = await dashboard.job("echo hi; exit 1", { tasks: 3 });
      await dashboard.ended(job);
      const { id: waits } = await dashboard.job("true", { tasks: 2, needs: gpu });
      const byCommand = new Set<string>();
      const { order, remind } = shop;
      for (const line of [...commandsOfApps(order, remind), ...commandsFor(job, waits)]) {
        for (const operation of await operationsOf(line)) byCommand.add(operation);
      }
      for (const operation of await watched(env, asked)) byCommand.add(operation);
      const invitation = await dashboard.token("ana", "submitter", true);
      for (const operation of await joinedAndLeft(invitation, env, asked)) byCommand.add(operation);
      const byCall = await operationsByCall();
      const used = callsIn("../../dashboard/src").map((call) => byCall.get(call));
      const wrong: string[] = [];
      for (const { operation, changes } of await operations(dashboard)) {
        const hasCall = [...byCall.values()].some((one) => one === operation);
        if (!hasCall && !(operation in withoutCommand)) wrong.push(`${operation}: no method`);
        if (byCommand.has(operation) === operation in withoutCommand) {
          wrong.push(`${operation}: a command, or a reason for none`);
        }
        const onPage = used.some((one) => one === operation);
        if (changes && onPage === operation in withoutPage) {
          wrong.push(`${operation}: a place on the page, or a reason for none`);
        }
      }
      expect(wrong).toEqual([]);
    });

    test("each screen shows commands that are understood, and among them one for each thing it changes", async () => {
      const { id: job } = await dashboard.job("exit 1", { tasks: 2 });
      await dashboard.ended(job);
      const { id: waits } = await dashboard.job("true", { tasks: 2, needs: gpu });
      const code = { kind: "command" as const, argv: ["true"] };
      const { versions } = await dashboard.client.setService("shop", { code, needs: gpu });
      const order = await suspendedOrder(dashboard, "8");
      const page = await dashboard.page();
      const screens = [
        "/",
        `/jobs/${order}`,
        `/jobs/${job}`,
        `/jobs/${waits}/0`,
        `/jobs/${waits}`,
        `/jobs/${job}/0`,
        "/jobs",
      ];
      const shown = new Set<string>();
      for (const path of [
        ...screens,
        "/workers",
        "/workers/w1",
        "/queues",
        "/apps",
        "/schedules",
        "/masters",
        "/events",
        "/incidents",
        "/incidents/report?since=1",
        "/services",
        `/jobs/${versions[0]?.job}`,
        "/services/shop",
      ]) {
        const lines = await commandsOn(page, dashboard.cluster.url + path);
        for (const line of lines)
          shown.add(
            line
              .replace("NAME", "default")
              .replace(" BATCH", " 1")
              .replace(" ID", " w2")
              .replace(" JOB", ` ${waits}`),
          );
      }
      const byShown = new Set<string>();
      // The other commands still need the jobs.
      const deletes = (line: string) => Number(line.startsWith("skein job delete"));
      for (const line of [...shown].sort((a, b) => deletes(a) - deletes(b))) {
        if (isOngoing.test(line)) expect([line, await isUnderstood(line)]).toEqual([line, true]);
        else {
          const ends = waitsForReplica.test(line) ? `${line} --detach` : line;
          for (const operation of await operationsOf(ends)) byShown.add(operation);
        }
      }
      const byCall = await operationsByCall();
      const changing = new Set(
        (await operations(dashboard)).flatMap((one) => (one.changes ? one.operation : [])),
      );
      const changed = callsIn("../../dashboard/src")
        .map((call) => byCall.get(call) ?? "")
        .filter((operation) => changing.has(operation));
      expect(changed.length).toBeGreaterThan(5);
      expect(changed.filter((operation) => !byShown.has(operation))).toEqual([]);
    });
  },
);

const commandsOfApps = (order: string, remind: string): readonly string[] => [
  "skein app list",
  "skein app get",
  "skein limit list",
  "skein topic list",
  "skein tenant erase acme --dry-run",
  "skein enqueue remind --wait",
  `skein job change ${remind} --priority 1`,
  `skein job get ${order}`,
  `skein job send ${order} paid`,
];

/** Every other command that calls a master, ordered so that none interferes with the next. */
const commandsFor = (job: string, waits: string): readonly string[] => [
  "skein version",
  "skein status",
  "skein run -- true",
  "skein map examples/square.ts --input 1..50000",
  "skein job list --state failed",
  "skein job errors",
  `skein job get ${job}`,
  `skein job retry ${job}`,
  `skein job retry --filter state:failed --dry-run`,
  "skein job recover --filter state:failed --dry-run",
  "skein job release --filter state:parked --dry-run",
  `skein job report ${job} /dev/null`,
  `skein task list ${job}`,
  `skein task get ${job}/0`,
  `skein task retry ${waits}/0`,
  `skein task cancel ${waits}/0`,
  `skein task mark ${job}/0 failed`,
  `skein task abandon ${job}/0`,
  `skein why ${job}/0`,
  `skein logs ${job}`,
  `skein logs ${job}/0`,
  `skein job stream ${job}/0`,
  `skein results ${job}`,
  `skein output ${job}`,
  `skein job cancel ${waits}`,
  "skein job cancel --filter state:unfinished --dry-run",
  "skein data put - --name notes",
  "skein data put examples/square.ts",
  "skein data list",
  "skein data list square.ts",
  "skein data get square.ts -",
  "skein data rm square.ts",
  `skein data rm ${job}`,
  "skein job delete --filter state:failed --dry-run",
  `skein job delete ${job}`,
  "skein serve --name web --needs gpu=1 --detach -- true",
  "skein service list",
  "skein service get web",
  "skein why web",
  "skein service remove web",
  "skein call web / --timeout 1s",
  "skein schedule set nightly --every 1d -- true",
  "skein schedule list",
  "skein schedule get nightly",
  "skein schedule pause nightly",
  "skein schedule run nightly",
  "skein schedule remove nightly",
  "skein hook set chat --on trouble.ended --webhook-env SKEIN_URL",
  "skein hook list",
  "skein hook get chat",
  "skein hook pause chat",
  "skein hook remove chat",
  "skein queue list",
  "skein queue get default",
  "skein queue set default --weight 2",
  "skein worker list",
  "skein worker get w1",
  "skein worker cordon w1",
  "skein worker uncordon w1",
  "skein worker drain w2 --no-exit",
  "skein worker remove w1",
  "skein master list",
  "skein master step-down",
  "skein journal acknowledge",
  "skein events",
  "skein incident list",
  "skein incident --since 1h",
  "skein what-if",
  "skein ui --no-open",
  "skein token create ci",
  "skein token list",
  "skein token revoke ci",
];

/** Collects the operations that `skein watch` calls. */
async function watched(env: Readonly<Record<string, string>>, asked: Set<string>) {
  asked.clear();
  const io = fakeIo({ env });
  const ended = runCli(["watch"], io);
  await until(() => io.text.stdout !== "");
  io.interrupt();
  await ended;
  return [...asked];
}

/** Collects the operations that a person's `skein join` and `skein leave` call. */
async function joinedAndLeft(
  invitation: string,
  env: Readonly<Record<string, string>>,
  asked: Set<string>,
) {
  const home = mkdtempSync(join(tmpdir(), "skein-person-"));
  asked.clear();
  try {
    for (const line of [`join ${env["SKEIN_URL"]} ${invitation}`, "leave"]) {
      const ran = await run(line, { env: { XDG_CONFIG_HOME: home, SKEIN_DATA: home } });
      expect(ran.code, ran.stderr).toBe(0);
    }
  } finally {
    rmSync(home, { recursive: true });
  }
  return [...asked];
}

async function operations(dashboard: Dashboard) {
  const document = (await dashboard.client.openapi()) as {
    readonly paths: Readonly<Record<string, Readonly<Record<string, { operationId: string }>>>>;
  };
  return Object.values(document.paths).flatMap((methods) =>
    Object.entries(methods).map(([method, { operationId }]) => ({
      operation: operationId,
      changes: method !== "get",
    })),
  );
}

/** Lists the client methods that the sources under `path` call, or whose routes they request directly. */
function callsIn(path: string): readonly string[] {
  const folder = fileURLToPath(new URL(path, import.meta.url));
  const files = readdirSync(folder, { recursive: true, encoding: "utf8" });
  const texts = files
    .filter((file) => /\.tsx?$/.test(file))
    .map((file) => readFileSync(join(folder, file), "utf8"));
  const calls = texts.flatMap((text) => [
    ...text.matchAll(/\b(?:client\s*\.|pathOf\(")(\w+)[("]/g),
    ...text.matchAll(/\bsend(?:Once|WithKey)\([^,]+,\s*"(\w+)"/g),
  ]);
  return [...new Set(calls.map(([, name = ""]) => name))];
}

/** Returns the commands in a screen's "as CLI" dialog. */
async function commandsOn(page: Page, url: string): Promise<readonly string[]> {
  await page.goto(url);
  await page.getByRole("heading", { level: 1 }).waitFor();
  await page.keyboard.press("c");
  const dialog = page.getByRole("dialog", { name: "This screen as commands" });
  await dialog.locator("dd").first().waitFor();
  return dialog.locator("dd code").allInnerTexts();
}

/** Parses a command line without running it. */
async function isUnderstood(line: string): Promise<boolean> {
  const stop = new Error("understood");
  const program = await wholeProgram(
    new Cli(fakeIo(), { noColor: true, ascii: false, debug: false }),
  );
  program.hook("preAction", () => {
    throw stop;
  });
  const [, ...words] = wordsOf(line);
  return program.parseAsync(words, { from: "user" }).then(
    () => false,
    (error: unknown) => error === stop,
  );
}

/** Starts a proxy to a master that records the operations it forwards. */
async function listen(master: string, asked: Set<string>) {
  const server = createServer((incoming, answer) => {
    const { method = "", url = "", headers } = incoming;
    asked.add(operationOf(method, url) ?? `${method} ${url}`);
    const onward = request(master + url, { method, headers }, (response) => {
      answer.writeHead(response.statusCode ?? 0, response.headers);
      response.pipe(answer);
    });
    onward.on("error", () => answer.destroy());
    answer.on("close", () => onward.destroy());
    incoming.pipe(onward);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as AddressInfo;
  return {
    url: `http://127.0.0.1:${port}`,
    close: () => {
      server.close();
      server.closeAllConnections();
    },
  };
}
