/** A developer's project whose application uses the option `data`. Nothing in its environment says that it is a test. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { linkSkein } from "../../tools/frameworks.ts";
import { Terminal, type Ended, type Typed } from "../../tools/terminal.ts";
import { describeProcess, processesIn, tryKill, until } from "../tools.ts";

type Env = Readonly<Record<string, string>>;

/** Its task runs a step, and then waits until the file `open` exists. */
const server = `import { appendFileSync, existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { createWorker, defineTask } from "skein/worker";

const { DATA: data = ".skein", MASTER: url, TOKEN: token, ORDER: id } = process.env;
const worker = createWorker({ app: "shop", ...(url ? { url, token } : { data: data === "true" || data }) });
const home = process.cwd();
if (process.env.CHDIR) process.chdir(process.env.CHDIR);
worker.handle(defineTask({
  name: "order",
  async run(id, ctx) {
    await ctx.step("charge", () => appendFileSync(home + "/charges", id + "\\n"));
    console.log("charged", id);
    while (!existsSync(home + "/open")) await sleep(20, undefined, { signal: ctx.signal });
    return id;
  },
}));
worker.on("succeeded", ({ input }) => console.log("shipped", input));
for (const signal of ["SIGTERM", "SIGUSR2"]) {
  process.once(signal, () => {
    console.log("closing");
    worker.close({ grace: process.env.GRACE ?? "60s" }).then(() => process.exit(0));
  });
}
await worker.start();
if (id) console.log("enqueued", (await worker.jobs.enqueue("order", id, { id })).jobId);
console.log("listening");
`;

/** The id by which commands know the job that this process has enqueued. */
export async function jobOf(app: Typed): Promise<string> {
  return (await app.prints(/enqueued (\w+)/))[1] ?? "";
}

export class Project implements AsyncDisposable {
  readonly terminal: Terminal;
  readonly dir: string;

  private constructor(terminal: Terminal) {
    this.terminal = terminal;
    this.dir = terminal.project;
  }

  /** `install` runs before Skein is linked into node_modules. */
  static async open(install?: (terminal: Terminal) => Promise<unknown>): Promise<Project> {
    const terminal = await Terminal.open();
    await terminal.write("package.json", "{}");
    await install?.(terminal);
    await Promise.all([linkSkein(terminal.project), terminal.write("server.mjs", server)]);
    return new Project(terminal);
  }

  /** Unlike `open`, this does not link Skein into node_modules. */
  static async empty(): Promise<Project> {
    return new Project(await Terminal.open());
  }

  start(line: string, env: Env = {}): Typed {
    const plain = { VITEST: "", NODE_ENV: "development", npm_lifecycle_event: "", SKEIN_DATA: "" };
    return this.terminal.start(line, { ...plain, XDG_STATE_HOME: this.terminal.home, ...env });
  }

  /** Runs a command, and throws unless it exits with `code`. */
  async run(line: string, env: Env = {}, code = 0): Promise<Ended> {
    const ended = await this.start(line, env).ended;
    if (ended.code === code) return ended;
    throw new Error(`\`${line}\` exited with ${ended.code}:\n${ended.stdout}${ended.stderr}`);
  }

  async serve(env: Env = {}): Promise<Typed> {
    const app = this.start("node server.mjs", env);
    await app.prints(/listening/);
    return app;
  }

  /** The pids of the masters that launchers have started here. */
  masters(): number[] {
    return processesIn(this.terminal.home).filter((pid) => /--launched/.test(describeProcess(pid)));
  }

  read(file: string): string {
    return existsSync(join(this.dir, file)) ? readFileSync(join(this.dir, file), "utf8") : "";
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await until(() => {
      const left = processesIn(this.terminal.home);
      left.forEach(tryKill);
      return left.length === 0;
    });
    await this.terminal[Symbol.asyncDispose]();
  }
}
