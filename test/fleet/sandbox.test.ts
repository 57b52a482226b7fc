// What a task on a master's machine can read (D11): on a plain worker, in a sandbox, and as another user.

import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { Said } from "../faults/tools.ts";
import { descendantsOf, describeProcess, isAlive, until } from "../processes/tools.ts";
import { mayNetwork, Network, type Host } from "../tools/hosts.ts";
import { invite, joinAsWorker, listenOn } from "./fleet.ts";

describe.skipIf(!mayNetwork)("a task that looks for tokens (needs root and namespaces)", () => {
  let network: Network;
  let a: Host;
  let line: string[];
  let secrets: Record<string, string>;
  const at = (...names: string[]) => join(a.home, ...names);

  beforeAll(async () => {
    network = await Network.make();
    a = await network.add("atlas");
    // Only Skein's own file modes may keep the other user out.
    a.sh(`chmod 755 ${dirname(a.home)} ${a.home}`);
    await listenOn(a, ["--sandbox"]);
    line = await invite(a);
    await a.skein([...(await invite(a, ["ana"])), "--as", "film"]);
    const [person = ""] = /skn_[\w-]+/.exec(a.sh(`cat ${at(".config/skein/film.json")}`)) ?? [];
    const [, key = ""] = readFileSync(join(a.dataDir, "tls.key"), "utf8").split("\n");
    secrets = { own: a.ownToken(), key, person, process: "token-of-a-program" };
    a.spawn(["sleep", "1000"], { env: { SKEIN_TOKEN: secrets["process"] } });
  });
  afterAll(() => network[Symbol.asyncDispose]());

  /** Names the secrets that a task finds in the host's home directory and in its processes. */
  async function foundOn(label: string): Promise<string[]> {
    const names = "-name token -o -name tls.key -o -name joined -o -name film.json";
    const script = `find ${a.home} -name other-bin -prune -o ${names} | xargs cat
      grep -zh ^SKEIN_ /proc/[0-9]*/environ; echo searched`;
    const { stdout } = await a.skein([
      "run",
      "--no-stdin",
      "--require",
      label,
      "--",
      "sh",
      "-c",
      script,
    ]);
    expect(stdout).toContain("searched");
    const known = { ...secrets, any: "skn_" };
    // A command has its own task token (D12), and the worker prints stars for that one alone.
    const rest = stdout.replaceAll(/skn_\*+/g, "");
    return Object.entries(known).flatMap(([name, text]) => (rest.includes(text) ? [name] : []));
  }

  test("finds none under `skein up --sandbox`", async () => {
    expect(await foundOn("sandbox=on")).toEqual([]);
  });

  test("has the variables of its own --here, and finds no file with them", async () => {
    const script = `echo $HOME; ls -A ${at(".local/state/skein-variables")}`;
    const { stdout } = await a.skein(["run", "-n", "--here", "--", "sh", "-c", script]);
    expect(stdout).toBe(`${a.home}\n`);
    expect(a.sh(`ls ${at(".local/state/skein-variables")}`)).toContain(".60d");
  });

  test("finds all of them on a plain worker", async () => {
    a.start(["worker", "--id", "plain", "--label", "is=plain"]);
    expect(await foundOn("is=plain")).toEqual(["own", "key", "person", "process", "any"]);
  });

  test("finds none in a sandbox with a token file, etcd's key and a path to hide", async () => {
    mkdirSync(at("keys"), { mode: 0o700 });
    for (const name of ["token", "tls.key", "joined"])
      writeFileSync(at("keys", name), a.ownToken());
    mkdirSync(at("w"));
    writeFileSync(at("w/journal"), `etcds://atlas:2379/skein?key=${at("keys/tls.key")}`);
    const sandbox = ["--sandbox", "--hide", at("keys/joined")];
    const place = ["--url", "http://127.0.0.1:7420", "--token-file", at("keys/token")];
    a.start(["worker", ...sandbox, ...place, "--data", at("w"), "--id", "w", "--label", "is=w"]);
    expect(await foundOn("is=w")).toEqual([]);
    a.sh(`rm -r ${at("keys")}`);
  });

  test("finds none under `skein join --sandbox`, and dies with its worker", async () => {
    const own = ["--data", at("j"), "--id", "j", "--label", "is=j"];
    const worker = await joinAsWorker(a, [...line, "--sandbox", ...own]);
    expect(await foundOn("is=j")).toEqual([]);
    const daemon = "setsid env -i sleep 1234 & sleep 1234";
    await a.skein(["run", "--no-stdin", "--detach", "--require", "is=j", "--", "sh", "-c", daemon]);
    const tree = () => descendantsOf(worker.child.pid ?? 0);
    await until(() => tree().filter((pid) => /^\d+ sleep/.test(describeProcess(pid))).length === 2);
    const pids = tree();
    worker.signal("SIGKILL");
    await until(() => !pids.some(isAlive));
  });

  test("finds only its worker's token as another user, and not even that in a sandbox", async () => {
    const home = at("other");
    // The other user may be unable to reach the directories that Node and Skein are installed in.
    a.sh(`mkdir ${home} ${home}-bin; chown 65534 ${home}; cd ${home}-bin; mkdir skein; touch node
      mount --bind '${process.execPath}' node; mount --rbind -o ro '${join(import.meta.dirname, "../..")}' skein`);
    const user = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"];
    // The path of Node that `Said` appends becomes the shell's unused $0.
    const launcher = [...a.machine.enter, ...user, "sh", "-c", `exec ${home}-bin/node "$@"`];
    const start = (id: string, ...more: string[]) => {
      const words = [...line, "--id", id, "--label", `is=${id}`, ...more];
      const script = [`${home}-bin/skein/dist/cli/main.js`];
      return new Said(words, { ...a.env, HOME: home }, "ignore", launcher, script);
    };
    await start("other").says(/worker \S+ joined/);
    expect(await foundOn("is=other")).toEqual(["any"]);
    const boxed = () => start("boxed", "--sandbox", "--data", join(home, "boxed"));
    // The host's fake boot id covers a part of /proc, as a container does. The kernel then forbids a sandbox.
    const refused = boxed();
    expect(await refused.ended()).toBe(2);
    expect(refused.stderr).toContain("--sandbox is unavailable on this machine");
    a.sh("umount /proc/sys/kernel/random/boot_id");
    await boxed().says(/worker \S+ joined/);
    expect(await foundOn("is=boxed")).toEqual([]);
  });
});
