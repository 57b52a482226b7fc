// Correct uses of `skein run` and `skein map` give the same stdout and exit code as with the previous release's CLI, master and worker.

import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { folderWith } from "../../src/files/folder.fixture.ts";
import { cli, ProcessCluster } from "../processes/process-cluster.ts";
import { runScript } from "../processes/user-shell.ts";
import { installRelease, previousRelease, type Installed } from "./releases.ts";

const files = {
  "in/a b.txt": "one 1\ntwo 2\n",
  "in/it's.txt": "three 3\n",
  "samples.csv": 'name,note\nann,"a, b"\n#7,x[$(id)]\n',
  "cities.csv": "New York\nSan Jose\n",
  "pairs.tsv": "a b\t1\nc d\t2\n",
  "rows.jsonl": '{"n":1}\n{"n":2.50}\n',
};

type Program = readonly [script: string, code: number];

const programs: readonly Program[] = [
  ["echo a | skein run -- sh -c 'cat; echo {} {2}; echo e >&2; exit 7'", 7],
  ["skein run -- sh -c 'seq 5000; printf \"\\377\\0\"' | cksum", 0],
  ["skein run echo --bash a", 0],
  ["X=1 skein map --input 1..3 -- sh -c 'echo {} ${X:-unset}; false | test {} != 2'", 1],
  ["skein map --input 'in/*' --cwd . -- awk '{print} END {print FILENAME}'", 0],
  ["skein map --rows samples.csv -- echo {name} {note} {#}", 0],
  ["skein map --rows cities.csv --no-header -- printf '<%s>' {1}", 0],
  ["skein map --rows pairs.tsv --no-header -- printf '<%s>' {2} {1}", 0],
  ["skein map --rows rows.jsonl -- echo {n} {}", 0],
  ["skein run --here -- ls in", 0],
  ["skein map --here --input 'in/*' --tag -- wc -l", 0],
  ["skein map --here --input 'in/*' --shell 'cd /; echo {} {//}; grep one {} | wc -l'", 0],
  ["skein map --input 'in/*' --cache --shell 'grep one {} | wc -l'", 0],
  ["skein map --here --grid 'p=in/*' -- find in -path {p} -name 'a*'", 0],
  [`skein map --rows samples.csv --shell 'echo "{name}: &> [[" {note} [[ == {a,b} {%} $0'`, 0],
  ["X=1 skein map --input 1..3 --shell 'n={}; echo $((n * 2)) ${X:-unset}; [ $n != 2 ]'", 1],
  ["skein map --input 1..2 --shell 'echo {} & >/dev/null wait; ((echo aa) | grep -E a{2})'", 0],
  ["for n in 2 3; do skein map --input 1..$n --resume --shell 'seq {} | tail -1'; done", 0],
  [`skein map --rows samples.csv --dry-run --json --shell 'echo "{name}x" {2} | cat'`, 0],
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

  test("its worker runs a line of --bash, and checks the last pipeline", async () => {
    const script = "skein map --input 0..1 --bash '(echo {a,b}{#}; exit {}) | cat'";
    const result = await runScript(script, { cli, cluster, cwd: old.project });
    expect(result).toMatchObject({ code: 1, stdout: "a1 b1\na2 b2\n" });
  });
});
