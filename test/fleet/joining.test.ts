/** What users type on three hosts. The cases share one cluster, and each builds on the ones before it. */
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { Said } from "../faults/tools.ts";
import { descendantsOf, describeProcess } from "../processes/process-cluster.ts";
import { mayNetwork, Network, type Host } from "../tools/hosts.ts";
import { changeAddress } from "../tools/wires.ts";
import { eventually, invite, joinAsWorker, listenOn } from "./fleet.ts";

describe.skipIf(!mayNetwork)("joining from another host (needs root and namespaces)", () => {
  let network: Network;
  let atlas: Host, borealis: Host, cassini: Host;
  let master: Said, worker: Said;
  let line: string[];
  const outputs: Said[] = [];

  async function on(host: Host, words: string, env: Record<string, string> = {}) {
    const said = await host.skein(words.split(" "), env);
    outputs.push(said);
    return { code: said.child.exitCode, stdout: said.stdout, stderr: said.stderr };
  }

  async function restartWorker(args: readonly string[], env: Record<string, string> = {}) {
    worker.signal("SIGTERM");
    await worker.ended();
    outputs.push(worker);
    worker = borealis.start(args, env);
    await worker.says(/worker \S+ joined/);
  }

  beforeAll(async () => {
    network = await Network.make();
    atlas = await network.add("atlas");
    borealis = await network.add("borealis");
    cassini = await network.add("cassini");
    master = await listenOn(atlas, ["--workers", "0"]);
    line = await invite(atlas);
    worker = await joinAsWorker(borealis, line);
  });
  afterAll(() => network[Symbol.asyncDispose]());

  test("`skein run` on one host runs on the other", async () => {
    expect(line[1]).toBe(atlas.address);
    expect(await on(atlas, "run -- hostname")).toMatchObject({ code: 0, stdout: "borealis\n" });
  });

  test("the running worker does not show its invitation in the process list", () => {
    // The launcher, which enters the namespaces, keeps its own command line.
    const shown = descendantsOf(worker.child.pid ?? 0)
      .map(describeProcess)
      .filter((text) => text.split(" ")[1] === process.execPath)
      .join("\n");
    expect(shown).toContain(atlas.address);
    expect(shown).not.toContain("skn_");
  });

  test("a worker's machine is told how to submit", async () => {
    const { code, stderr } = await on(borealis, "run -- true");
    expect(stderr).toMatch(/borealis has joined as a worker[^]*skein invite NAME/);
    expect(code).toBe(4);
  });

  test("a CI runner needs two variables, and gets no file", async () => {
    const { stdout, stderr } = await atlas.skein(["token", "create", "ci"]);
    const env = Object.fromEntries(
      stdout
        .trim()
        .split(" ")
        .map((pair) => pair.split("=")),
    );
    expect(await on(cassini, "run -- hostname", env)).toMatchObject({ stdout: "borealis\n" });
    expect(readdirSync(cassini.home)).toEqual([]);
    expect(stderr).not.toContain("can become an admin");
    const [curl] = /curl -k.*/.exec(stderr) ?? [];
    expect(JSON.parse(cassini.sh(`${stdout}${curl} --noproxy '*'`))).toMatchObject({ name: "ci" });
  });

  test("no token goes to another host by plain HTTP", async () => {
    const env = { SKEIN_URL: `http://${atlas.address}:7420`, SKEIN_TOKEN: atlas.ownToken() };
    const { code, stderr } = await on(cassini, "status", env);
    expect(stderr).toContain("The token was not sent");
    expect(code).toBe(2);
  });

  test("a firewall and an HTTP proxy are named, and the line works once the port is open", async () => {
    const forAna = `${(await invite(atlas, ["ana"])).join(" ")} --as film`;
    network.cut(cassini);
    const blocked = await on(cassini, forAna, {
      HTTPS_PROXY: "http://ana:hunter2@10.77.0.99:3128",
    });
    network.heal();
    expect(blocked.stderr).toContain(
      `No master is reachable at ${atlas.address}:7420: no response within 5 s.`,
    );
    expect(blocked.stderr).toMatch(
      /firewall blocking TCP port 7420.*does not support HTTP proxies/,
    );
    expect(blocked.stderr).not.toContain("hunter2");
    expect(blocked.code).toBe(7);
    expect((await on(cassini, forAna)).stderr).toContain("ana can now submit from this machine");
  });

  test("a program finds the cluster by name, and SKEIN_JOIN does not reach its tasks", async () => {
    await restartWorker(["join"], { SKEIN_JOIN: line.slice(1).join(" ") });
    const sdk = new URL("../../src/sdk/index.ts", import.meta.url).pathname;
    const write = (name: string, text: string) => writeFileSync(join(cassini.home, name), text);
    write(
      "task.mts",
      `import { defineTask } from "skein";
       export const names = defineTask({ name: "names", run: async () => Object.keys(process.env) });`,
    );
    write(
      "main.mts",
      `import { connect } from "${sdk}";
       const skein = await connect({ url: "film" });
       console.log((await skein.client.whoami()).name);
       await skein.close();`,
    );
    const program = cassini.startProgram(join(cassini.home, "main.mts"));
    await program.ended(240_000);
    expect(program.stdout, program.stderr).toBe("ana\n");
    const { stdout, stderr } = await on(cassini, `map ${cassini.home}/task.mts --input 1..1`);
    expect(stdout, stderr).toContain("PATH");
    expect(stdout).not.toContain("SKEIN_JOIN");
  });

  test("a worker keeps its options across restarts, until it starts with others", async () => {
    const labels = async () => (await atlas.client().worker("borealis")).labels;
    await restartWorker(["join", "--label", "zone=b"]);
    expect((await on(borealis, "join --label zone=second")).code).not.toBe(0);
    worker.signal("SIGTERM");
    await worker.ended();
    expect(worker.stderr.split("the worker is exiting")[1]).not.toContain(
      "lost connection to a master",
    );
    expect((await on(borealis, "join --cpus many")).code).toBe(2);
    await restartWorker(["join"]);
    expect(await labels()).toMatchObject({ zone: "b" });
    await restartWorker(["join", "--label", "rack=7"]);
    expect(worker.stderr).toContain("replace all of the worker's saved options: --label zone=b");
    await restartWorker(["join"]);
    expect(await labels()).toMatchObject({ rack: "7" });
    expect(await labels()).not.toHaveProperty("zone");
  });

  test("when the master has a new address, `skein join ADDRESS` goes on with the same tokens", async () => {
    const before = await atlas.client().tokens();
    worker.signal("SIGTERM");
    await worker.ended();
    changeAddress(atlas, "10.77.0.50");
    expect((await on(cassini, "status")).stderr).toContain("skein join NEW-ADDRESS");
    await restartWorker(["join", "10.77.0.50"]);
    expect(await on(cassini, "join 10.77.0.50")).toMatchObject({ code: 0 });
    expect(await on(cassini, "run -- hostname")).toMatchObject({ stdout: "borealis\n" });
    expect(await atlas.client().tokens()).toEqual(before);
  });

  test("`skein leave` lets the running task finish, and then ends the worker and its token", async () => {
    const gate = join(borealis.home, "gate");
    const task = atlas.start([
      "run",
      "--",
      "sh",
      "-c",
      `echo began; until [ -e ${gate} ]; do sleep 0.1; done`,
    ]);
    await task.says(/^began/m);
    const left = on(borealis, "leave");
    await eventually(async () => (await atlas.client().worker("borealis")).state === "draining");
    writeFileSync(gate, "");
    expect([await task.ended(), await worker.ended(), (await left).code]).toEqual([0, 0, 0]);
    const { items } = await atlas.client().tokens({ all: true });
    expect(items.filter(({ name }) => name === "borealis")).toMatchObject([{ state: "ended" }]);
    expect(readdirSync(borealis.dataDir)).toEqual(["workers"]);
  });

  test("no output, log or file of the master or the worker has a token", async () => {
    const token = /skn_[\w-]{8}/;
    for (const { stdout, stderr } of [...outputs, master, worker]) {
      expect(stdout + stderr).not.toMatch(token);
      expect(stdout + stderr).not.toContain(atlas.ownToken());
    }
    master.signal("SIGTERM");
    await master.ended();
    const withToken = [atlas, borealis, cassini]
      .flatMap(({ home }) =>
        readdirSync(home, { recursive: true }).map((name) => join(home, String(name))),
      )
      .filter((file) => statSync(file).isFile() && token.test(readFileSync(file, "latin1")));
    expect(withToken).toEqual([join(cassini.home, ".config/skein/film.json")]);
  });
});
