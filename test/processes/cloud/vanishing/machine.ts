/** `skein up` on a machine that vanishes: only its variables and its port stay the same. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { freePorts } from "../../../../src/lib/port/free-ports.fixture.ts";
import { Said } from "../../../faults/tools.ts";
import { descendantsOf, hasEnded, isAlive, processesIn, tryKill, until } from "../../tools.ts";

type Variables = Readonly<Record<string, string>>;

export class VanishingMachine implements AsyncDisposable {
  readonly url: string;
  /** What the processes of all earlier lives wrote to stderr. */
  said = "";
  readonly #env: Variables;
  #life: { readonly up: Said; readonly dir: string } | undefined;

  private constructor(port: number, env: Variables) {
    this.url = `http://127.0.0.1:${port}`;
    this.#env = env;
  }

  static async with(env: Variables): Promise<VanishingMachine> {
    const [port = 0] = await freePorts(1);
    return new VanishingMachine(port, env);
  }

  /** Starts on an empty folder, and does not wait. */
  async begin(): Promise<Said> {
    const dir = await mkdtemp(join(tmpdir(), "skein-vanishing-"));
    const ports = ["--port", new URL(this.url).port, "--gateway-port", "0"];
    const args = ["up", "--json", "--no-restart", "--data", join(dir, "data"), ...ports];
    const up = new Said(args, { ...this.#env, HOME: dir, TMPDIR: dir });
    this.#life = { up, dir };
    return up;
  }

  /** Starts on an empty folder, and returns the cluster's token when it is ready. */
  async start(): Promise<string> {
    const up = await this.begin();
    await until(() => up.stdout.includes("\n") || hasEnded(up.child));
    if (hasEnded(up.child)) throw new Error(`skein up ended: ${up.stderr}`);
    return (JSON.parse(up.stdout) as { token: string }).token;
  }

  /** Kills every process, and deletes every file. */
  async vanish(): Promise<void> {
    if (!this.#life) return;
    const { up, dir } = this.#life;
    this.#life = undefined;
    const doomed = up.child.pid && !hasEnded(up.child) ? descendantsOf(up.child.pid) : [];
    // The folder also finds a child that was born just now.
    await until(() => {
      for (const pid of doomed.filter(isAlive)) tryKill(pid);
      doomed.push(...processesIn(dir));
      return !doomed.some(isAlive);
    });
    this.said += up.stderr;
    await rm(dir, { recursive: true, maxRetries: 5 });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.vanish();
  }
}
