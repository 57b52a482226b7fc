/** The processes of the soak that host a worker. They serve the same app as the workers with `--app`. */
import { spawn, type ChildProcess } from "node:child_process";
import { createInterface } from "node:readline";
import { builtProgram } from "../../../bench/lib/built-app.ts";
import { endProcess, hasEnded, until } from "../tools.ts";

export const hostCount = 2;

export class FlowHosts implements AsyncDisposable {
  /** What the hosts have printed, and how they have ended without being asked to. */
  readonly errors: string[] = [];
  /** The pids of all hosts, past and present. */
  readonly pids = new Set<number>();
  readonly running: ChildProcess[];
  readonly #program = builtProgram(new URL("./flow-host.ts", import.meta.url));
  readonly #env: Readonly<Record<string, string>>;

  constructor(env: Readonly<Record<string, string>>) {
    this.#env = env;
    this.running = Array.from({ length: hostCount }, () => this.#start());
  }

  /** Ends a host and starts its successor. Returns the pid of the old one. */
  async replace(
    old: ChildProcess,
    signal: "SIGTERM" | "SIGKILL",
    boundMs: number,
  ): Promise<number> {
    if (!old.kill(signal)) throw new Error(`the host ${old.pid} is not running`);
    await until(() => hasEnded(old), boundMs);
    if (signal === "SIGTERM" && old.exitCode !== 0)
      throw new Error(`a host exited with ${old.exitCode ?? old.signalCode}`);
    this.running[this.running.indexOf(old)] = this.#start();
    return old.pid ?? 0;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.running.map((host) => endProcess(host, "SIGKILL")));
  }

  #start(): ChildProcess {
    const host = spawn(process.execPath, [this.#program], {
      env: { ...process.env, ...this.#env },
      stdio: ["ignore", "ignore", "pipe"],
    });
    this.pids.add(host.pid ?? 0);
    createInterface({ input: host.stderr }).on("line", (line) => this.errors.push(`host: ${line}`));
    return host.once("exit", () => {
      if (!host.killed) this.errors.push("a host ended without being killed");
    });
  }
}
