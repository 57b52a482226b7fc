// Compares every command's output with a readable golden file. After an intended change, review the diff
// from:
// UPDATE_GOLDEN=1 npx vitest run src/cli/golden

import { cp, mkdir, mkdtemp, readdir, realpath, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Command } from "commander";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { silentLog } from "../../lib/log.ts";
import { startMaster } from "../../master/master.ts";
import { Cli } from "../invocation/cli.ts";
import type { DoctorIo } from "../doctor/examine.ts";
import { fakeCluster, fakeIo, wordsOf } from "../fakes.fixture.ts";
import { runCli, wholeProgram } from "../program.ts";
import { cases, compiledCases } from "./cases.fixture.ts";
import { checkGolden, fileOf, goldenFolder } from "./golden-file.fixture.ts";
import { dataRoutes, square } from "./data.fixture.ts";
import { enqueueRoutes } from "./enqueue.fixture.ts";
import { withFlows } from "./flows.fixture.ts";
import { withParked } from "./parked.fixture.ts";
import { effect, harmless, withHostileText } from "./hostile.fixture.ts";
import { incidentRoutes } from "./incidents.fixture.ts";
import { withMail } from "./mail.fixture.ts";
import { whatIfRoutes } from "./what-if.fixture.ts";
import { scheduleRoutes } from "./schedules.fixture.ts";
import { serviceRoutes } from "./services.fixture.ts";
import { tokenRoutes } from "./tokens.fixture.ts";
import { runUntil, type Case, type Run } from "./transcript.fixture.ts";
import { machine, worldRoutes } from "./world.fixture.ts";
import { appRoutes } from "./apps.fixture.ts";
import { hookRoutes } from "./hooks.fixture.ts";
import { tenantRoutes } from "./tenants.fixture.ts";
import { stepRoutes } from "./steps.fixture.ts";

const program = await wholeProgram(
  new Cli(fakeIo(), { noColor: true, ascii: false, debug: false }),
);
const commands = new Map([["", program], ...commandsIn(program, "")]);

/** Lists all subcommands with their full names, such as "job list". */
function commandsIn(parent: Command, path: string): [string, Command][] {
  return parent.commands.flatMap((command) => {
    const name = `${path} ${command.name()}`.trimStart();
    return [[name, command] as [string, Command], ...commandsIn(command, name)];
  });
}

const closer = new AsyncDisposableStack();
afterAll(() => closer[Symbol.asyncDispose]());

/** The fake cluster of world.fixture.ts, and an idle real one for commands that need more than the API. */
const places = {
  fake: { url: "", token: "secret" },
  hostile: { url: "", token: "secret" },
  real: { url: "", token: "" },
};
/** The template for each command's working folder. */
let home = "";

beforeAll(async () => {
  // Commands about the past show times by the local clock.
  vi.stubEnv("TZ", "UTC");
  const routes = {
    ...tokenRoutes,
    ...enqueueRoutes,
    ...dataRoutes,
    ...appRoutes,
    ...hookRoutes,
    ...tenantRoutes,
    ...stepRoutes,
    ...incidentRoutes,
    ...whatIfRoutes,
    ...serviceRoutes(() => places.fake.url),
    ...withParked(withMail(withFlows(worldRoutes(() => places.fake.url)))),
    ...scheduleRoutes,
  };
  const fake = closer.use(await fakeCluster(routes));
  places.hostile.url = closer.use(await fakeCluster(withHostileText(routes))).url;
  places.fake.url = fake.url;
  const dir = await realpath(await mkdtemp(join(tmpdir(), "skein-golden-")));
  closer.defer(() => rm(dir, { recursive: true, force: true, maxRetries: 3 }));
  places.real = closer.use(
    await startMaster({ dataDir: join(dir, "real"), port: 0, log: silentLog }),
  );
  home = join(dir, "home");
  await mkdir(home);
  await writeFile(join(home, "square.ts"), square);
  const { url, token } = places.real;
  const env = { SKEIN_URL: url, SKEIN_TOKEN: token };
  await runCli(["backup", join(home, "night.backup")], fakeIo({ env }));
});

describe("every command, as it is seen in a terminal, a pipe and by programs", () => {
  test("has its lines in cases.fixture.ts, and its file", async () => {
    const named = Object.keys({ ...cases, ...compiledCases });
    expect(named.toSorted()).toEqual([...commands.keys()].toSorted());
    const files = (await readdir(goldenFolder)).filter((file) => file.endsWith(".txt"));
    expect(files.toSorted()).toEqual([...commands.keys()].map(fileOf).toSorted());
  });

  test.each(Object.entries(cases))("skein %s", async (command, lines) => {
    const hasJson = commands.get(command)?.options.some(({ long }) => long === "--json") ?? false;
    await checkGolden({ command, lines, hasJson, runOf, scrub });
  });
});

test("users' text steers no terminal and forges no row, in any command", async () => {
  const showing = new Set<string>();
  for (const [command, lines] of Object.entries(cases)) {
    for (const one of lines.filter(({ real, env, prepare }) => !real && !env && !prepare)) {
      for (const style of [{ columns: 4_000 }, {}]) {
        const io = fakeIo({ ...style, stdin: one.stdin ?? "" });
        await runUntil(one, runOf(one, "hostile"), io);
        const text = io.text.stdout + io.text.stderr;
        expect.soft(text, one.line).not.toMatch(effect);
        expect.soft(text, one.line).not.toContain("Internal error in the CLI");
        if (!text.includes(harmless)) break;
        showing.add(command);
      }
    }
  }
  const jobs = [
    "job list",
    "job errors",
    "job get",
    "queue get",
    "task get",
    "why",
    "events",
    "watch",
  ];
  const others = [
    "status",
    "doctor",
    "incident",
    "incident list",
    "incident get",
    "what-if",
    "queue list",
    "schedule get",
  ];
  const all = [...jobs, ...others, "worker list", "worker get", "service get"];
  expect(all.filter((command) => !showing.has(command))).toEqual([]);
}, 120_000);

/** Runs a case in its own copy of `home`. */
function runOf({ real = false, after, prepare }: Case, fake: "fake" | "hostile" = "fake"): Run {
  const { url, token } = places[real ? "real" : fake];
  return async (argv, io) => {
    const cwd = await mkdtemp(join(home, "..", "run-"));
    await cp(home, cwd, { recursive: true });
    const back = process.cwd();
    process.chdir(cwd);
    try {
      const place = { SKEIN_URL: url, SKEIN_TOKEN: token, SKEIN_DATA: "state" };
      const withMachine: DoctorIo = { ...io, env: { ...place, HOME: cwd, ...io.env }, machine };
      const filled = (words: readonly string[]) =>
        words.map((word) => (word === "$URL" ? url : word));
      await prepare?.();
      if (after) await runCli(filled(wordsOf(after)), { ...fakeIo(), env: withMachine.env });
      return await runCli(filled(argv), withMachine);
    } finally {
      process.chdir(back);
    }
  };
}

function scrub(text: string): string {
  return text.replace(new RegExp(`${join(home, "..")}/run-\\w{6}`, "g"), "/here");
}
