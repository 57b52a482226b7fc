/** A folder in which a test types command lines as a person does, beside a `skein up` of its own. */
import { spawn, type ChildProcess } from "node:child_process";
import { chmod, mkdir, mkdtemp, realpath, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { endProcess, hasEnded, until } from "../processes/tools.ts";

const main = fileURLToPath(new URL("../../dist/cli/main.js", import.meta.url));

export interface Typed {
  readonly child: ChildProcess;
  /** What it has printed so far. */
  readonly text: { stdout: string; stderr: string };
  readonly ended: Promise<Ended>;
  /** Waits until it has printed this on either stream, and returns the match. */
  prints(pattern: RegExp): Promise<RegExpExecArray>;
}

export interface Ended {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

type Env = Readonly<Record<string, string>>;

export class Terminal implements AsyncDisposable {
  /** Every process that is started here has this path in its environment or on its command line. */
  readonly home: string;
  /** The working folder. The data directory is inside it, where `--dir .` meets it. */
  readonly project: string;
  readonly #started: ChildProcess[] = [];

  private constructor(home: string) {
    this.home = home;
    this.project = join(home, "project");
  }

  static async open(): Promise<Terminal> {
    const terminal = new Terminal(await realpath(await mkdtemp(join(tmpdir(), "skein-typed-"))));
    const skein = join(terminal.home, "bin", "skein");
    await Promise.all([mkdir(terminal.project), mkdir(join(terminal.home, "bin"))]);
    await writeFile(skein, `#!/bin/sh\nexec "${process.execPath}" "${main}" "$@"\n`);
    await chmod(skein, 0o755);
    return terminal;
  }

  async write(file: string, text: string): Promise<void> {
    await mkdir(dirname(join(this.project, file)), { recursive: true });
    await writeFile(join(this.project, file), text);
  }

  /** Starts one command, which gets the signals of `child.kill`. */
  start(line: string, env: Env = {}): Typed {
    const { SKEIN_URL: _url, SKEIN_TOKEN: _token, FORCE_COLOR: _color, ...plain } = process.env;
    const own = {
      PATH: join(this.home, "bin") + delimiter + plain["PATH"],
      SKEIN_DATA: join(this.project, ".skein"),
      XDG_CONFIG_HOME: join(this.home, "config"),
      XDG_STATE_HOME: join(this.home, "state"),
      LC_ALL: "C.UTF-8",
      TERM: "xterm",
    };
    const options = { cwd: this.project, env: { ...plain, ...own, ...env } };
    const child = spawn("sh", ["-c", `exec ${line}`], options);
    this.#started.push(child);
    child.stdin.end();
    const text = { stdout: "", stderr: "" };
    child.stdout.setEncoding("utf8").on("data", (chunk: string) => (text.stdout += chunk));
    child.stderr.setEncoding("utf8").on("data", (chunk: string) => (text.stderr += chunk));
    let isClosed = false;
    const ended = new Promise<Ended>((resolve) =>
      child.once("close", (code) => {
        isClosed = true;
        resolve({ code, ...text });
      }),
    );
    const prints = async (pattern: RegExp) => {
      const found = () => pattern.exec(text.stdout + text.stderr);
      await until(() => found() !== null || isClosed, 120_000).catch(() => {});
      const match = found();
      if (match) return match;
      throw new Error(`\`${line}\` did not print ${pattern}:\n${text.stdout}${text.stderr}`);
    };
    return { child, text, ended, prints };
  }

  type(line: string, env: Env = {}): Promise<Ended> {
    return this.start(line, env).ended;
  }

  /** Like `type`, but it throws unless the exit code is 0. */
  async ok(line: string, env: Env = {}): Promise<Ended> {
    const ended = await this.type(line, env);
    if (ended.code === 0) return ended;
    throw new Error(`\`${line}\` exited with ${ended.code}:\n${ended.stdout}${ended.stderr}`);
  }

  /** Types a `skein serve` with a route, and returns the address that it prints. */
  async serve(line: string, env: Env = {}): Promise<string> {
    const { stderr } = await this.ok(line, env);
    const [url] = /http:\/\/\S+/.exec(stderr) ?? [];
    if (url === undefined) throw new Error(`\`${line}\` printed no address:\n${stderr}`);
    return url;
  }

  async up(flags = "", env: Env = {}): Promise<Typed & { readonly url: string }> {
    const up = this.start(`skein up --port 0 ${flags}`, env);
    await up.prints(/First job/);
    return { ...up, url: (await up.prints(/http:\/\/\S+/))[0] };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const living = this.#started.filter((child) => !hasEnded(child));
    await Promise.all(living.map((child) => endProcess(child, "SIGTERM")));
    await rm(this.home, { recursive: true, force: true, maxRetries: 5 });
  }
}
