/**
 * A simulated machine that can lose power. Each boot has its own process ids, boot id, host name and loopback
 * interface. Files are shared with the host, so a data directory outlives the machine.
 *
 * It uses Linux namespaces, which require root, so check `mayBoot` first.
 */
import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Said } from "../faults/tools.ts";
import { descendantsOf, hasEnded, until } from "../processes/tools.ts";
import { skipBecause } from "./skips.ts";

export interface MachineOptions {
  /** The host name. The default is "box". */
  readonly host?: string;
  /** The default is a random id. With "none", the system has no boot id, like macOS. */
  readonly bootId?: string;
}

/** An absolute path, because programs on the machine start in the root directory. */
export const tsx = createRequire(import.meta.url).resolve("tsx");
const bootIdFile = "/proc/sys/kernel/random/boot_id";
const namespaces = ["--mount", "--pid", "--net", "--uts"];

export class Machine implements AsyncDisposable {
  /** The host's pid for the machine's process 1. When that process exits, all the others are killed. */
  readonly pid: number;
  readonly #launcher: ChildProcess;
  readonly #folder: string;

  private constructor(launcher: ChildProcess, first: number, folder: string) {
    this.#launcher = launcher;
    this.pid = first;
    this.#folder = folder;
  }

  static async boot({
    host = "box",
    bootId = randomUUID(),
  }: MachineOptions = {}): Promise<Machine> {
    const folder = mkdtempSync(join(tmpdir(), "skein-machine-"));
    const idFile = join(folder, "boot_id");
    writeFileSync(idFile, `${bootId}\n`);
    const identity =
      bootId === "none"
        ? "mount -t tmpfs none /proc/sys/kernel/random"
        : `mount --bind "$1" ${bootIdFile}`;
    // The shell remains process 1 and reaps orphans, like init. It exits with its input, so a killed test
    // leaves no machine behind.
    const script = `hostname "$2" && ip link set lo up && ${identity} && echo up && { exec 3<&0; cat <&3 & wait; }`;
    const launcher = spawn(
      "unshare",
      [
        ...namespaces,
        "--fork",
        "--kill-child=KILL",
        "--mount-proc",
        "sh",
        "-c",
        script,
        "sh",
      ].concat(idFile, host),
      { stdio: "pipe" },
    );
    let said = "";
    launcher.stderr.on("data", (text: Buffer) => (said += text.toString()));
    let isUp = false;
    launcher.stdout.once("data", () => (isUp = true));
    await until(() => {
      if (hasEnded(launcher)) throw new Error(`the machine did not boot: ${said}`);
      return isUp;
    });
    const [, first] = descendantsOf(launcher.pid ?? 0);
    if (first === undefined) throw new Error("the machine has no process 1");
    return new Machine(launcher, first, folder);
  }

  /** Starts the CLI on this machine, with a home directory that is deleted with the machine. */
  start(args: readonly string[], env: Readonly<Record<string, string>> = {}): Said {
    return new Said(args, { HOME: this.#folder, ...env }, "ignore", this.enter);
  }

  /** Starts a TypeScript program on this machine. */
  startProgram(file: string, ...args: readonly string[]): Said {
    return new Said(args, { HOME: this.#folder }, "ignore", this.enter, ["--import", tsx, file]);
  }

  /** The command that runs its arguments on this machine. */
  get enter(): readonly string[] {
    return ["nsenter", "--target", String(this.pid), ...namespaces];
  }

  /** Runs the CLI and waits for it to exit. */
  async skein(...args: readonly string[]): Promise<Said> {
    const said = this.start(args);
    await said.ended();
    return said;
  }

  /** Kills all processes at once. Data that they have written is kept. */
  async powerOff(): Promise<void> {
    if (hasEnded(this.#launcher)) return;
    const exited = once(this.#launcher, "exit");
    process.kill(this.pid, "SIGKILL");
    await exited;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.powerOff();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

/** Whether machines can boot here. */
export const mayBoot: boolean = (() => {
  const args = [...namespaces, "--fork", "--mount-proc", "ip", "link", "set", "lo", "up"];
  const works = process.platform === "linux" && spawnSync("unshare", args).status === 0;
  return (
    works || skipBecause("machines need root, util-linux and iproute2: `apt-get install iproute2`")
  );
})();
