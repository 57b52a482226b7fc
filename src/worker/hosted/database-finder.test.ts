// When a worker with `database` runs a look-up, and how its calls follow the result. The launcher is scripted.

import { afterEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { createClient } from "../../client/client.ts";
import { namedCalls } from "../../client/named/named-calls.ts";
import { producerPaths } from "../../protocol/producer-paths.ts";
import type { Transport } from "../../client/transport.ts";
import { createProducer } from "../../producer/producer.ts";
import { SkeinError, toProblem } from "../../protocol/errors.ts";
import { FakeMaster } from "../sessions/master.fixture.ts";
import { plainTransport } from "./cluster-finder.ts";
import { DatabaseFinder } from "./database-finder.ts";
import { Declarations } from "./declarations.ts";
import { connector, hostedJobs } from "./hosted-jobs.ts";
import { lookUpEnv, withoutPassword, type lookUp } from "./look-up.ts";
import { producerOptions } from "./options.ts";
import { WatchedTransport } from "./watched-transport.ts";

const options = { app: "shop", database: "postgres://ada:hunter%402@127.0.0.1:1/shop" };
const away = new SkeinError("unreachable", "No master has run.", { hint: "Start one." });
const at = (...masters: string[]) => ({ masters, token: "secret" });

afterEach(() => void vi.useRealTimers());

function begin(...masters: string[]) {
  const launcher = vi.fn<typeof lookUp>(async () => at(...masters));
  const warnings: string[] = [];
  const closing = new AbortController();
  const host = { warn: (text: string) => void warnings.push(text), closing: closing.signal };
  const finder = new DatabaseFinder(options, host, launcher);
  const calls = hostedJobs(
    connector(finder),
    new Declarations("shop", () => false),
    () => undefined,
  );
  const jobs = createProducer({ ...producerOptions(options), skein: { [namedCalls]: calls } });
  return { launcher, warnings, closing, finder, jobs };
}

describe("before the first master", () => {
  test("calls wait for a minute or their own limit, share few look-ups, and name the remedy", async () => {
    vi.useFakeTimers();
    const { launcher, warnings, jobs } = begin();
    launcher.mockRejectedValue(away);
    const failed = vi.fn();
    for (let n = 0; n < 3; n++) jobs.enqueue("send", n).catch(failed);
    jobs.enqueue("send", 0, { callTimeout: "2s" }).catch(failed);
    await vi.advanceTimersByTimeAsync(59_000);
    expect(failed).toHaveBeenCalledTimes(1);
    await vi.advanceTimersByTimeAsync(2_000);
    expect(failed).toHaveBeenCalledTimes(4);
    expect(failed.mock.lastCall?.[0].hint).toContain("Start one.");
    expect(launcher.mock.calls.length).toBeLessThan(28);
    expect(warnings).toEqual(["No master has run. Start one."]);
    expect(vi.getTimerCount()).toBe(0);
  });

  test("a close ends the wait of a start, and its look-up", async () => {
    const { launcher, closing, finder } = begin();
    launcher.mockReturnValue(new Promise(() => {}));
    const reached = finder.reach();
    closing.abort(new Error("closed"));
    finder.release();
    await expect(reached).rejects.toThrow("closed");
    expect(launcher.mock.lastCall?.[0].signal.aborted).toBe(true);
  });

  test("a permanent error fails calls without a process each, and the next start tries again", async () => {
    vi.useFakeTimers();
    const { launcher, finder, jobs } = begin("http://127.0.0.1:1");
    launcher.mockRejectedValueOnce(new SkeinError("invalid", "The password is wrong."));
    await expect(finder.reach()).rejects.toThrow("password");
    await expect(jobs.enqueue("send", 1)).rejects.toThrow("password");
    await expect(finder.reach()).resolves.toBeDefined();
  });
});

test("a running worker whose password is refused logs in at most five times in 150 s", async () => {
  vi.useFakeTimers();
  const { launcher, finder } = begin("http://127.0.0.1:1");
  const known = await finder.reach();
  launcher.mockClear().mockRejectedValue(new SkeinError("invalid", "The password is wrong."));
  for (let second = 0; second < 150; second++) {
    vi.advanceTimersByTime(1_000);
    await finder.relocate(known, false);
  }
  expect(launcher).toHaveBeenCalledTimes(5);
});

test("the known addresses outlast a failed look-up, and only a start replaces a revoked token", async () => {
  vi.useFakeTimers();
  const { launcher, finder } = begin("http://127.0.0.1:1");
  const known = await finder.reach();
  finder.explain(new SkeinError("unauthorized", "It was revoked.", { ended: true }), known);
  vi.advanceTimersByTime(5_000);
  launcher.mockRejectedValueOnce(away);
  expect(await finder.relocate(known, true)).toBe(known);
  vi.advanceTimersByTime(5_000);
  await finder.reach();
  await finder.reach();
  expect(launcher.mock.calls.map(([{ token }]) => token)).toEqual([undefined, "secret", undefined]);
});

/** Its `keys` are the idempotency keys of the enqueues that have arrived. */
async function serve(status: number, body: object | string) {
  const master = await FakeMaster.start();
  onTestFinished(() => master[Symbol.asyncDispose]());
  const keys = new Set<unknown>();
  master.http = ({ method, headers }, response) => {
    if (method === "POST") keys.add(headers["idempotency-key"]);
    const isPage = typeof body === "string";
    if (isPage) response.removeHeader("skein-index");
    response.writeHead(status);
    response.end(isPage ? body : JSON.stringify(body));
  };
  return { url: master.url, keys };
}

/** Without a backoff, no test waits for a real timer. */
async function connected(...masters: string[]) {
  const begun = begin(...masters);
  using _longAgo = vi.spyOn(performance, "now").mockReturnValue(-60_000);
  await begun.finder.find();
  return begun;
}

const accepted = { journalId: "1", items: [{ id: "7", created: true }] };

test.each([
  ["a router without an instance", 404, "Not found"],
  ["a placeholder page", 200, "Coming soon"],
  ["another service's JSON", 200, '{"items":[{}]}'],
  ["another cluster", 401, toProblem(new SkeinError("unauthorized", "Unknown token."))],
])("an enqueue that meets %s follows the master, and keeps its key", async (_, status, body) => {
  const [old, next] = [await serve(status, body), await serve(200, accepted)];
  const { launcher, jobs } = await connected(old.url);
  launcher.mockResolvedValue(at(next.url));
  await expect(jobs.enqueue("send", 1)).resolves.toMatchObject({ created: true });
  expect(next.keys).toEqual(old.keys);
  expect(launcher).toHaveBeenCalledTimes(2);
});

test("a failed address causes no look-up while another one responds", async () => {
  const [gone, live] = [await serve(502, "Bad gateway"), await serve(200, accepted)];
  const access = at(gone.url, live.url);
  const { transport, close } = plainTransport(access);
  onTestFinished(close);
  const texts: Promise<string>[] = [];
  const recorded: Transport = async (request) => {
    const response = await transport(request);
    const text = response.text();
    texts.push(text);
    return { ...response, text: () => text };
  };
  const onAllFailed = vi.fn(async () => {});
  const { send } = new WatchedTransport(access, { transport: recorded, close }, onAllFailed);
  await createClient({ ...access, transport: send }).request({ method: "GET", path: "/v1/jobs" });
  // Each address gets the call and a probe.
  await expect.poll(() => texts.length).toBeGreaterThanOrEqual(4);
  await Promise.all(texts);
  await new Promise(setImmediate);
  expect(onAllFailed).not.toHaveBeenCalled();
});

test("the launcher gets the application's certificate authorities, but not its loaders", () => {
  const trusted = { SKEIN_JOURNAL_CA_FILE: "db.pem", NODE_EXTRA_CA_CERTS: "router.pem" };
  const env = { ...trusted, NODE_OPTIONS: "--import tsx --use-openssl-ca" };
  expect(lookUpEnv(env, ["--inspect", "--use-system-ca"])).toMatchObject({
    ...trusted,
    NODE_OPTIONS: "--use-openssl-ca --use-system-ca",
  });
});

test("the output of a launcher that has crashed loses the password in every spelling", () => {
  const said = `${options.database} hunter%402 hunter@2`;
  expect(withoutPassword(said, options.database)).toBe("… … …");
});

test("if a new cluster does not know a running worker's task yet, only that task's jobs are resent", async () => {
  const declarations = new Declarations("shop", (task) => task === "send");
  const jobs = [{ task: "send" }, { task: "typo" }];
  const problem = toProblem(new SkeinError("unknown_task", "There is no such task."));
  const request = { method: "POST", path: producerPaths.enqueue, body: JSON.stringify({ jobs }) };
  const send = async () => ({ items: [{ problem }, { problem }] });
  expect(await declarations.send(request, send)).toMatchObject({
    items: [{ problem: { code: "stalled" } }, { problem }],
  });
});
