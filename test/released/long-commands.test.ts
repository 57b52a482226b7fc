// Correct uses of `skein run` and `skein map` give the same stdout and exit code as with the previous release's CLI, master and worker.

import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { folderWith } from "../../src/files/folder.fixture.ts";
import { cli, ProcessCluster } from "../processes/process-cluster.ts";
import { runScript } from "../processes/user-shell.ts";
import { installRelease, previousRelease, type Installed } from "./releases.ts";

const files = {
  "in/a b.txt": "one 1\ntwo 2\n",
  "in/it's.txt": "three 3\n",
  "samples.csv": 'name,note\nann,"a, b"\n"#7",x[$(id)]\n',
  "cities.csv": "New York\nSan Jose\n",
  "pairs.tsv": "a b\t1\nc d\t2\n",
  "rows.jsonl": '{"n":1}\n{"n":2.50}\n',
};

type Program = readonly [script: string, code: number];

const programs: readonly Program[] = [
  ["echo a | skein run -- sh -c 'cat; echo {} {2}; echo e >&2; exit 7'", 7],
  ["skein run -- sh -c 'seq 5000; printf \"\\377\\0\"' | cksum", 0],
  ["skein run echo --bash a", 0],
  ["skein map --input 1..3 -- sh -c 'echo $0 ${X:-unset}; false | test $0 != 2'", 1],
  ["skein map --input 'in/*' --cwd . -- awk '{print} END {print FILENAME}'", 0],
  ["skein map --rows samples.csv -- echo {name} {note} {#}", 0],
  ["skein map --rows cities.csv --no-header -- printf '<%s>' {1}", 0],
  ["skein map --rows pairs.tsv --no-header -- printf '<%s>' {2} {1}", 0],
  ["skein map --rows rows.jsonl -- echo {n} {}", 0],
  ["skein run --here -- ls in", 0],
  [`skein map --here --input "$PWD/in/*" --tag -- wc -l`, 0],
  ["skein map --here --input 'in/*' --bash 'echo {} {//}; { grep one {} || true; } | wc -l'", 0],
  ["skein map --input 'in/*' --cache --bash 'cat {} | wc -l'", 0],
  ["skein map --here --grid 'p=in/*' -- find in -path {p} -name 'a*'", 0],
  ["skein map --input 1..3 --bash 'n={}; echo $((n * 2)) ${X:-unset}; [ $n != 2 ]'", 1],
  ["skein map --input 1..2 --bash 'echo {} & >/dev/null wait; ((echo aa) | grep aa)'", 0],
  ["for n in 2 3; do skein map --input 1..$n --resume --bash 'seq {} | tail -1'; done", 0],
  ["skein map --grid a=x,y --dry-run --bash 'echo \"{a}x\" {1} | cat'", 0],
  ["skein map --here --input 'in/*' --bash 'wc -l < {} | tr -d \" \"; echo {/.}'", 0],
  ["skein run --bash 'echo {a,b}; false | cat'", 1],
];

let today: ProcessCluster;
beforeAll(async () => {
  today = await ProcessCluster.start({ workers: 1, cpus: 2 });
});
afterAll(() => today[Symbol.asyncDispose]());

describe(`with ${previousRelease}`, () => {
  let old: Installed;
  let cluster: ProcessCluster;
  beforeAll(async () => {
    old = installRelease(previousRelease);
    cluster = await ProcessCluster.start({ workers: 1, cpus: 2, cli: () => old.cli });
  });
  afterAll(async () => {
    await cluster[Symbol.asyncDispose]();
    old[Symbol.dispose]();
  });

  test.for(programs)("%s gives the same result", async ([script, code]) => {
    const cwd = (await folderWith(files))();
    const [before, after] = await Promise.all([
      runScript(script, { cli: old.cli, cluster, cwd }),
      runScript(script, { cli, cluster: today, cwd }),
    ]);
    expect(before, before.stderr).toMatchObject({ code, stdout: expect.stringMatching(/./) });
    expect(after, after.stderr).toMatchObject({ code, stdout: before.stdout });
  });

  test.for(["--cwd .", "--dir in --exclude .venv"])(
    "a map that it has begun with %s is resumed without repeating a task",
    async (flags) => {
      const cwd = (await folderWith(files))();
      const map = (last: number) =>
        `skein map ${flags} --resume --input 1..${last} --bash 'echo {} | tee -a ${cwd}/ran'`;
      await runScript(map(2), { cli: old.cli, cluster: today, cwd });
      const resumed = await runScript(`${map(3)} > /dev/null; sort ran`, {
        cli,
        cluster: today,
        cwd,
      });
      expect(resumed.stdout, resumed.stderr).toBe("1\n2\n3\n");
    },
  );

  test("its cluster does not run a command of --here without the variables", async () => {
    const result = await runScript("skein run --here -- echo ran", {
      cli,
      cluster,
      cwd: old.project,
    });
    expect(result).toMatchObject({
      code: 2,
      stdout: "",
      stderr: expect.stringContaining("--cwd ."),
    });
  });

  test("a map of its --here is neither repeated nor continued unasked", async () => {
    const cwd = (await folderWith())();
    const map = "VIRTUAL_ENV=/venv skein map --here --resume --input 1..2 --bash 'echo {} >> ran'";
    await runScript(map, { cli: old.cli, cluster: today, cwd });
    const script = `${map}; echo $?; ${map} --allow-changes; sort ran`;
    const resumed = await runScript(script, { cli, cluster: today, cwd });
    expect(resumed.stdout, resumed.stderr).toBe("2\n1\n2\n");
  });

  test("its worker runs a line of --bash, and checks its pipeline", async () => {
    const script = "skein map --input 0..1 --bash '(echo {a,b}{#}; exit {}) | cat'";
    const result = await runScript(script, { cli, cluster, cwd: old.project });
    expect(result).toMatchObject({ code: 1, stdout: "a1 b1\na2 b2\n" });
  });
});
