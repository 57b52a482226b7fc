/** Helpers for the fault tests: CLI processes, raw TCP requests and small disks. */
import { execFileSync, spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { hasEnded } from "../processes/tools.ts";
import { cli, descendantsOf, describeProcess, until } from "../processes/process-cluster.ts";
import type { ProcessCluster } from "../processes/process-cluster.ts";
import { skipBecause } from "../tools/skips.ts";

/** A child process, by default the CLI, with its output so far. */
export class Said {
  readonly child: ChildProcess;
  stdout = "";
  stderr = "";
  readonly #closed: Promise<unknown>;

  constructor(
    args: readonly string[],
    env: Readonly<Record<string, string>> = {},
    stdin: "ignore" | "pipe" = "ignore",
    /** A wrapper command, such as `nsenter`, that starts Node. */
    launcher: readonly string[] = [],
    /** The Node options and the script to run. */
    script: readonly string[] = [cli],
  ) {
    const { SKEIN_DATA: _, SKEIN_URL: __, SKEIN_TOKEN: ___, ...rest } = process.env;
    const [program = "", ...words] = [...launcher, process.execPath, ...script, ...args];
    this.child = spawn(program, words, {
      stdio: [stdin, "pipe", "pipe"],
      env: { ...rest, ...env },
    });
    this.#closed = new Promise((resolve) => this.child.once("close", resolve));
    // The child may exit before it has read all its input.
    this.child.stdin?.on("error", () => {});
    this.child.stdout?.setEncoding("utf8").on("data", (text: string) => (this.stdout += text));
    this.child.stderr?.setEncoding("utf8").on("data", (text: string) => (this.stderr += text));
  }

  /** Waits for the process and its output to end, and returns the exit code. Kills it after `boundMs`. */
  async ended(boundMs = 60_000): Promise<number | null> {
    const late = setTimeout(() => this.child.kill("SIGKILL"), boundMs);
    // The last output can arrive after the exit. The wait is bounded, because an orphan may hold the pipes.
    if (!hasEnded(this.child)) await once(this.child, "close");
    else await Promise.race([this.#closed, sleep(2_000, undefined, { ref: false })]);
    clearTimeout(late);
    return this.child.exitCode;
  }

  /** Signals the CLI process directly, because a launcher would not forward the signal. */
  signal(name: NodeJS.Signals): void {
    const launched = descendantsOf(this.child.pid ?? 0);
    const own = launched.find((pid) =>
      describeProcess(pid).startsWith(`${pid} ${process.execPath} `),
    );
    if (own !== undefined) process.kill(own, name);
  }

  async says(pattern: RegExp, boundMs = 120_000): Promise<void> {
    await until(() => pattern.test(this.stdout) || pattern.test(this.stderr), boundMs).catch(() => {
      throw new Error(`the process did not say ${pattern}:\n${this.stdout}\n${this.stderr}`);
    });
  }
}

/** Runs the CLI against a cluster and waits for it to exit. */
export async function skein(cluster: ProcessCluster, ...args: readonly string[]): Promise<Said> {
  const said = new Said(args, at(cluster));
  await said.ended();
  return said;
}

export function at({ url, token }: ProcessCluster): Record<string, string> {
  return { SKEIN_URL: url, SKEIN_TOKEN: token };
}

/** Sends bytes and collects the response until the peer closes or `boundMs` elapses. */
export function raw(url: string, bytes: string | Uint8Array, boundMs = 5_000): Promise<string> {
  const { hostname, port } = new URL(url);
  return new Promise((resolve) => {
    const socket = connect(Number(port), hostname);
    let text = "";
    const done = () => {
      clearTimeout(late);
      socket.destroy();
      resolve(text);
    };
    const late = setTimeout(done, boundMs);
    socket.setEncoding("latin1").on("data", (more: string) => (text += more));
    socket.on("error", done).on("close", done);
    socket.write(bytes);
  });
}

/** Mounts a tmpfs of the given size. Returns undefined if this process cannot mount one. */
export function smallDisk(mib: number, on?: string): SmallDisk | undefined {
  const path = on ?? mkdtempSync(join(tmpdir(), "skein-disk-"));
  try {
    execFileSync("mount", ["-t", "tmpfs", "-o", `size=${mib}m`, "tmpfs", path], {
      stdio: "ignore",
    });
    return new SmallDisk(path);
  } catch {
    if (on === undefined) rmSync(path, { recursive: true });
    return undefined;
  }
}

export class SmallDisk implements AsyncDisposable {
  readonly path: string;

  constructor(path: string) {
    this.path = path;
  }

  /** Fills the disk to the last page. */
  fill(): void {
    const { bavail, bsize } = statfsSync(this.path);
    for (let bytes = bavail * bsize, n = 0; bytes >= 4_096; bytes = Math.floor(bytes / 2), n++) {
      try {
        for (;;) writeFileSync(join(this.path, "fill"), Buffer.alloc(bytes), { flag: "a" });
      } catch {
        // The chunk did not fit. Retry with half the size.
      }
    }
  }

  free(): void {
    rmSync(join(this.path, "fill"));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    // Exiting processes may still have files open.
    await until(() => {
      try {
        execFileSync("umount", [this.path], { stdio: "ignore" });
        return true;
      } catch {
        return false;
      }
    }, 10_000);
    rmSync(this.path, { recursive: true, force: true });
  }
}

export const mayMount: boolean = await (async () => {
  const disk = smallDisk(1);
  await disk?.[Symbol.asyncDispose]();
  return disk !== undefined || skipBecause("mounting a tmpfs needs root");
})();
