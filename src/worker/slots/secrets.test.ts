// Secrets in the output and the errors of real slots.

import { afterEach, expect, test, vi } from "vitest";
import { Project } from "../apps/project.fixture.ts";
import { type AppLaunch, hashOfNames } from "./common/app-launch.ts";
import { taskPrelude, Trial } from "./slot-trial.fixture.ts";

afterEach(() => void vi.unstubAllEnvs());

const module = `
  import { writeSync } from "node:fs";
  import { setTimeout as sleep } from "node:timers/promises";
  process.env.LOADED_TOKEN = "invented-on-load";
  const runs = {
    async print(ctx) {
      process.env.LATE_TOKEN = "invented-in-run";
      console.log({ late: process.env.LATE_TOKEN });
      process.stdout.write("invented-");
      await sleep(5);
      process.stdout.write("on-load, invent");
      ctx.progress(1, "invented-on-load");
    },
    raw: () => void writeSync(1, "invented-on-load, invent"),
    result: () => ({ token: process.env.LOADED_TOKEN }),
    crash() {
      writeSync(2, "invented-on-load");
      process.exit(3);
    },
  };
  export const t = task("t", (name, ctx) => runs[name](ctx));`;
const printed = "{ late: '***' }\n***, invent";

test.each([undefined, 4])("a function's output is masked, with perSlot %s", async (perSlot) => {
  await using trial = new Trial({ module, job: perSlot ? { perSlot } : {} });
  await trial.until(() => trial.ready);
  await trial.one("print");
  expect(await trial.output(0)).toBe(printed);
  expect(trial.progress).toMatchObject([{ message: "***" }]);
  expect((await trial.one("result")).value).toEqual({ token: "invented-on-load" });
  expect(await trial.output(1, "stderr")).toContain("result contains the secret in LOADED_TOKEN");
});

test("what an app writes to its descriptors is masked, in the log and after a crash", async () => {
  const project = new Project({ "jobs.mjs": taskPrelude + module });
  const announced = { app: "depot", namesHash: hashOfNames([{ name: "t" }]), codeHash: "v1" };
  let passedOn = "";
  const launch: AppLaunch = {
    dir: project.dir,
    nodeFlags: [],
    order: { file: project.path("jobs.mjs"), announced },
    graceMs: 600_000,
    onOutput: (_, lines) => void (passedOn += Buffer.from(lines).toString()),
  };
  const job = { code: { kind: "app", app: "depot" } } as const;
  await using trial = new Trial({ job, executor: { app: () => launch } });
  await trial.one("raw");
  expect(await trial.output(0)).toBe("***, invent");
  await trial.one("print");
  expect(await trial.output(1)).toBe(printed);
  expect((await trial.one("crash")).value).toMatchObject({ tail: "***" });
  expect(passedOn).not.toContain("invented");
});

test("the error of a module that fails to load is masked", async () => {
  await using trial = new Trial({
    module: `process.env.DATABASE_URL = "postgres://shop:invented-1@db/shop";
      throw new Error("cannot reach " + process.env.DATABASE_URL);`,
  });
  const { value } = await trial.one();
  expect(value.message).toContain("postgres://shop:***@db/shop");
  expect(JSON.stringify(value)).not.toContain("invented");
});

test("a command's log and error are masked, and its result causes a warning", async () => {
  vi.stubEnv("SKEIN_PASS_ENV", "SHOP_TOKEN").stubEnv("SHOP_TOKEN", "invented-passed");
  const script = `printf invented-; sleep 0.05; printf "passed $JOB_KEY invent"; exit $0`;
  await using trial = new Trial({
    command: { argv: ["sh", "-c", script, "{}"], env: { JOB_KEY: "invented-own" }, stdin: "none" },
  });
  expect((await trial.one(1)).value).toMatchObject({ tail: "*** *** invent" });
  expect(await trial.output(0)).toBe("*** *** invent");
  expect((await trial.one(0)).value.stdout).toBe("invented-passed invented-own invent");
  expect(await trial.output(1, "stderr")).toContain("contains the secret in SHOP_TOKEN");
});
