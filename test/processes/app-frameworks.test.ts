// Workers load real projects unbundled: a NestJS module with decorators, and a pnpm workspace in TypeScript.
// Express and NestJS also host a worker, with the code of the README, docs/production.md and docs/testing-and-frameworks.md.

import { readFile, symlink } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { freePorts } from "../../src/lib/port/free-ports.fixture.ts";
import { createProducer } from "../../src/producer/index.ts";
import { startTestCluster, type WorkerApp } from "../../src/testing/index.ts";
import { commandsIn, programsIn } from "../tools/document-programs.ts";
import { installApp, installSkein, linkSkein, recipeOf, registryEnv } from "../tools/frameworks.ts";
import { hasPostgres, Postgres } from "../tools/postgres.ts";
import { hasNginx, startRouter } from "../tools/router.ts";
import { Terminal } from "../tools/terminal.ts";
import { endProcess } from "./tools.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const terminal = await Terminal.open();
afterAll(() => terminal[Symbol.asyncDispose]());
const isInstalled = await installApp(terminal, "apps");
const withNpm = test.skipIf(!isInstalled);
const { project } = terminal;
beforeAll(async () => {
  await installSkein(project);
  await symlink(join(root, "node_modules/tsx"), join(project, "node_modules/tsx"));
});

const decorators = { experimentalDecorators: true, emitDecoratorMetadata: true };
/** Under a test runner, the master would exit with the first process that used it. */
const outsideTests = { VITEST: "", NODE_ENV: "", npm_lifecycle_event: "" };
const stopMaster = async () => void (await terminal.ok("skein master stop", { SKEIN_DATA: "" }));

async function write(files: Readonly<Record<string, string | object>>): Promise<void> {
  for (const [name, content] of Object.entries(files)) {
    await terminal.write(name, typeof content === "string" ? content : JSON.stringify(content));
  }
}

async function open(app: WorkerApp) {
  const cluster = await startTestCluster({ app });
  const { skein, workers } = cluster;
  return {
    app: () => workers[0]?.info.app,
    run: async (task: string, input: number) =>
      (await skein.job((await createProducer({ skein }).enqueue(task, input)).jobId).results())[0],
    [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose](),
  };
}

test("without tsx, an app may have types, and the error for an enum names tsx", async () => {
  await using plain = await Terminal.open();
  await linkSkein(plain.project);
  const app = { file: join(plain.project, "jobs.mts"), dir: plain.project };
  const double = `import { defineTask } from "skein";
    export const double = defineTask({ name: "double", run: (n: number) => 2 * n });`;
  await plain.write("jobs.mts", `${double} enum Size { Small }`);
  await expect(open(app)).rejects.toMatchObject({
    code: "app_failed",
    hint: expect.stringContaining("npm install tsx"),
  });
  await plain.write("jobs.mts", double);
  await using jobs = await open(app);
  expect(await jobs.run("double", 2)).toBe(4);
});

withNpm(
  "a compiled NestJS module gets its services by their types (needs the npm registry)",
  async () => {
    const output = { module: "nodenext", rootDir: "src", outDir: "dist", noCheck: true };
    await write({
      "tsconfig.json": { compilerOptions: { ...decorators, ...output }, include: ["src"] },
      "src/jobs.ts": `import "reflect-metadata";
      import { Injectable, Module } from "@nestjs/common";
      import { NestFactory } from "@nestjs/core";
      import { defineApp, defineTask } from "skein";
      @Injectable() class Taxes { on(net: number) { return net / 5; } }
      @Injectable() class Invoices {
        constructor(private readonly taxes: Taxes) {}
        total(net: number) { return net + this.taxes.on(net); }
      }
      @Module({ providers: [Taxes, Invoices] }) class Billing {}
      export const invoice = defineTask({
        name: "invoice",
        setup: () => NestFactory.createApplicationContext(Billing),
        run: (net: number, ctx) => ctx.setup.get(Invoices).total(net),
      });
      export default defineApp({ perSlot: 10 });`,
    });
    await terminal.ok(`${join(root, "node_modules/.bin/tsc")} -p .`);
    await using billing = await open({ file: join(project, "dist/jobs.js"), dir: project });
    expect(await billing.run("invoice", 100)).toBe(120);
    expect(billing.app()?.name).toBe("acme-billing");
  },
);

withNpm(
  "a change in another package of a pnpm workspace is a new version (needs the npm registry)",
  async () => {
    const tools = { skein: `link:${root}`, tsx: `link:${join(root, "node_modules/tsx")}` };
    const time = (unit: string) =>
      `import ms from "ms"; export const after = (n: number): number => ms(n + "${unit}");`;
    await write({
      "mono/package.json": { private: true },
      "mono/pnpm-workspace.yaml": "packages: [jobs, time]",
      "mono/time/package.json": {
        name: "@acme/time",
        type: "module",
        exports: "./index.ts",
        dependencies: { ms: "2.1.3" },
      },
      "mono/time/index.ts": time("s"),
      // Without "type", the module is CommonJS.
      "mono/jobs/package.json": {
        name: "jobs",
        dependencies: { "@acme/time": "workspace:*", ...tools },
      },
      "mono/jobs/tsconfig.json": { compilerOptions: { paths: { "@/*": ["./src/*"] } } },
      "mono/jobs/src/names.ts": 'export enum Names { Remind = "remind" }',
      "mono/jobs/src/jobs.ts": `import { after } from "@acme/time";
      import { Names } from "@/names";
      import { defineTask } from "skein";
      export const remind = defineTask({ name: Names.Remind, run: (n: number) => after(n) });`,
    });
    const flags = `--dir mono --store-dir ${join(terminal.home, "store")} --ignore-scripts`;
    await terminal.ok(`node_modules/.bin/pnpm install ${flags}`, registryEnv);
    const dir = join(project, "mono/jobs");
    await using jobs = await open({ file: join(dir, "src/jobs.ts"), dir, watch: true });
    expect(await jobs.run("remind", 2)).toBe(2_000);
    const first = jobs.app();
    await write({ "mono/time/index.ts": time("m") });
    await expect.poll(() => jobs.app()).not.toEqual(first);
    expect(await jobs.run("remind", 2)).toBe(120_000);
  },
);

withNpm(
  "the README's first job survives kill -9, and does not repeat its step (needs the npm registry)",
  async () => {
    const readme = await readFile(join(root, "README.md"), "utf8");
    const [port] = await freePorts(1);
    const server = programsIn(readme).get("server.ts") ?? "";
    await write({ "server.ts": server.replace("listen(3000)", `listen(${port}, "127.0.0.1")`) });
    const commands = commandsIn(readme, "Your first job").map((line) => line.replace(/^npx /, ""));
    const [start = "", curl = "", , list = "", why = "", stop = ""] = commands;
    // A newcomer has no variable that names the data directory.
    const type = (line: string) => terminal.ok(line, { SKEIN_DATA: "" });
    onTestFinished(stopMaster);

    const first = terminal.start(start, outsideTests);
    await first.prints(/Listening/);
    const { stdout } = await type(curl.replace("localhost:3000", `127.0.0.1:${port}`));
    const explain = async () => (await type(why.replace("JOB", JSON.parse(stdout).jobId))).stdout;
    await expect.poll(explain).toContain('suspended in step "pause"');
    // The dashboard's timeline shows the same lines.
    const stepLog = await type(`skein logs ${JSON.parse(stdout).jobId} --step greet`);
    expect(stepLog.stdout).toContain("Hello, Ada");
    await endProcess(first.child, "SIGKILL");
    const second = terminal.start(start, outsideTests);
    await Promise.all([second.prints(/Listening/), second.prints(/on board/)]);
    second.child.kill("SIGINT");
    const stderr = expect.stringMatching(/^\[skein] Jobs are stored in .*\n$/);
    expect(await second.ended).toMatchObject({ code: 0, stderr });
    const printed = (first.text.stdout + second.text.stdout).replaceAll(/^Listening.*\n/gm, "");
    expect(printed).toBe("Hello, Ada\nAda is on board\n");
    expect((await type(list)).stdout).toMatch(/succeeded +welcome/);
    expect((await type(stop)).stderr).toContain("has stopped");
  },
);

test.skipIf(!isInstalled || !hasPostgres() || !hasNginx()).for(["directly", "through a router"])(
  "one changed line and one more command connect the README's server %s (needs the npm registry, PostgreSQL and nginx)",
  async (way) => {
    const readme = await readFile(join(root, "README.md"), "utf8");
    const page = await readFile(join(root, "docs/production.md"), "utf8");
    const [port, masterPort = 0] = await freePorts(2);
    const changed = /^const worker = .*/m;
    const server = (programsIn(readme).get("server.ts") ?? "")
      .replace(changed, changed.exec(page)?.[0] ?? "")
      .replace("listen(3000)", `listen(${port}, "127.0.0.1")`);
    await write({ "server.ts": server });
    const [, , master = "", start = "", status = "", ui = ""] = commandsIn(
      page,
      "Start the cluster",
    );
    await using postgres = await Postgres.start();
    await using router = await startRouter([masterPort]);
    const env = {
      DATABASE_URL: postgres.tcpUrl(),
      SKEIN_DATA: "",
      NODE_EXTRA_CA_CERTS: router.certificate,
    };
    const service =
      way === "directly" ? {} : { PORT: String(masterPort), SKEIN_PUBLIC_URL: router.url };
    const run = (line: string, more = {}) => {
      const typed = terminal.start(line, { ...env, ...more });
      return { ...typed, [Symbol.asyncDispose]: () => endProcess(typed.child, "SIGTERM") };
    };

    await using _master = run(master, {
      ...service,
      SKEIN_CLUSTER: "production",
      SKEIN_LISTEN: "127.0.0.1",
    });
    await using web = run(start);
    await web.prints(/Listening/);
    await terminal.ok(`curl -X POST 127.0.0.1:${port}/signup/Ada`);
    await web.prints(/Hello, Ada/);
    expect((await terminal.ok(status, env)).stdout).toContain("leader");
    await using dashboard = run(ui, { BROWSER: "true" });
    await dashboard.prints(/https?:\/\/\S+#/);
    expect(router.plaintext().includes("Ada")).toBe(way !== "directly");
  },
);

test("the packed worker fails a job that uses a service, and its host survives", async () => {
  await write({
    "services.js": `const { createWorker, defineTask } = require("skein/worker");
    const run = ([method, name], ctx) => ctx.skein[method](name);
    const worker = createWorker({ app: "calls", data: ".skein" }).handle(defineTask({ name: "use", run }));
    worker.on("failed", ({ error }) => console.log(error.message));
    worker.start().then(async () => {
      for (const input of [["fetch", "web"], ["call", "web"], ["serve", "./web.js"]]) {
        const { id } = await worker.jobs.enqueue("use", input);
        await worker.jobs.job("use", id).result().catch(() => {});
      }
      await worker.close();
    });`,
  });
  onTestFinished(async () => void (await terminal.ok("skein master stop --data .skein")));
  const stdout = ["call", "call", "deploy"]
    .map((act) => `A job in the application's own process cannot ${act} services.\n`)
    .join("");
  expect(await terminal.type("node services.js")).toEqual({ code: 0, stdout, stderr: "" });
});

withNpm(
  "a NestJS app in CommonJS keeps all 600 rows of its write buffer through a rolling deploy (needs the npm registry)",
  async () => {
    const typeRoots = [join(root, "node_modules/@types")];
    const checks = { strict: true, skipLibCheck: true, types: ["node"], typeRoots };
    await write({
      "nest/tsconfig.json": { compilerOptions: { ...decorators, ...checks, module: "node16" } },
      "nest/jobs.service.ts": (await recipeOf("NestJS")).get("jobs.service.ts") ?? "",
      // The old version is slow, so that it is stopped in the middle of its jobs.
      "nest/audit.service.ts": `import { appendFileSync } from "node:fs";
      import { setTimeout as sleep } from "node:timers/promises";
      import { Injectable } from "@nestjs/common";
      @Injectable() export class AuditService {
        private readonly rows: string[] = [];
        async record(order: number) {
          await sleep(process.argv[2] === "old" && order >= 50 ? 1_000 : 5);
          this.rows.push(order + " " + process.argv[2] + "\\n");
        }
        async onApplicationShutdown() {
          await sleep(100);
          appendFileSync("rows", this.rows.join(""));
        }
      }`,
      "nest/main.ts": `import "reflect-metadata";
      import { Module } from "@nestjs/common";
      import { NestFactory } from "@nestjs/core";
      import { AuditService } from "./audit.service";
      import { JobsService } from "./jobs.service";
      @Module({ providers: [AuditService, JobsService] }) class Shop {}
      void NestFactory.createApplicationContext(Shop).then(async (app) => {
        const { jobs } = app.enableShutdownHooks().get(JobsService);
        if (process.argv[2] === "script") {
          await jobs.enqueue("audit", 600, { id: "script" });
          console.log((await jobs.job("audit", "script").view()).attempts + " attempts");
          return app.close();
        }
        await app.get(JobsService).start();
        const ids = Array.from({ length: 600 }, (_, order) => String(order));
        await jobs.enqueueMany(ids.map((id) => ({ task: "audit", input: Number(id), id })));
        await jobs.job("audit", "0").result();
        console.log("serving");
        if (process.argv[2] === "old") return;
        await Promise.all(ids.map((id) => jobs.job("audit", id).result()));
        console.log("all succeeded");
      });`,
    });
    await terminal.ok(`${join(root, "node_modules/.bin/tsc")} -p nest`);
    onTestFinished(stopMaster);
    const old = terminal.start("node nest/main.js old", outsideTests);
    await old.prints(/serving/);
    const next = terminal.start("node nest/main.js new", outsideTests);
    await next.prints(/serving/);
    await endProcess(old.child, "SIGTERM");
    await next.prints(/all succeeded/);
    await endProcess(next.child, "SIGTERM");
    expect((await terminal.ok("node nest/main.js script", outsideTests)).stdout).toMatch(
      /^0 attempts/m,
    );

    const rows = (await readFile(join(project, "rows"), "utf8")).trimEnd().split("\n");
    const orders = rows.map((row) => Number.parseInt(row)).toSorted((a, b) => a - b);
    expect(orders).toEqual(Array.from({ length: 600 }, (_, order) => order));
    expect(new Set(rows.map((row) => row.split(" ")[1]))).toEqual(new Set(["old", "new"]));
  },
);
