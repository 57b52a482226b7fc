/**
 * A machine that can lose its power: processes with process ids, a boot id, a host name and a loopback of their own,
 * as after each boot of a real one. Files are shared with this machine, so a data directory outlives it.
 *
 * It is made of Linux namespaces, which only root may make. `mayBoot` says whether that works here.
 */
import { spawn, spawnSync } from "node:child_process";
import type { ChildProcess } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Said } from "../faults/tools.ts";
import { descendantsOf, hasEnded, until } from "../processes/tools.ts";

export interface MachineOptions {
  /** Its host name; "box" unless set. */
  readonly host?: string;
  /** "none": the system does not tell one, as macOS. A new one unless set. */
  readonly bootId?: string;
}

/** By its path: on the machine programs start in its root folder. */
const tsx = createRequire(import.meta.url).resolve("tsx");
const bootIdFile = "/proc/sys/kernel/random/boot_id";
const namespaces = ["--mount", "--pid", "--net", "--uts"];

export class Machine implements AsyncDisposable {
  /** Process 1 of the machine, as this machine sees it. Its end is the end of all the others. */
  readonly #first: number;
  readonly #launcher: ChildProcess;
  readonly #folder: string;

  private constructor(launcher: ChildProcess, first: number, folder: string) {
    this.#launcher = launcher;
    this.#first = first;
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
    // The shell stays as process 1: it waits for whatever the others leave behind, as an init does.
    const script = `hostname "$2" && ip link set lo up && ${identity} && echo up && { sleep infinity & wait; }`;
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
      { stdio: ["ignore", "pipe", "pipe"] },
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

  /** Starts the CLI on this machine. Its home directory ends with the machine. */
  start(args: readonly string[], env: Readonly<Record<string, string>> = {}): Said {
    return new Said(args, { HOME: this.#folder, ...env }, "ignore", this.#enter);
  }

  /** Starts a program in TypeScript on this machine. */
  startProgram(file: string, ...args: readonly string[]): Said {
    return new Said(args, { HOME: this.#folder }, "ignore", this.#enter, ["--import", tsx, file]);
  }

  get #enter(): readonly string[] {
    return ["nsenter", "--target", String(this.#first), ...namespaces];
  }

  /** Runs the CLI to its end. */
  async skein(...args: readonly string[]): Promise<Said> {
    const said = this.start(args);
    await said.ended();
    return said;
  }

  /** All processes end at once, without a word. Files keep what was written. */
  async powerOff(): Promise<void> {
    if (hasEnded(this.#launcher)) return;
    const exited = once(this.#launcher, "exit");
    process.kill(this.#first, "SIGKILL");
    await exited;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.powerOff();
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

/** Whether tests may boot machines here. With CI=true they must: a run without them would look like one that passed. */
export const mayBoot: boolean = (() => {
  const args = [...namespaces, "--fork", "--mount-proc", "ip", "link", "set", "lo", "up"];
  const works = process.platform === "linux" && spawnSync("unshare", args).status === 0;
  if (!works && process.env["CI"] === "true") {
    throw new Error("machines need root, util-linux and iproute2: `apt-get install iproute2`");
  }
  return works;
})();
