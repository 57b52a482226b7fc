// The recipes of docs/testing-and-frameworks.md under real dev servers, with the packed files.

import { expect, test, type TestContext } from "vitest";
import { bun, installApp, installSkein, recipeOf } from "../../tools/frameworks.ts";
import { firstJob } from "./first-job.ts";
import { Project } from "./project.ts";

const env = {
  DO_NOT_TRACK: "1",
  NEXT_TELEMETRY_DISABLED: "1",
  NEXT_MANUAL_SIG_HANDLE: "true",
  NEXT_EXIT_TIMEOUT_MS: "15000",
  NO_COLOR: "1",
};
const patiently = { timeout: 60_000, interval: 200 };
const recipe = (await recipeOf("Hot reload")).get("jobs.js") ?? "";

/** The recipe with another greeting, and with lines that show the test what happens. */
const edited = (edit: number) => `${recipe.replace("Hello", `Edit ${edit}`)}
worker.on("succeeded", ({ id, result }) => console.log(id + ": " + result));
console.log("Loaded ${edit} with " + process.listenerCount("SIGINT") + " listeners");
`;

async function open(t: TestContext, app: "dev-servers" | "next", section?: string) {
  const project = await Project.empty();
  t.onTestFinished(() => project[Symbol.asyncDispose]());
  if (!(await installApp(project.terminal, app))) t.skip("needs the npm registry");
  await installSkein(project.dir);
  const files = section ? await recipeOf(section) : [];
  for (const [name, text] of files) await project.terminal.write(name, text);
  await project.terminal.write("jobs.js", edited(0));
  return project;
}

async function serve(project: Project, line: string) {
  const server = project.start(line, env);
  const [url] = await server.prints(/http:\/\/127\.0\.0\.1:\d+(?=[^]*Ready)/);
  const greet = async () => {
    const response = await fetch(`${url}/api/greet`, { method: "POST", body: '"Ada"' });
    const { id } = await response.json();
    return (await server.prints(new RegExp(`${id}: (.*)\n`)))[1];
  };
  return { ...server, url, greet };
}

type Server = Awaited<ReturnType<typeof serve>>;

/** Makes ten edits after two broken ones, none of which is followed by a request. */
async function editTenTimes(project: Project, server: Server): Promise<void> {
  // A watcher may drop a change that follows another within milliseconds, so this saves until there is a reaction.
  const save = (text: string, reaction: RegExp) =>
    expect
      .poll(
        async () => {
          if (reaction.test(server.text.stdout + server.text.stderr)) return true;
          await project.terminal.write("jobs.js", text);
          return false;
        },
        { ...patiently, interval: 1_000 },
      )
      .toBe(true);
  await save("export const = broken;", /broken/);
  await save(
    edited(-1).replace("export async function", 'throw new Error("too early");\n$&'),
    /too early/,
  );
  expect((await project.run("skein enqueue greet Bo --wait")).stdout).toBe('"Edit 0, Bo!"\n');
  for (let edit = 1; edit <= 10; edit++) await save(edited(edit), new RegExp(`Loaded ${edit} `));
  expect((await project.run("skein enqueue greet Bo --wait")).stdout).toBe('"Edit 10, Bo!"\n');
}

async function expectOnly(edit: number, project: Project, server: Server): Promise<void> {
  const greetings = await Promise.all(Array.from({ length: 12 }, server.greet));
  expect(new Set(greetings)).toEqual(new Set([`Edit ${edit}, Ada!`]));
  const status = async () => (await project.run("skein status")).stdout;
  await expect.poll(status, patiently).toMatch(/^workers +1 active(?!.*draining)/m);
  const listeners = server.text.stdout.match(/(?<=Loaded [1-9]\d* with )\d+/g);
  expect(new Set(listeners).size).toBe(1);
  expect(server.text.stderr).not.toContain("Another worker");
  server.child.kill("SIGINT");
  expect((await server.ended).code).toBe(0);
  expect(await status()).toMatch(/^workers +0 active$/m);
}

test("under Vite, jobs run the last of ten edits on one worker, and no secret is served", async (t) => {
  const project = await open(t, "dev-servers", "Vite");
  const server = await serve(project, "node vite-server.js");
  expect(await server.greet()).toBe("Edit 0, Ada!");
  expect(project.read(".skein/token")).toBe("");
  const token = `/@fs${project.read(".skein/state-location")}/token`;
  for (const path of [token, `${token}?raw`]) {
    expect((await fetch(server.url + path)).status).toBe(403);
  }
  await editTenTimes(project, server);
  await expectOnly(10, project, server);
});

test("under bun --hot, jobs run the last of ten edits on one worker", async (t) => {
  const project = await open(t, "dev-servers");
  const server = await serve(project, `${bun} --no-install --hot bun-server.js`);
  expect(await server.greet()).toBe("Edit 0, Ada!");
  await editTenTimes(project, server);
  await expectOnly(10, project, server);
});

test("under next dev, whose bundles have separate copies of Skein, jobs run the last edit on one worker", async (t) => {
  const project = await open(t, "next", "Next.js");
  const offline = `env NODE_OPTIONS=--require=${project.dir}/offline.cjs`;
  const server = await serve(project, `${offline} node_modules/.bin/next dev -H 127.0.0.1 -p 0`);
  expect(await server.greet()).toBe("Edit 0, Ada!");
  for (const edit of [1, 2, 3]) {
    await project.terminal.write("jobs.js", edited(edit));
    await expect.poll(server.greet, patiently).toBe(`Edit ${edit}, Ada!`);
  }
  await expectOnly(3, project, server);
});

test("Bun runs the first job, and its compiled form is refused", async (t) => {
  const project = await open(t, "dev-servers");
  await project.terminal.write("first.js", firstJob);
  await project.run(`${bun} build --compile first.js --outfile first`, env);
  const { stderr } = await project.run("./first", env, 1);
  expect(stderr).toContain("`data` does not work in a compiled application");
  expect(stderr).not.toContain("could not start a master");
  expect((await project.run(`${bun} --no-install first.js`, env)).stdout).toBe("42\n");
});

test("a compiled application can use data if it makes its children behave as Bun", async (t) => {
  const project = await open(t, "dev-servers");
  await project.terminal.write("first.js", `process.env.BUN_BE_BUN = "1";\n${firstJob}`);
  await project.run(`${bun} build --compile first.js --outfile first`, env);
  expect((await project.run("./first", env)).stdout).toBe("42\n");
});
