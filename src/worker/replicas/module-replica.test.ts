import { existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, expect, it } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { endReasons } from "../../protocol/model.ts";
import { isReplicaAddress } from "../../protocol/services/replica-address.ts";
import { isAlive } from "../slots/slot-trial.fixture.ts";
import { ReplicaTrial } from "./replica-trial.fixture.ts";
import { maySandbox } from "../../../test/tools/sandbox.ts";

/** `/hold` waits until the process gets SIGUSR2, or its client leaves. */
const web = `
  import { once } from "node:events";
  export default new (class {
    greeting = "hi";
    async fetch(request, env) {
      const { pathname } = new URL(request.url);
      console.log("saw", pathname);
      if (pathname === "/throw") throw new Error("oh no");
      if (pathname === "/nothing") return;
      if (pathname === "/spin") for (;;);
      if (pathname === "/env") return Response.json([env.SECRET, process.env.SKEIN_REPLICA, request.url]);
      if (pathname === "/copy") return new Response((await new Request(request).text()) + "!");
      if (pathname === "/away") return Response.redirect("http://web.localhost/", 307);
      if (pathname === "/hold") {
        await once(process, "SIGUSR2", { signal: request.signal }).catch(() => console.log("aborted"));
      }
      return new Response(this.greeting);
    }
  })();`;

const problemOf = ({ text }: { text: string }) =>
  JSON.parse(text) as { code: string; detail: string };
const release = ({ slot }: ReplicaTrial) => process.kill(slot.pid ?? Number.NaN, "SIGUSR2");

describe("a module that exports fetch", () => {
  it("answers on a socket in a folder that only its user can enter", async () => {
    await using trial = await ReplicaTrial.ready({
      module: web,
      serves: { env: { SECRET: "s3" } },
    });
    expect(isReplicaAddress(trial.local)).toBe(true);
    expect(statSync(dirname(trial.local)).mode & 0o777).toBe(0o700);
    expect(await trial.get("/")).toMatchObject({ status: 200, text: "hi" });
    const headers = {
      host: "web.example",
      "x-forwarded-proto": "https",
      "x-forwarded-for": "10.0.0.1",
    };
    expect((await trial.get("/env", { headers })).text).toBe(
      '["s3","2","https://web.example/env"]',
    );
    expect((await trial.get("/copy", { body: "ho" })).text).toBe("ho!");
    expect(await trial.get("/away")).toMatchObject({ status: 307 });
    expect(problemOf(await trial.call("square", "1")).code).toBe("unknown_service");
  });

  it("gets a short path for its socket if the worker's is too long, and leaves nothing there", async () => {
    const module = 'export const fetch = () => new Response("hi");';
    await using trial = await ReplicaTrial.ready({ module, below: "long".repeat(30) });
    expect(statSync(dirname(trial.local)).mode & 0o777).toBe(0o700);
    expect((await trial.get("/")).text).toBe("hi");
    trial.cancel();
    await trial.ended();
    expect(existsSync(dirname(trial.local))).toBe(false);
  });

  it("answers 500 and logs a line when its handler fails, and lives on", async () => {
    await using trial = await ReplicaTrial.ready({ module: web });
    expect(await trial.get("/throw?key=secret")).toMatchObject({
      status: 500,
      text: "Internal Server Error\n",
    });
    expect((await trial.get("/nothing")).status).toBe(500);
    await trial.prints("GET /throw failed: Error: oh no");
    await trial.prints("fetch did not return a Response");
    expect((await trial.get("/")).text).toBe("hi");
  });

  it("refuses above its concurrency before its code runs, but still answers its health path", async () => {
    const serves = { concurrency: 1, health: "/up" };
    await using trial = await ReplicaTrial.ready({ module: web, serves });
    const held = trial.get("/hold");
    await trial.prints("saw /hold");
    expect(await trial.get("/second")).toMatchObject({
      status: 503,
      headers: { "skein-refused": "full" },
    });
    await trial.until(() => /saw \/hold\n(saw \/up\n){4}/.test(trial.output));
    release(trial);
    expect((await held).text).toBe("hi");
    expect((await trial.get("/third")).status).toBe(200);
    expect(trial.output).not.toContain("/second");
    expect(trial.states).toHaveLength(1);
  });

  it("sees its signal abort when the client leaves, and then has room again", async () => {
    await using trial = await ReplicaTrial.ready({ module: web, serves: { concurrency: 1 } });
    const client = new AbortController();
    const held = trial.get("/hold", { signal: client.signal }).catch(() => "left");
    await trial.prints("saw /hold");
    client.abort();
    expect(await held).toBe("left");
    await trial.prints("aborted");
    expect((await trial.get("/")).status).toBe(200);
  });

  it("that is stopped refuses new calls, finishes those that run, and exits", async () => {
    const module = `${web}; process.on("SIGTERM", () => console.log("closing"));`;
    await using trial = await ReplicaTrial.ready({ module });
    const held = trial.get("/hold");
    await trial.prints("saw /hold");
    trial.cancel(endReasons.unwanted, 3_600_000);
    await trial.prints("closing");
    expect((await trial.get("/")).headers["skein-refused"]).toBe("stopping");
    release(trial);
    expect((await held).text).toBe("hi");
    expect(await trial.ended()).toMatchObject({ reason: "unwanted" });
  });

  it("ends when somebody sends it SIGTERM, unless its worker is leaving too", async () => {
    let asked = 0;
    await using alone = await ReplicaTrial.ready({ module: web });
    await using both = await ReplicaTrial.ready({
      module: web,
      executor: { isLeaving: () => ++asked > 0 },
    });
    for (const { slot } of [alone, both]) process.kill(slot.pid ?? Number.NaN, "SIGTERM");
    expect((await alone.ended())?.message).toContain("stopped by a signal");
    await both.until(() => asked > 0);
    expect((await both.get("/")).status).toBe(200);
  });

  it("is sick in a busy loop, and can still be killed", async () => {
    await using trial = await ReplicaTrial.ready({ module: web });
    const spinning = trial.get("/spin").catch(() => "broken");
    await trial.until(() => trial.state === "sick");
    trial.cancel(endReasons.unwanted, 10);
    expect(await trial.ended()).toMatchObject({ reason: "unwanted" });
    expect(await spinning).toBe("broken");
  });

  it.runIf(maySandbox)("is reached in a sandbox, too (needs bwrap)", async () => {
    await using trial = await ReplicaTrial.ready({
      module: web,
      executor: { sandbox: { hidden: [] } },
    });
    expect((await trial.get("/")).text).toBe("hi");
  });
});

describe("the spare process", () => {
  /** Ends the replica, and returns the pid of the spare once there is one. */
  async function spareOf(trial: ReplicaTrial): Promise<number> {
    trial.cancel();
    await trial.ended();
    const slots = join(trial.root, "w", "slots");
    const names = () => readdirSync(slots).filter((name) => name.startsWith("0-"));
    await trial.until(() => names().length > 0);
    const record = readFileSync(join(slots, names()[0] ?? "", "group.json"), "utf8");
    return (JSON.parse(record) as { group: number }).group;
  }

  it("runs the next module with its variables, is not used once dead, and ends with the worker", async () => {
    await using trial = await ReplicaTrial.ready({
      module: web,
      serves: { env: { SECRET: "s3" } },
    });
    const spare = await spareOf(trial);
    expect(trial.start().pid).toBe(spare);
    await trial.until(() => trial.state === "ready");
    expect((await trial.get("/env")).text).toContain("s3");
    process.kill(await spareOf(trial), "SIGKILL");
    await trial.until(() => readdirSync(join(trial.root, "w", "slots")).length === 0);
    trial.start();
    await trial.until(() => trial.state === "ready");
    const last = await spareOf(trial);
    await trial.executor.close();
    expect(isAlive(last)).toBe(false);
  });
});

describe("a module that exports tasks", () => {
  const module = `
    const stopped = (ctx) => new Promise((resolve) => { console.log("waits"); ctx.signal.onabort = () => resolve(console.log("aborted:", ctx.signal.reason.message)); });
    const even = { "~standard": { validate: (n) => (n % 2 === 0 ? { value: n } : { issues: [{ message: "odd" }] }) } };
    let setups = 0;
    export const half = task("half", (n, ctx) => [n / 2, ctx.setup], { input: even, setup: async () => ++setups, policy: { retry: { attempts: 2 } } });
    export const again = half;
    export const coded = task("coded", (n) => n + 1n, { [Symbol.for("skein.task.codec")]: { decode: BigInt, encode: (n) => '"' + n + 'n"' } });
    export const fails = task("fails", () => { throw new RangeError("too far"); });
    export const slow = task("slow", (_, ctx) => stopped(ctx), { policy: { timeouts: { run: "20ms" } } });
    export const waits = task("waits", (_, ctx) => stopped(ctx));
    export const fetch = () => new Response("also HTTP");`;

  it("serves them with their schema, setup and codec, beside its fetch", async () => {
    await using trial = await ReplicaTrial.ready({ module });
    const repeatable = trial.states[0]?.functions.map((one) => `${one.name} ${one.repeatable}`);
    expect(repeatable?.toSorted()).toEqual([
      "coded false",
      "fails false",
      "half true",
      "slow false",
      "waits false",
    ]);
    expect((await trial.call("half", "8")).text).toBe("[4,1]");
    expect((await trial.call("half", "6")).text).toBe("[3,1]");
    expect((await trial.call("coded", "41")).text).toBe('"42n"');
    expect((await trial.get("/")).text).toBe("also HTTP");
  });

  it("answers each failure with a problem, and lives on", async () => {
    await using trial = await ReplicaTrial.ready({ module });
    const cases = [
      ["half", "7", "bad_input", "odd"],
      ["half", "{", "bad_input", "cannot be read"],
      ["half", " ".repeat(limits.callInputBytesMax + 1), "bad_input", "limited to 32 MiB"],
      ["fails", "", "task_failed", "RangeError: too far"],
      ["slow", "", "call_timeout", "20 ms"],
      ["other", "1", "unknown_service", '"other"'],
    ] as const;
    for (const [name, body, code, detail] of cases) {
      const problem = problemOf(await trial.call(name, body));
      expect(problem).toMatchObject({ code, detail: expect.stringContaining(detail) });
    }
    await trial.prints("aborted: slow exceeded");
    await trial.prints("a call to fails failed: RangeError: too far");
    expect((await trial.call("half", "2")).status).toBe(200);
  });

  it("aborts ctx.signal when the caller leaves", async () => {
    await using trial = await ReplicaTrial.ready({ module });
    const client = new AbortController();
    const call = trial.call("waits", "null", client.signal).catch(() => "left");
    await trial.prints("waits");
    client.abort();
    await trial.prints("aborted: the caller disconnected");
    expect(await call).toBe("left");
  });

  it("is not ready while a setup runs, and says so", async () => {
    const setup = '() => new Promise(() => console.log("loading"))';
    await using trial = new ReplicaTrial({
      module: `export const t = task("t", () => 1, { setup: ${setup} });`,
    });
    await trial.prints("loading");
    trial.cancel(endReasons.notReady);
    expect((await trial.ended())?.message).toContain("its setup was still running");
    expect(trial.states).toEqual([]);
  });
});

describe("a module that exports neither", () => {
  it("is a server on $PORT, and its handler of SIGTERM has the time to close it", async () => {
    const module = `import { createServer } from "node:http";
      const server = createServer((_, res) => res.end(process.env.NODE_ENV)).listen(process.env.PORT, "127.0.0.1");
      process.on("SIGTERM", () => setTimeout(() => server.close(() => console.log("closed")), 50));`;
    await using trial = await ReplicaTrial.ready({ module, serves: { env: { NODE_ENV: "live" } } });
    expect((await trial.get("/")).text).toBe("live");
    trial.cancel(endReasons.unwanted, 3_600_000);
    expect(await trial.ended()).toMatchObject({ reason: "unwanted" });
    expect(trial.output).toBe("closed\n");
  });

  it.each([
    ["does nothing", "", /must export `fetch` or a task/],
    ["throws", 'throw new Error("no URL")', /^its module could not be loaded: no URL$/],
    [
      "throws later",
      'setTimeout(() => { throw new Error("no URL") })',
      /uncaught exception: no URL$/,
    ],
    [
      "prints a lot and exits",
      'console.log("x".repeat(1e6) + "\\nno URL"); process.exit(1)',
      /x\nno URL$/,
    ],
    ["exits", 'console.error("no URL"); process.exit(1)', /^no URL$/],
    [
      "fails in setup",
      'export const t = task("t", () => 1, { setup() { throw new Error("no URL") } })',
      /setup failed: no URL$/,
    ],
  ])("or that %s ends with the reason", async (_, module, said) => {
    await using trial = new ReplicaTrial({ module });
    const end = await trial.ended();
    expect(end?.tail ?? end?.message).toMatch(said);
  });
});
