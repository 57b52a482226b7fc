/** `skein autoscale` with the example's scripts, whose machines are processes. */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { createClient, type Client } from "skein/client";
import { describe, test } from "vitest";
import { Said, skein } from "../faults/tools.ts";
import { eventually } from "../fleet/fleet.ts";
import { cli, isAlive, ProcessCluster, until } from "./process-cluster.ts";

const example = fileURLToPath(new URL("../../examples/autoscale", import.meta.url));
const quick =
  "scalingLookMs=200,poolWaitMs=200,poolGrowMs=200,poolHorizonMs=1000,poolIdleMs=2000,poolShrinkMs=200," +
  "poolRetryMs=100,poolRetryMaxMs=400,poolLostMs=500,poolLeaseMs=5000";

interface CloudOptions {
  readonly masters?: number;
  readonly account?: string;
  /** The cap on the feature level, which a master reads whenever it starts. */
  readonly level?: { SKEIN_FEATURE_LEVEL?: string };
}

/** A cluster without workers, and commands that serve its pool `gpu`. */
class Cloud implements AsyncDisposable {
  readonly cluster: ProcessCluster;
  readonly client: Client;
  /** The folder of the machines, which clusters can share like a cloud account. */
  readonly account: string;
  readonly #commands: Said[] = [];

  constructor(cluster: ProcessCluster, account = join(cluster.dir, "machines")) {
    this.cluster = cluster;
    this.account = account;
    this.client = createClient({ masters: cluster.urls, token: cluster.token, retryMs: 120_000 });
    mkdirSync(account, { recursive: true });
  }

  static async start({ masters = 1, account, level }: CloudOptions = {}): Promise<Cloud> {
    const env = () => ({ SKEIN_SCALING_TIMES: quick, ...level });
    const masterArgs = ["--listen", "127.0.0.1"];
    return new Cloud(await ProcessCluster.start({ workers: 0, masters, masterArgs, env }), account);
  }

  path(name: string): string {
    return join(this.cluster.dir, name);
  }

  get env() {
    const { urls, token, dir } = this.cluster;
    const program = { SKEIN: `${process.execPath} ${cli}`, MACHINES: this.account };
    return { ...program, SKEIN_URL: urls.join(","), SKEIN_TOKEN: token, TEST_CLUSTER: dir };
  }

  /** The scripts note their calls. `before` and `after` run around the example's `add`. */
  autoscale(workers: string, { before = "", after = "", times = "" } = {}): Said {
    const note = (what: string) => `cd ${this.cluster.dir}; echo "${what} $SKEIN_WORKER" >>calls`;
    const add = `${note("add")}\n${before}\n${example}/add.sh\n${after}`;
    const scripts = ["--add", add, "--remove", `${note("remove")}; ${example}/remove.sh`];
    const args = ["autoscale", "gpu", "--workers", workers, "--cpus", "1", "--log-format", "text"];
    const said = new Said([...args, ...scripts], {
      ...this.env,
      SKEIN_SCALING_TIMES: `${quick},${times}`,
    });
    this.#commands.push(said);
    return said;
  }

  machines(): string[] {
    return readdirSync(this.account).toSorted();
  }

  read(name: string): string {
    return existsSync(this.path(name)) ? readFileSync(this.path(name), "utf8").trim() : "";
  }

  /** Submits tasks that run until `release`. */
  async hold(tasks: number): Promise<string> {
    rmSync(this.path("released"), { force: true });
    const argv = ["sh", "-c", `until [ -e ${this.path("released")} ]; do sleep 0.1; done`];
    const inputs = Array.from({ length: tasks }, (_, i) => i);
    return (
      await this.client.submit({ spec: { task: "hold", code: { kind: "command", argv } }, inputs })
    ).id;
  }

  async release(job: string): Promise<void> {
    writeFileSync(this.path("released"), "");
    await eventually(async () => (await this.client.job(job)).state === "succeeded");
  }

  async workers(): Promise<string[]> {
    const { items } = await this.client.workers();
    return items.map(({ id, state, running }) => `${id} ${state} ${running}`).toSorted();
  }

  async isEmpty(): Promise<void> {
    await eventually(async () => this.machines().length + (await this.workers()).length === 0);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { child } of this.#commands) child.kill("SIGKILL");
    await Promise.all(this.#commands.map((command) => command.ended()));
    for (const name of this.machines()) {
      const pid = Number(this.read(`machines/${name}/pid`));
      if (pid > 0 && isAlive(pid)) process.kill(pid, "SIGKILL");
    }
    await this.cluster[Symbol.asyncDispose]();
  }
}

describe
  .skipIf(process.platform !== "linux")
  .concurrent("a pool of processes (needs Linux)", () => {
    test("grows to its maximum, gives its files away before it shrinks, and uses its names again", async ({
      expect,
    }) => {
      await using cloud = await Cloud.start();
      const { client, cluster } = cloud;
      const command = cloud.autoscale("0..2", {
        before: 'export DATA_MAX=1GiB; echo "[$SKEIN_TOKEN]" >token-seen',
      });
      const job = await cloud.hold(5);
      const prefix = `gpu-${(await client.whoami()).journalId.slice(0, 6)}`;
      await expect
        .poll(() => cloud.workers())
        .toEqual([`${prefix}-1 active 1`, `${prefix}-2 active 1`]);
      await expect
        .poll(async () => (await client.why(job, 4)).verdict)
        .toMatch(/Pool gpu has reached its maximum of 2 machines\.$/);
      const metrics = await fetch(`${cluster.url}/metrics`, {
        headers: { authorization: `Bearer ${cluster.token}` },
      });
      expect(await metrics.text()).toContain('skein_pool_workers{pool="gpu",state="up"} 2');
      expect(cloud.read("token-seen")).toBe("[]");

      const text = "large enough to be a blob\n".repeat(20_000);
      writeFileSync(cloud.path("in.txt"), text);
      expect((await skein(cluster, "data", "put", cloud.path("in.txt"))).child.exitCode).toBe(0);
      await cloud.release(job);
      await cloud.isEmpty();
      await skein(cluster, "data", "get", "in.txt", cloud.path("out.txt"));
      expect(cloud.read("out.txt") === text.trim()).toBe(true);
      expect((await client.tokens()).items).toEqual([]);

      const second = await cloud.hold(1);
      await expect
        .poll(() => cloud.workers())
        .toEqual([expect.stringMatching(/^gpu-\w{6}-[12] active 1$/)]);
      await cloud.release(second);
      await cloud.isEmpty();
      command.child.kill("SIGTERM");
      expect(await command.ended()).toBe(0);
    });

    test("removes neither another cluster's machines nor a person's, although their pool has the same name", async ({
      expect,
    }) => {
      await using production = await Cloud.start();
      await using staging = await Cloud.start({ account: production.account });
      mkdirSync(join(production.account, "gpu-1"));
      await production.autoscale("1..1").says(/is up/);
      const before = production.machines();
      expect(before).toHaveLength(2);

      const job = await staging.hold(1);
      await staging.autoscale("0..1").says(/is up/);
      expect(staging.machines()).toHaveLength(3);
      await staging.release(job);
      await expect.poll(() => staging.workers()).toEqual([]);
      expect(production.machines()).toEqual(before);
      expect(await production.workers()).toEqual([expect.stringMatching(/ active 0$/)]);
    });

    test("keeps the names of 0.11.0 until the feature level rises, and then removes those machines too", async ({
      expect,
    }) => {
      const level: CloudOptions["level"] = { SKEIN_FEATURE_LEVEL: "11" };
      await using cloud = await Cloud.start({ level });
      const job = await cloud.hold(1);
      const command = cloud.autoscale("0..2");
      const old = expect.stringMatching(/^gpu-\d active 1$/);
      await expect.poll(() => cloud.workers()).toEqual([old]);

      delete level.SKEIN_FEATURE_LEVEL;
      await cloud.cluster.killMaster();
      await cloud.cluster.startMaster();
      await until(() => /remove gpu-\w{6}-2/.test(cloud.read("calls")));
      const more = await cloud.hold(1);
      await command.says(/gpu-\w{6}-\d is up/);
      await expect
        .poll(() => cloud.workers())
        .toEqual(expect.arrayContaining([old, expect.stringMatching(/^gpu-\w{6}-\d active 1$/)]));
      await cloud.release(job);
      await cloud.release(more);
      await cloud.isEmpty();
    });

    test("says why when add fails, hangs or makes a machine that never joins, and leaves nothing behind", async ({
      expect,
    }) => {
      await using cloud = await Cloud.start();
      const before = `set -x; case $(cat mode) in
      fail) mkdir machines/$SKEIN_WORKER; echo "no quota for $SKEIN_JOIN"; exit 3;;
      hang) sleep 1000 & echo $! >sleeper; wait;;
      dud) mkdir machines/$SKEIN_WORKER; exit 0;;
    esac`;
      const fault = async (mode: string, times: string, said: RegExp, why: RegExp) => {
        writeFileSync(cloud.path("mode"), mode);
        const command = cloud.autoscale("0..2", { before, times });
        await command.says(said);
        await expect.poll(async () => (await cloud.client.why(job, 0)).verdict).toMatch(why);
        command.child.kill("SIGTERM");
        await command.ended();
        expect(command.stderr).not.toMatch(/skn_\w/);
      };
      const job = await cloud.hold(1);
      await fault(
        "fail",
        "",
        /--add failed for gpu-\w{6}-1: exit code 3[^]*no quota/,
        /failed to add gpu-\w{6}-\d/,
      );
      await fault("hang", "poolScriptMs=2000", /timed out/, /failed to add gpu-\w{6}-\d/);
      await until(() => !isAlive(Number(cloud.read("sleeper"))));
      await fault(
        "dud",
        "poolJoinMs=1000",
        /gpu-\w{6}-1 did not join in time/,
        /requested gpu-\w{6}-\d, but it did not join/,
      );
      expect((await cloud.client.why(job, 0)).verdict).toMatch(/its `skein autoscale` has stopped/);

      writeFileSync(cloud.path("mode"), "good");
      await cloud.autoscale("0..2", { before }).says(/is up/);
      await cloud.release(job);
      await cloud.isEmpty();
    });

    test("has one command at a time, and survives its death and a change of leader", async ({
      expect,
    }) => {
      await using cloud = await Cloud.start({ masters: 2 });
      const job = await cloud.hold(1);
      // This command dies when its script has made a machine that will never join, and before it knows so.
      const first = cloud.autoscale("0..3", {
        before: "mkdir machines/$SKEIN_WORKER; echo $$ >script; sleep 1000",
      });
      await until(() => cloud.read("script") !== "");
      const second = cloud.autoscale("0..3");
      await second.says(/is managing pool gpu\. This one is on standby/);
      // A command takes the first name that it knows to be free, and its checks may end in any order.
      const [dud] = cloud.machines();
      // The leader learns of it from the first command's next heartbeat.
      await expect
        .poll(async () => (await cloud.client.why(job, 0)).verdict)
        .toContain(`Pool gpu has requested 1 machine (${dud})`);
      first.child.kill("SIGKILL");
      await until(() => !isAlive(Number(cloud.read("script"))));
      const busy = expect.stringMatching(/^gpu-\w{6}-\d active 1$/);
      await expect.poll(() => cloud.workers()).toEqual([busy]);
      const [name] = (await cloud.client.workers()).items.map(({ id }) => id);
      const callsOf = (machine: string | undefined) =>
        cloud
          .read("calls")
          .split("\n")
          .flatMap((call) => (call.endsWith(` ${machine}`) ? call.split(" ", 1) : []))
          .join();
      await expect.poll(() => callsOf(dud)).toMatch(/^(remove,)+add,remove/);
      await expect.poll(() => cloud.machines()).toEqual([name]);
      const calls = callsOf(name);
      expect(calls).toMatch(/remove,add$/);

      await (await cloud.cluster.leader()).kill();
      const more = await cloud.hold(1);
      await expect.poll(() => cloud.workers()).toEqual([busy, busy]);
      expect(callsOf(name)).toEqual(calls);
      await cloud.release(job);
      await cloud.release(more);
      await cloud.isEmpty();
    });
  });
