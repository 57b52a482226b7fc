// The commands, variables and probes of the chart, the Compose file and docs/production.md, run as processes without an image.
// SKEIN_TEST_OUTAGE_SECONDS=600 makes the database's outage last ten minutes.

import { existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { Said } from "../faults/tools.ts";
import { hasEnded } from "../processes/tools.ts";
import { root } from "../suites/projects.ts";
import { linkSkein } from "../tools/frameworks.ts";
import { mayNetwork, type Host } from "../tools/hosts.ts";
import { hasPostgres, Postgres } from "../tools/postgres.ts";
import { eventually } from "./fleet.ts";
import { compose, helm, renderChart, renderCompose, withKeda, type Env } from "./manifests.ts";
import { onHostingPage, onProductionPage, variablesOf, withDatabase } from "./manifests.ts";
import { outputOn, Platform, type Container } from "./platform.ts";

const outageMs = 1_000 * Number(process.env["SKEIN_TEST_OUTAGE_SECONDS"] ?? 6);
const mayRun = mayNetwork && hasPostgres();
const plain = { SKEIN_ALLOW_PLAIN_HTTP: "1" };
const app = `import { defineTask } from "skein";
export const double = defineTask({ name: "double", run: (n) => 2 * n });`;

let postgres: Postgres;
let secrets: Env;

beforeAll(async () => {
  if (!mayRun) return undefined;
  const made = new Said(["secrets", "--json"]);
  postgres = await Postgres.start();
  await made.ended();
  secrets = JSON.parse(made.stdout);
  return () => postgres[Symbol.asyncDispose]();
});

/** Waits for a condition, and shows the log of a container that has ended meanwhile. */
function whileUp({ process }: Container, poll: () => Promise<unknown>) {
  return eventually(() => {
    if (hasEnded(process.child)) throw new Error(`the container has ended: ${process.stderr}`);
    return poll();
  });
}

describe.skipIf(!mayRun || !helm.path)(
  `the chart's pods (need root and PostgreSQL)${helm.whySkipped}`,
  () => {
    const url = "http://skein-master.default.svc:7430";
    let platform: Platform;
    let chart: Awaited<ReturnType<typeof renderChart>>;
    let masters: Container[];
    let gateway: Container;
    let worker: Container | undefined;

    function pod(part: string): Promise<Container> {
      const { command, args, securityContext, volumeMounts } = chart.container(part);
      const secret = { ...secrets, SKEIN_JOURNAL: "postgres://test@database/postgres" };
      const envAt = (ip: string) => variablesOf(chart.container(part), secret, ip);
      const mounts = volumeMounts.map(({ mountPath }) => mountPath);
      const writable = securityContext.readOnlyRootFilesystem ? mounts : undefined;
      return platform.run(`skein-${part}`, [...command, ...args], envAt, writable);
    }

    const portOf = (part: string, name?: string) =>
      chart.container(part).ports.find((one) => one.name === name)?.containerPort;

    async function passes({ host }: Container, probe: "livenessProbe" | "readinessProbe") {
      const part = host.name.split("-")[1] ?? "";
      const { port, path } = chart.container(part)[probe]?.httpGet ?? {};
      return (
        (await platform.get(`http://${host.address}:${portOf(part, port)}${path}`)) !== undefined
      );
    }

    const ready = (one: Container) => whileUp(one, () => passes(one, "readinessProbe"));
    const skein = async (line: string) => JSON.parse((await masters[0]?.exec(line, plain)) ?? "");
    const submit = async (words: string) => (await masters[0]?.exec(`run -d ${words}`))?.trim();
    const tokenOf = async (role: string): Promise<string> =>
      (await skein(`token create a-${role} --role ${role} --via ${url} --json`)).token;

    /** Starts a task that runs until it is released, and notes each of its starts. */
    async function heldTask(name: string) {
      const file = join(platform.services.home, name);
      const script =
        "echo start >> $0.log; until [ -e $0.go ]; do sleep 0.1; done; echo end >> $0.log";
      writeFileSync(file, script);
      worker ??= await pod("worker");
      const id = await submit(`-- sh ${file}`);
      await whileUp(worker, async () => existsSync(`${file}.log`));
      const log = () => readFileSync(`${file}.log`, "utf8");
      return { id, log, release: () => writeFileSync(`${file}.go`, "") };
    }

    beforeAll(async () => {
      platform = await Platform.start(postgres, [
        "database",
        "skein-master",
        new URL(url).hostname,
      ]);
      const folder = join(platform.services.home, "app");
      mkdirSync(folder);
      await linkSkein(folder);
      writeFileSync(join(folder, "jobs.mjs"), app);
      const own = [`app=${folder}/jobs.mjs`, "labels.zone=a", "amounts.gpu=1", "graceSeconds=200"];
      const readOnly = ["masters", "workers", "gateways"].map(
        (part) => `${part}.securityContext.readOnlyRootFilesystem=true`,
      );
      chart = await renderChart([
        ...own.map((value) => `workers.${value}`),
        ...readOnly,
        ...withKeda,
      ]);
      const { ports } = chart.one("Service", "master").spec;
      expect(ports.flatMap((one) => [one.port, portOf("master", one.targetPort)])).toEqual([
        7420, 7420, 7430, 7430,
      ]);
      gateway = await pod("gateway");
      masters = [await pod("master"), await pod("master")];
      await Promise.all(masters.map(ready));
      platform.route(masters);
      await ready(gateway);
    });
    afterAll(() => platform?.[Symbol.asyncDispose]());

    test("run a job on the first worker that KEDA's address asks for", async () => {
      const { metadata } = chart.one("ScaledObject", "worker").spec.triggers[0];
      const token = await tokenOf("viewer");
      const wanted = async () =>
        JSON.parse((await platform.get(metadata.url, token)) ?? "{}")[metadata.valueLocation];
      await expect.poll(wanted).toBe(0);
      const id = await submit("--needs gpu=1 -- true");
      // The Service takes the masters in turn.
      await expect.poll(async () => [await wanted(), await wanted()]).toEqual([1, 1]);
      worker = await pod("worker");
      expect(await skein(`job get ${id} --wait --json`)).toMatchObject({ state: "succeeded" });
    });

    test("let tasks and builds write to their usual places on a read-only root", async () => {
      worker ??= await pod("worker");
      await ready(worker);
      const file = join(platform.services.home, "writes");
      const script = `set -e; touch ./a "$HOME/a" "$TMPDIR/a"; rm "$(mktemp -p /tmp)"; [ ! -w /var ]; echo written`;
      writeFileSync(file, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
      expect(await masters[0]?.exec(`run --prepare ${file} -- ${file}`)).toBe("written\n");
    });

    test(
      "stay alive and go on with their tasks while the database is away",
      { timeout: 300_000 + outageMs },
      async () => {
        const [short, long] = [await heldTask("short"), await heldTask("long")];
        await postgres.stop();
        const until = performance.now() + outageMs;
        const late = await pod("master");
        await whileUp(late, () => platform.get(`https://${late.host.address}:7420/livez`));
        short.release();
        do {
          for (const one of [...masters, late])
            expect(await passes(one, "livenessProbe")).toBe(true);
          await sleep(500);
        } while (performance.now() < until);
        await expect.poll(short.log).toBe("start\nend\n");
        expect(await passes(late, "readinessProbe")).toBe(false);
        expect(await passes(gateway, "readinessProbe")).toBe(true);
        expect(worker && (await passes(worker, "readinessProbe"))).toBe(true);

        await postgres.restart();
        masters.push(late);
        await Promise.all(masters.map(ready));
        long.release();
        for (const { id, log } of [short, long]) {
          expect(await skein(`job get ${id} --wait --json`)).toMatchObject({ state: "succeeded" });
          expect(log()).toBe("start\nend\n");
        }
      },
    );

    test("fail no call of a producer while all masters are replaced", async () => {
      const task = await heldTask("rolled");
      const env = { ...plain, SKEIN_URL: url, SKEIN_TOKEN: await tokenOf("producer") };
      const producer = platform.services.startProgram(
        join(import.meta.dirname, "platform-producer.ts"),
        [],
        env,
      );
      const isOngoing = () =>
        producer.says(new RegExp(`done ${producer.stdout.split("\n").length}\n`));
      const old = [...masters];
      const fresh = await pod("master");
      await Promise.all([ready(fresh), isOngoing()]);
      masters.push(fresh);
      for (const { process, host } of old) {
        masters.shift();
        platform.route(masters);
        process.signal("SIGTERM");
        expect(await process.ended(), process.stderr).toBe(0);
        await host.loseDisk();
        await isOngoing();
      }
      producer.child.stdin?.end();
      expect(await producer.ended(), producer.stderr).toBe(0);
      expect(fresh.process.stderr).toMatch(/campaigning for leadership.*resigned/);

      worker?.process.signal("SIGTERM");
      const seen = () => skein(`worker get ${worker?.host.name} --json`);
      await expect.poll(seen).toMatchObject({ state: "draining" });
      task.release();
      expect(await worker?.process.ended()).toBe(0);
      expect(await skein(`job get ${task.id} --wait --json`)).toMatchObject({ state: "succeeded" });
    });
  },
);

test.skipIf(!mayRun || !compose.path)(
  `the services of the Compose file run a job (needs root and PostgreSQL)${compose.whySkipped}`,
  async () => {
    const services = await renderCompose({ ...secrets, POSTGRES_PASSWORD: "made-up" });
    const { POSTGRES_USER: user, POSTGRES_DB: name } = services.postgres.environment;
    await postgres.query(`CREATE ROLE ${user} LOGIN`);
    await postgres.query(`CREATE DATABASE ${name} OWNER ${user}`);
    await using platform = await Platform.start(postgres, Object.keys(services));
    const start = (part: keyof typeof services) =>
      platform.run(part, services[part].command, () => services[part].environment);
    const [gateway, worker] = [await start("gateway"), await start("worker")];
    const isWorkerReady = async () =>
      (await outputOn(worker.host, services.worker.healthcheck.test.slice(1))) !== undefined;
    await worker.process.says(/worker started/);
    expect(await platform.get(`http://${worker.host.address}:7422/livez`)).toBe("ok\n");
    expect(await isWorkerReady()).toBe(false);
    expect(worker.process.stderr).not.toContain("worker ready");
    const master = await start("master");
    platform.route([master]);
    const check = services.master.healthcheck.test.slice(1);
    expect(await outputOn(worker.host, check)).toBeUndefined();
    await whileUp(master, async () => (await outputOn(master.host, check)) !== undefined);
    expect(await master.exec("run -- hostname")).toBe(`${worker.host.name}\n`);
    expect(await isWorkerReady()).toBe(true);
    await expect(worker.exec("worker", { SKEIN_GRACE: "soon" })).rejects.toThrow("SKEIN_GRACE");
    await whileUp(gateway, () => platform.get(`http://${gateway.host.address}:7480/.skein/ready`));
  },
);

describe.skipIf(!mayRun)(
  "a server runs a job as in docs/production.md (needs root and PostgreSQL)",
  () => {
    const server = `const { createWorker, defineTask } = require("skein/worker");
    const welcome = defineTask({ name: "welcome", run: (name) => "Hello, " + name });
    ${onProductionPage(/```ts\n(.*)/)}
    worker.on("problem", ({ message }) => console.warn(message));
    worker.start().then(async () => {
      const { id } = await worker.jobs.enqueue("welcome", "Ada");
      console.log(await worker.jobs.job("welcome", id).result());
      await worker.close();
    });`;

    /** Starts a platform with an empty database. The folder stands for the application's image. */
    async function open(name: string) {
      await postgres.query(`CREATE DATABASE ${name}`);
      const platform = await Platform.start(postgres, ["database", "skein-master"]);
      onTestFinished(() => platform[Symbol.asyncDispose]());
      const folder = join(platform.services.home, "image");
      await linkSkein(folder);
      mkdirSync(join(folder, "node_modules/.bin"));
      symlinkSync("../skein/dist/cli/main.js", join(folder, "node_modules/.bin/skein"));
      symlinkSync(join(root, "node_modules/tsx"), join(folder, "node_modules/tsx"));
      writeFileSync(join(folder, "server.ts"), server);
      const secret = { DATABASE_URL: `postgres://test@database/${name}` };
      const start = (host: Host, line: string, env: Env) => {
        const script = `cd ${folder}; exec ${line} 2>&1`;
        const child = host.spawn(["sh", "-c", script], {
          env: { ...env, TMPDIR: host.home },
          stdio: "pipe",
        });
        let output = "";
        child.stdout?.on("data", (chunk) => (output += String(chunk)));
        return { prints: (text: string) => expect.poll(() => output).toContain(text) };
      };
      return { platform, folder, secret, start, web: await platform.addHost("web") };
    }

    test.skipIf(!compose.path)(`with Compose${compose.whySkipped}`, async () => {
      const { platform, folder, secret, start, web } = await open("compose");
      const file = join(folder, "compose.yaml");
      writeFileSync(file, onProductionPage(/```yaml\n(.*?)```/s));
      const services = await renderCompose<"web" | "skein">(secret, file);
      const master = await platform.addHost("skein");
      const { command, environment } = services.skein;
      start(master, command.join(" "), environment);
      await start(web, services.web.command.join(" "), services.web.environment).prints(
        "Hello, Ada",
      );
      await start(
        master,
        onProductionPage(/`docker compose exec skein (.*?)`/),
        environment,
      ).prints("leader");
    });

    test.skipIf(!helm.path)(
      `with the chart, which can add workers later${helm.whySkipped}`,
      async () => {
        const { platform, secret, start, web } = await open("chart");
        const chart = await renderChart(withDatabase);
        const pod = async (part: string, port: number, keys: Env) => {
          const spec = chart.container(part);
          const one = await platform.run(part, [...spec.command, ...spec.args], (ip) =>
            variablesOf(spec, keys, ip),
          );
          await whileUp(one, () => platform.get(`http://${one.host.address}:${port}/readyz`));
          return one;
        };
        const first = await pod("master", 7430, secret);
        await start(web, "node --import tsx server.ts", secret).prints("Hello, Ada");
        expect(await first.exec(onProductionPage(/kubectl exec .* -- skein (.*)/))).toContain(
          "leader",
        );

        platform.route([first]);
        const create = async (words: string): Promise<string> =>
          JSON.parse(await first.exec(`token create ${words} --database --json`, plain)).token;
        const forwarded = "http://localhost:7430";
        const mine = await create(`me --role operator --via ${forwarded}`);
        expect(await platform.get(`${forwarded}/v1/jobs`, mine)).toContain("welcome");

        const keys = {
          ...secret,
          SKEIN_WORKER_TOKEN: await create("workers --role worker --shared"),
        };
        const second = await pod("master", 7430, keys);
        platform.route([second]);
        first.process.signal("SIGTERM");
        expect(await first.process.ended()).toBe(0);
        const worker = await pod("worker", 7422, keys);
        expect(await second.exec("run --database -- hostname")).toBe(`${worker.host.name}\n`);
      },
    );

    test("with fly.toml, where only IPv6 reaches the master", async () => {
      const { platform, secret, start, web } = await open("fly");
      const master = await platform.addHost("machine");
      for (const host of [web, master])
        host.sh(`ip addr add fdaa::${host.number}/64 dev eth0 nodad`);
      platform.network.drop(`ip saddr ${web.address} ip daddr ${master.address}`);
      const env = {
        ...secret,
        PORT: onHostingPage(/PORT = "(\d+)"/),
        FLY_PRIVATE_IP: `fdaa::${master.number}`,
      };
      await start(master, onHostingPage(/master = "(.*)"/), env).prints("master ready");
      const check = onHostingPage(/port = (\d+)/) + onHostingPage(/path = "(.*?)"/);
      await expect.poll(() => platform.get(`http://${master.address}:${check}`)).toBe("ready\n");
      await start(web, "node --import tsx server.ts", secret).prints("Hello, Ada");
    });
  },
);
