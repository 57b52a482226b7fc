/** Runs the recipes of docs/reference/deployment.md as they are printed. The cases share one lab, and each builds on the ones before it. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { sectionOf } from "../tools/document-programs.ts";
import { eventually, listenOn } from "./fleet.ts";
import { Lab, mayRunLab, nodeNames } from "./lab.ts";
import { noWorkers } from "./network-tools.ts";

const manual = readFileSync(new URL("../../docs/reference/deployment.md", import.meta.url), "utf8");

function blocksIn(section: string): string[] {
  const blocks = sectionOf(manual, section).matchAll(/```sh\n(.*?)```/gs);
  return [...blocks].map(([, block = ""]) => block);
}

describe.skipIf(!mayRunLab)("a lab with one home directory (needs root, sshd and Slurm)", () => {
  const [startWorkers = "", removeWorkers = ""] = blocksIn("Start workers over ssh");
  const [createToken = "", script = "", submit = ""] = blocksIn("Run workers in Slurm allocations");
  let lab: Lab;
  let job: string;

  const write = (name: string, text: string) => writeFileSync(join(lab.home, name), text);
  const workers = async () => (await lab.head.client().workers({ limit: 100 })).items;
  const idsIn = async (state: string) =>
    (await workers()).flatMap((one) => (one.state === state ? one.id : [])).toSorted();
  const starts = () => readFileSync(join(lab.home, "starts"), "utf8").split("\n").slice(0, -1);
  const allocationsEnded = () => eventually(async () => lab.sh("squeue -h") === "");

  /** Runs one allocation of the recipe with a shorter duration, and returns how it ended. */
  async function allocate(printed: string, shorter: string): Promise<string> {
    expect(script).toContain(printed);
    write("short.sh", script.replace(printed, shorter));
    const id = lab.sh("sbatch --parsable short.sh").trim();
    await allocationsEnded();
    return lab.sh(`scontrol show job ${id}; cat slurm-${id}.out`);
  }

  beforeAll(async () => {
    lab = await Lab.make();
    await listenOn(lab.head, noWorkers);
  });
  beforeEach(({ onTestFailed }) => {
    onTestFailed(() => console.error(lab.sh("tail -n 20 *.log *.out || true")));
  });
  afterAll(() => lab[Symbol.asyncDispose]());

  test("each host of the host file becomes a worker, and is the same worker when the loop runs again", async () => {
    lab.startSshd();
    write("hosts", `${nodeNames.join("\n")}\n`);
    lab.sh(startWorkers);
    await expect.poll(() => idsIn("active"), { timeout: 60_000 }).toEqual(nodeNames);
    const running = await workers();
    for (const node of lab.nodes)
      node.sh(`kill ${running.find(({ id }) => id === node.name)?.pid}`);
    await expect.poll(() => idsIn("gone"), { timeout: 60_000 }).toEqual(nodeNames);
    lab.sh(startWorkers);
    await expect.poll(() => idsIn("active"), { timeout: 60_000 }).toEqual(nodeNames);
    expect((await workers()).map(({ hostname }) => hostname).toSorted()).toEqual(nodeNames);
    expect(lab.sh("skein run -- hostname")).toMatch(/^node\d\n$/);
  });

  test("each host leaves with its own token", async () => {
    lab.sh(removeWorkers);
    const { items } = await lab.head.client().tokens();
    expect(items.filter(({ invitation }) => !invitation)).toEqual([]);
    expect(await idsIn("gone")).toEqual(nodeNames);
  });

  test("allocations need no invitation, and share nodes", async () => {
    await lab.startSlurm();
    const { items } = await lab.head.client().tokens();
    for (const { name } of items) await lab.head.client().revokeTokens(name);
    lab.sh(createToken);
    write("worker.sh", script);
    write("starts", "");
    write(
      "task.sh",
      `echo "$1" >> ~/starts
       if [ "$1" -gt 4 ]; then until [ -e ~/gate ]; do sleep 0.5; done; fi
       yes "$1" | head -c 200000 > "$SKEIN_OUT/$1.txt"`,
    );
    const map = "skein map --detach --input 1..8 --attempts 1 --needs cpu=4";
    job = lab.sh(`${map} -- sh ${lab.home}/task.sh {}`).trim();
    lab.sh(submit);
    await eventually(async () => starts().length === 8);
    const active = (await workers()).filter(({ state }) => state === "active");
    const hosts = active.map(({ hostname }) => hostname).toSorted();
    expect(hosts).toEqual(["node1", "node1", "node2", "node2"]);
  });

  test("no worker is lost when Slurm cancels an allocation or enforces its limit", async () => {
    const [first, second, ...others] = lab.sh("squeue -h -o %i").trim().split("\n");
    lab.sh(`scancel ${first} ${second}`);
    for (const id of others) lab.sh(`scontrol update JobId=${id} EndTime=now+1`);
    await allocationsEnded();
    expect(lab.sh("squeue -h -t timeout -o %T")).toBe("TIMEOUT\nTIMEOUT\n");
    expect(new Set((await workers()).map(({ state }) => state))).toEqual(new Set(["gone"]));
    expect(lab.sh("skein status || true")).toMatch(/^workers +0 active$/m);
  });

  test("a worker drains before its time limit, although its task has not finished", async () => {
    const before = starts().length;
    const ended = await allocate("--time-limit 4h", "--time-limit 16s");
    expect(ended).toMatch(/JobState=COMPLETED[^]*ExitCode=0:0[^]*its time limit is near/);
    expect(starts()).toHaveLength(before + 1);
  });

  test("a later allocation finishes the job and exits when idle, and no finished task ran again", async () => {
    write("gate", "");
    const ended = await allocate("--idle-exit 5m", "--idle-exit 3s");
    expect(ended).toMatch(/JobState=COMPLETED[^]*ExitCode=0:0[^]*it was idle for 3 s/);
    expect(await idsIn("lost")).toEqual([]);
    lab.sh(`skein job get ${job} --wait; skein data get ${job} out`);
    const out = join(lab.home, "out");
    const saved = readdirSync(out, { recursive: true })
      .map(String)
      .filter((name) => name.endsWith(".txt"));
    const expected = Array.from({ length: 8 }, (_, i) => `${i + 1}\n`.repeat(100_000));
    expect(saved.map((name) => readFileSync(join(out, name), "utf8")).toSorted()).toEqual(expected);
    expect(
      starts()
        .filter((task) => Number(task) <= 4)
        .toSorted(),
    ).toEqual(["1", "2", "3", "4"]);
  });
});
