// A platform replaces a master that only its router can reach, and moves the traffic long before it stops the old one.

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../../src/lib/port/free-ports.fixture.ts";
import { hasPgBouncer, startPgBouncer } from "../../tools/pgbouncer.ts";
import { hasPostgres, Postgres } from "../../tools/postgres.ts";
import { Relay } from "../../tools/relay.ts";
import { hasNginx, startRouter } from "../../tools/router.ts";
import { Terminal } from "../../tools/terminal.ts";
import { until } from "../tools.ts";

async function openPlatform() {
  const closer = new AsyncDisposableStack();
  onTestFinished(() => closer[Symbol.asyncDispose]());
  let routed: readonly { readonly port: number }[] = [];
  let turn = 0;
  const postgres = closer.use(await Postgres.start());
  const pooler = closer.use(await startPgBouncer(postgres));
  const routes = await Relay.open(() => routed[turn++ % routed.length]?.port ?? 0);
  closer.defer(() => routes[Symbol.dispose]());
  const router = closer.use(await startRouter([routes.port]));
  const terminal = closer.use(await Terminal.open());
  const env = {
    DATABASE_URL: postgres.tcpUrl(pooler.port),
    NODE_EXTRA_CA_CERTS: router.certificate,
    SKEIN_DATA: "",
  };
  const [closed] = await freePorts(1);
  const spawnMaster = async (more = "") => {
    const [port = 0, main] = await freePorts(2);
    const flags = `--data m${port} --listen 127.0.0.1 --port ${main} --advertise 127.0.0.1:${closed} ${more}`;
    const typed = terminal.start(`skein master --database --public-url ${router.url} ${flags}`, {
      ...env,
      PORT: String(port),
    });
    return { typed, port, main };
  };
  const startMaster = async (more?: string) => {
    const { typed, port, main } = await spawnMaster(more);
    await typed.prints(/master ready/);
    const token = readFileSync(join(terminal.project, `m${port}`, "token"), "utf8").trim();
    const get = (path: string) =>
      fetch(`http://127.0.0.1:${main}${path}`, { headers: { authorization: `Bearer ${token}` } });
    const stop = async () => {
      typed.child.kill();
      expect((await typed.ended).code).toBe(0);
    };
    return { typed, port, get, stop, leads: async () => (await get("/leaderz")).ok };
  };
  const routeTo = (...masters: typeof routed) => void (routed = masters);
  return { terminal, env, routes, routeTo, spawnMaster, startMaster };
}

const hasTools = hasPostgres() && hasPgBouncer() && hasNginx();

describe.skipIf(!hasTools)("behind a router (needs PostgreSQL, PgBouncer and nginx)", () => {
  test("the lead follows the router, and no call, step or value is lost or doubled", async () => {
    const { terminal, env, routes, routeTo, startMaster } = await openPlatform();
    const first = await startMaster();
    routeTo(first);
    const app = terminal.start(`node ${join(import.meta.dirname, "rerouted-app.mjs")}`, env);
    const work = (jobs: number) =>
      app.prints(new RegExp(`done ${app.text.stderr.split("done").length + jobs}`));
    await work(1);

    const second = await startMaster();
    routeTo(first, second);
    await work(30);
    expect(await first.leads()).toBe(true);

    // The open connections stay with the old master.
    routeTo(second);
    await until(second.leads);
    await work(3);
    await first.stop();

    // This time the router cuts them.
    const third = await startMaster();
    routeTo(third);
    routes.cutAll();
    await work(3);
    await second.stop();

    // The only master stops before the next one starts.
    await third.stop();
    const last = await startMaster();
    routeTo(last);
    await work(3);

    app.child.kill("SIGUSR2");
    const { code, stdout, stderr } = await app.ended;
    expect(code, stderr).toBe(0);
    const { ids, ...seen } = JSON.parse(stdout) as { ids: string[] };
    expect(seen).toEqual({ attempt: 1, effects: [...ids.keys()] });
    for (const [n, id] of ids.entries())
      expect(await (await last.get(`/v1/jobs/${id}/tasks/0/stream`)).text()).toContain(
        `"value":${n}`,
      );
    await expect
      .poll(async () => (await last.get("/v1/masters")).json(), { timeout: 30_000 })
      .toMatchObject({ term: 4, items: [{ state: "leading" }] });
    expect(await (await last.get("/v1/incidents")).json()).toMatchObject({ items: [] });
  });

  test("a single command that has no token yet moves the lead", async () => {
    const { terminal, env, routeTo, startMaster } = await openPlatform();
    await startMaster();
    routeTo(await startMaster());
    const { code, stderr } = await terminal.start("skein token list --database", env).ended;
    expect(code, stderr).toBe(0);
  });

  test("a master with the leader's id takes over only if the leader is dead", async () => {
    const { spawnMaster, startMaster } = await openPlatform();
    const first = await startMaster("--id same");
    const second = await spawnMaster("--id same");
    const { stderr } = await Promise.race([first.typed.ended, second.typed.ended]);
    expect(stderr).toMatch(/two processes are running as master same.*still responding/s);
    expect(await first.leads()).toBe(true);
    first.typed.child.kill("SIGKILL");
    await until((await startMaster("--id same")).leads);
  });
});
