// What `skein serve` and `skein service` send, and how they wait.

import { expect, test } from "vitest";
import { fakeCluster, fakeIo, wordsOf } from "../fakes.fixture.ts";
import { serviceRoutes, web } from "../golden/services.fixture.ts";
import { runCli } from "../program.ts";

const routes = serviceRoutes(() => "http://127.0.0.1:7480");
const patch = "PATCH /v1/services/web";

async function sentBy(line: string, env: Readonly<Record<string, string>> = {}): Promise<unknown> {
  await using cluster = await fakeCluster(routes);
  expect(await cluster.run(line, { env })).toMatchObject({ code: 0 });
  return JSON.parse(cluster.requests.find(({ route }) => route === patch)?.body ?? "");
}

test("only what is typed is sent, and a command's arguments are sent as they are", async () => {
  expect(await sentBy("serve --name web -- sh -c '{} $PORT' --json --route /")).toEqual({
    code: { kind: "command", argv: ["sh", "-c", "{} $PORT", "--json", "--route", "/"] },
  });
  expect(await sentBy("service set web --no-route --no-stop-first --replicas 3")).toEqual({
    routes: [],
    stopFirst: false,
    replicas: { min: 3, max: 3 },
  });
  expect(await sentBy("service set web --require zone=a")).toEqual({
    needs: { required: { zone: "a" } },
  });
  expect(await sentBy("service rollback web")).toEqual({ version: 3 });
});

test("every setting arrives in the master's units, and a replica asks for no cpu", async () => {
  const times = "--timeout 2s --start 3m --drain 1s --concurrency 1 --health /ok --stop-first";
  const more =
    "--env A=b=c --env MINE --env OLD= --route / --route a.test --needs gpu=1 memory=1GiB";
  expect(await sentBy(`service set web ${times} ${more}`, { MINE: "secret" })).toEqual({
    timeoutMs: 2_000,
    startMs: 180_000,
    drainMs: 1_000,
    concurrency: 1,
    health: "/ok",
    stopFirst: true,
    env: { A: "b=c", MINE: "secret", OLD: null },
    routes: ["/", "a.test"],
    needs: { amounts: { gpu: 1_000, memory: 1_024_000 } },
  });
});

test("a mistyped --env is refused without printing its value", async () => {
  await using cluster = await fakeCluster(routes);
  const { code, stderr } = await cluster.run("service set web --env DB-URL=hunter2");
  expect([code, stderr.includes("hunter2"), cluster.requests]).toEqual([2, false, []]);
});

test("a terminal shows what a deploy waits for, and Ctrl-C ends only the wait", async () => {
  const pending = () => ({ ...web, version: 5, changed: true, done: false });
  await using cluster = await fakeCluster({ ...routes, [patch]: pending });
  const io = fakeIo({ columns: 100, env: { SKEIN_URL: cluster.url, SKEIN_TOKEN: "secret" } });
  const ended = runCli(wordsOf("service restart web"), io);
  await expect.poll(() => io.text.stderr).toContain(web.verdict);
  io.interrupt();
  expect(await ended).toBe(130);
  expect(io.text.stderr).toMatch(/deploy of web v5 continues.*skein service rollback web/s);
  const changes = cluster.requests.filter(({ query }) => !query.has("for"));
  expect(changes).toMatchObject([{ route: patch, body: '{"restart":true}' }]);
});

test.each([
  ["none is known", [], "No gateway has confirmed web v5."],
  ["the only one is silent", [false], "No gateway has confirmed web v5."],
  ["one of two is silent", [true, false], "The gateway g1 has not confirmed web v5."],
])("a deploy names the gateways that have not confirmed it, if %s", async (_, heard, said) => {
  const place = { localUrl: "http://127.0.0.1:7480", network: "", url: null, pin: null };
  const items = heard.map((upToDate, n) => ({
    ...place,
    id: `g${n}`,
    upToDate,
    silentMs: upToDate ? 0 : 20_000,
  }));
  await using cluster = await fakeCluster({ ...routes, "GET /v1/gateways": () => ({ items }) });
  expect((await cluster.run("service restart web")).stderr).toContain(said);
});

test("a deploy and the page of a service warn of a replica that listens on all addresses", async () => {
  const open = { ...web, exposed: [{ worker: "w1", address: "0.0.0.0:20417" }] };
  await using cluster = await fakeCluster({
    ...routes,
    [patch]: () => ({ ...open, version: 5, changed: true, done: true }),
    "GET /v1/services/web": () => open,
  });
  const warning = "web listens on all addresses of w1 (0.0.0.0:20417).";
  expect((await cluster.run("service restart web")).stderr).toContain(warning);
  expect((await cluster.run("service get web")).stdout).toContain(warning);
});
