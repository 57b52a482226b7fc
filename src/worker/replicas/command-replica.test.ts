import { existsSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { endReasons } from "../../protocol/model.ts";
import { isReplicaAddress } from "../../protocol/services/replica-address.ts";
import { isAlive } from "../slots/slot-trial.fixture.ts";
import { ReplicaTrial } from "./replica-trial.fixture.ts";
import { maySandbox } from "../../../test/tools/sandbox.ts";

const node = (source: string) => [process.execPath, "-e", source];

/** The source of a server. `answer` is an expression over `req` and `res`. */
const server = (answer = "process.pid", more = "", listen = 'process.env.PORT, "127.0.0.1"') => `
  const server = require("http").createServer((req, res) => res.end(String(${answer})));
  server.listen(${listen}, () => console.log("listening on", server.address().port));
  ${more}`;

describe("a command as a replica", () => {
  it("is ready when it listens on $PORT, and has its variables and its arguments as typed", async () => {
    const argv = [...node(server("JSON.stringify([process.env, process.argv[1]])")), "{}"];
    const serves = { env: { SECRET: "s3", PORT: "1", SKEIN_SLOT: "mine" } };
    await using trial = await ReplicaTrial.ready({ argv, serves });
    expect(isReplicaAddress(trial.local)).toBe(true);
    expect([...trial.executor.addresses.all]).toEqual([["1.2.1", trial.local]]);
    const [env, argument] = JSON.parse((await trial.get("/")).text) as [object, string];
    expect(argument).toBe("{}");
    expect(env).toMatchObject({
      SECRET: "s3",
      PORT: trial.local.split(":")[1],
      SKEIN_SERVICE: "web",
      SKEIN_VERSION: "3",
      SKEIN_REPLICA: "2",
      SKEIN_FENCE: "77",
      SKEIN_SLOT: expect.stringMatching(/^[\da-f]{16}$/),
    });
    trial.cancel();
    expect(await trial.ended()).toMatchObject({ reason: "unwanted" });
    expect(trial.executor.addresses.all.size).toBe(0);
  });

  it("is ready, sick and ready again as its health path answers", async () => {
    const answer = `(req.url === "/healthz" ? (res.statusCode = code) : (code = Number(req.url.slice(1))))`;
    const argv = node(server(answer, "let code = 204;"));
    await using trial = await ReplicaTrial.ready({ argv, serves: { health: "/healthz" } });
    await trial.get("/500");
    await trial.prints("this replica is unhealthy: /healthz returns 500");
    await trial.get("/200");
    await trial.until(() => trial.states.length === 3);
    expect(trial.states.map(({ state }) => state)).toEqual(["ready", "sick", "ready"]);
    expect(trial.states.filter(({ late, exposed }) => late || exposed?.length)).toEqual([]);
  });

  it.each([
    ["the host of a route, over HTTPS", `host === "shop.example" && proto === "https"`],
    ["localhost, over plain HTTP", `host === "localhost" && proto === undefined`],
  ])("passes its health path if it accepts only %s", async (_, accepts) => {
    const fields = `{ host, "x-forwarded-proto": proto }`;
    const argv = node(
      server(`res.statusCode = ((${fields}) => ${accepts} ? 200 : 400)(req.headers)`),
    );
    const job = { hosts: ["www.shop.example", "shop.example"] };
    await using trial = await ReplicaTrial.ready({ argv, job, serves: { health: "/up" } });
    expect(trial.state).toBe("ready");
  });

  it.runIf(process.platform === "linux")(
    "is reported when it later opens another port on all addresses (needs Linux)",
    async () => {
      const later = `require("net").createServer().listen(0, "0.0.0.0") && 1`;
      const argv = node(server(later, "", "process.env.PORT"));
      await using trial = await ReplicaTrial.ready({ argv });
      expect(trial.states[0]?.exposed).toEqual([]);
      await trial.get("/");
      await trial.until(() => trial.states.length === 2);
      expect(trial.states[1]?.exposed).toEqual([expect.stringMatching(/^0\.0\.0\.0:\d+$/)]);
    },
  );

  it.each([
    "process.env.PORT",
    "process.env.PORT, '0.0.0.0'",
    "{ port: +process.env.PORT, host: '::' }",
  ])("stays on loopback with listen(%s)", async (given) => {
    const argv = node(server("res.write(server.address().address + ' ')", "", given));
    await using trial = await ReplicaTrial.ready({ argv });
    expect((await trial.get("/")).text).toMatch(/^127\.0\.0\.1 /);
  });

  it.runIf(process.platform === "linux")(
    "is reported before it is ready if an orphaned child listens on all addresses (needs Linux)",
    async () => {
      const listen = `require("net").createServer().listen(0, "0.0.0.0")`;
      const argv = ["sh", "-c", '("$@" &); sleep 60', "sh", ...node(listen)];
      await using trial = new ReplicaTrial({ argv, job: { loopbackOnly: true } });
      await trial.until(() => trial.states.length > 0);
      expect(trial.states).toMatchObject([{ state: "sick", exposed: [expect.any(String)] }]);
    },
  );

  it.concurrent("is sick in a busy loop, although the kernel accepts its connections", async () => {
    const more = `let checks = 0;
      server.on("connection", (socket) => socket.on("close", () => { if (++checks === 2) for (;;); }));`;
    await using trial = await ReplicaTrial.ready({ argv: node(server("1", more)) });
    await trial.until(() => trial.state === "sick");
    expect(trial.states.at(-1)?.late).toBe(true);
    expect(Math.max(...trial.loads)).toBeGreaterThan(20);
  });

  it.concurrent("stays healthy if it never closes a connection", async () => {
    const source = `let checks = 0;
      require("net").createServer({ allowHalfOpen: true }, () => console.log("check", ++checks))
        .listen(process.env.PORT, "127.0.0.1");`;
    await using trial = await ReplicaTrial.ready({ argv: node(source) });
    await trial.prints("check 6");
    expect(trial.states).toHaveLength(1);
  });

  it("that is not ready names the port on which it listens instead", async () => {
    await using trial = new ReplicaTrial({
      argv: ["sh", "-c", '"$@"; true', "sh", ...node(server("1", "", '0, "127.0.0.1"'))],
    });
    await trial.prints("\n");
    trial.cancel(endReasons.notReady);
    const port = /listening on (\d+)/.exec(trial.output)?.[1];
    const message = expect.stringContaining(`it listens on port ${port} instead of $PORT`);
    expect(await trial.ended()).toMatchObject({ reason: "not_ready", message });
  });

  it("that is not ready says what its health path answers", async () => {
    const argv = node(
      server('(res.statusCode = 404, console.log("check", ++checks))', "let checks = 0;"),
    );
    await using trial = new ReplicaTrial({ argv, serves: { health: "/up" } });
    await trial.prints("check 4");
    trial.cancel(endReasons.notReady);
    expect((await trial.ended())?.message).toContain(
      "not ready after 60 s: /up returns 404 for the host localhost. Set --health to a path",
    );
    expect(trial.states).toEqual([]);
  });

  it.each([
    ["exits with 0", ["echo", "bye"], "exit", /code 0\. A server must keep running/, undefined],
    ["is killed", ["sh", "-c", "echo up; kill -9 $$"], "exit", /killed by SIGKILL/, undefined],
    ["fails", ["sh", "-c", "echo a; echo no URL >&2; exit 3"], "exit", /code 3/, "no URL"],
    ["throws", node('throw new Error("no URL")'), "exit", /code 1/, "Error: no URL"],
    ["does not exist", ["no-such-server"], "load_error", /program not found/, undefined],
  ])("that %s ends with the reason as its last words", async (_, argv, reason, message, last) => {
    await using trial = new ReplicaTrial({ argv });
    const end = await trial.ended();
    expect(end).toMatchObject({ reason, message: expect.stringMatching(message) });
    expect(end?.tail?.split("\n").at(-1)).toBe(last);
  });

  it("behind a shell gets SIGTERM and the time to finish, and so does its daemon", async () => {
    const finish = `process.on("SIGTERM", () => setTimeout(() => { console.log("finished", process.argv[1]); process.exit(); }, 200));`;
    const daemon = `${finish} console.log("daemon runs"); setInterval(() => {}, 1000)`;
    const script = 'setsid "$0" -e "$1" daemon & "$0" -e "$2" server; true';
    const argv = ["sh", "-c", script, process.execPath, daemon, server("1", finish)];
    await using trial = await ReplicaTrial.ready({ argv });
    await trial.prints("daemon runs");
    await trial.get("/");
    trial.cancel();
    expect(await trial.ended()).toMatchObject({ reason: "unwanted" });
    expect(trial.output).toContain("finished server");
    expect(trial.output).toContain("finished daemon");
  });

  it("that ignores SIGTERM is killed after the shortest of its grace periods", async () => {
    const argv = node(server("process.pid", 'process.on("SIGTERM", () => {});'));
    await using trial = await ReplicaTrial.ready({ argv });
    const pid = Number((await trial.get("/")).text);
    trial.cancel(endReasons.unwanted, 3_600_000);
    trial.cancel(endReasons.drained, 50);
    expect(await trial.ended()).toMatchObject({ reason: "unwanted" });
    await trial.until(() => !isAlive(pid));
  });

  it("may use more than its memory, unless that is a limit", async () => {
    const argv = node(server("(kept = Buffer.alloc(200e6, 1)).length", "let kept;"));
    const job = { needs: { amounts: { memory: 120_000 }, required: {}, preferred: {} } };
    await using free = await ReplicaTrial.ready({ argv, job });
    await using limited = await ReplicaTrial.ready({ argv, job, serves: { limitsMemory: true } });
    await free.get("/");
    await limited.get("/").catch(() => {});
    expect(await limited.ended()).toMatchObject({ reason: "out_of_memory" });
    expect((await free.get("/")).status).toBe(200);
  });

  it.runIf(maySandbox)("in a sandbox cannot see the worker's folder (needs bwrap)", async () => {
    const argv = node(server('require("fs").existsSync(req.url)'));
    await using trial = await ReplicaTrial.ready({ argv, executor: { sandbox: { hidden: [] } } });
    const ports = join(trial.root, "w", "ports");
    expect(existsSync(ports)).toBe(true);
    expect((await trial.get(ports)).text).toBe("false");
    trial.cancel();
    expect(await trial.ended()).toMatchObject({ reason: "unwanted" });
  });
});
