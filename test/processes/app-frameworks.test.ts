// Workers load real projects unbundled: a NestJS module with decorators, and a pnpm workspace in TypeScript.

import { mkdir, symlink } from "node:fs/promises";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, expect, test } from "vitest";
import { startTestCluster, type WorkerApp } from "../../src/testing/index.ts";
import { installApp, registryEnv } from "../tools/frameworks.ts";
import { Terminal } from "../tools/terminal.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const terminal = await Terminal.open();
afterAll(() => terminal[Symbol.asyncDispose]());
const withNpm = test.skipIf(!(await installApp(terminal, "apps")));
const { project } = terminal;

async function write(files: Readonly<Record<string, string | object>>): Promise<void> {
  for (const [name, content] of Object.entries(files)) {
    await mkdir(dirname(join(project, name)), { recursive: true });
    await terminal.write(name, typeof content === "string" ? content : JSON.stringify(content));
  }
}

async function open(app: WorkerApp) {
  const cluster = await startTestCluster({ app });
  const { skein, workers } = cluster;
  return {
    app: () => workers[0]?.info.app,
    run: async (task: string, input: number) =>
      (await skein.job((await skein.enqueue(task, input)).jobId).results())[0],
    [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose](),
  };
}

withNpm(
  "a compiled NestJS module gets its services by their types (needs the npm registry)",
  async () => {
    await symlink(root, join(project, "node_modules/skein"));
    const decorators = { experimentalDecorators: true, emitDecoratorMetadata: true };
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
