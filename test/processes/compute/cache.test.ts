// `--cache`, as users type it.

import { afterAll, beforeAll, expect, test } from "vitest";
import { shellWord } from "../../../src/text/shell/command-line.ts";
import { Terminal } from "../../tools/terminal.ts";

const terminal = await Terminal.open();
afterAll(() => terminal[Symbol.asyncDispose]());
beforeAll(() => terminal.up());

const typed = (script: string) => terminal.ok(`sh -ec ${shellWord(script)}`);
const printed = async (line: string) => (await typed(line)).stdout;

test("one changed input of many runs alone, and then the join", async () => {
  const count = 100;
  const ran = `${terminal.home}/ran`;
  const convert = `--bash 'echo {/} | tee -a ${ran}; tr a-z A-Z < {} > {out}/{/}'`;
  const join = `sh -c 'echo join >> ${ran}; cat small/* > $SKEIN_OUT/all; echo joined'`;
  const joining = `skein run -n --in small --out . --cache -- ${join}`;
  const both = `: > ${ran} && skein map --input 'segs/*' --out small --cache ${convert} && ${joining}`;
  await typed(`mkdir segs; for n in $(seq 100 ${99 + count}); do echo part $n > segs/$n; done`);
  const first = await typed(both);
  expect(first.stderr).toContain(`0 reused, ${count} computed`);

  const same = await typed(`touch segs/105; rm all; ${both}`);
  expect(same.stderr).toMatch(RegExp(`${count} reused, 0 computed.*It reused the result`, "s"));
  expect(same.stdout).toBe(first.stdout);
  expect(await printed(`cat ${ran} all`)).toMatch(RegExp(`^(PART 1\\d\\d\n){${count}}$`));

  const changed = await typed(`echo other > segs/102; ${both}`);
  expect(changed.stderr).toContain(`${count - 1} reused, 1 computed`);
  expect(await printed(`cat ${ran}`)).toBe("102\njoin\n");
  expect(await printed("cat all")).toContain("PART 101\nOTHER\nPART 103\n");

  const { items } = JSON.parse(await printed("skein job list --json"));
  const [id, origin] = [items[1].id, items[5].id.slice(0, 4)];
  expect(await printed(`skein job get ${id}`)).toMatch(
    RegExp(`cache +${count - 1} reused, 1 computed`),
  );
  expect(await printed(`skein task get ${id}/7`)).toMatch(RegExp(`reused +from ${origin}\\w*/7`));
  expect(await printed(`skein why ${id}/2`)).toContain("no result for this input");
});

test("the cache sees stdin, {#}, and the content of an input without --out", async () => {
  const run = "skein run --cache-age 1h -- cat";
  expect(await printed(`echo a | ${run}; echo b | ${run}`)).toBe("a\nb\n");
  const map = "skein map --cache --input '*.txt' --bash 'echo {#} $(cat {})'";
  expect(await printed(`echo x > b.txt; ${map}; echo y > b.txt; ${map}`)).toBe("1 x\n1 y\n");
  expect(await printed(`echo z > a.txt; ${map}`)).toBe("1 z\n2 y\n");
});

test("a script that reads its task's number gets it, also when the inputs are equal or move", async () => {
  await terminal.write("shard.sh", "echo $1$((SKEIN_TASK))");
  const map = (lines: string) =>
    `printf '${lines}' | skein map --input - --in shard.sh --cache -- sh shard.sh`;
  expect(await printed(map("a\\na\\nb\\n"))).toBe("a0\na1\nb2\n");
  expect(await typed(map("b\\na\\n"))).toMatchObject({
    stdout: "b0\na1\n",
    stderr: "1 reused, 1 computed.\n",
  });
});

test("a script that reads its number of CPUs has them in its key", async () => {
  await terminal.write("cpus.sh", "echo $SKEIN_CPUS; env | grep ^SKEIN_CACHE_KEY");
  const said = await printed("skein run -n --in cpus.sh --cache -- sh cpus.sh");
  expect(said).toBe("1\nSKEIN_CACHE_KEY=SKEIN_CPUS\n");
});

test("a map keeps the files of its working directory, also after a hit", async () => {
  const copy = "skein map --input shard.in --cache -- cp {} {.}.out";
  const { stderr } = await typed(`touch shard.in; ${copy}; ${copy}`);
  expect(stderr).toMatch(/1 output file is stored.*0 reused.*1 output file is stored.*1 reused/s);
});

test("a command runs again after a change to a file that it names by its path", async () => {
  const map = `printf 'id,file\\n1,%s\\n' "$PWD/row.in" | skein map --rows - --cache -- cat {file}`;
  const { stdout, stderr } = await typed(
    `echo 1 > row.in; ${map}; ${map}; echo 2 > row.in; ${map}`,
  );
  expect(stdout).toBe("1\n1\n2\n");
  expect(stderr).toMatch(/0 reused.*1 reused.*0 reused/s);
});

test("with --ignore-mtimes, another checkout reuses the result and the layer", async () => {
  const checkout = (name: string, older: string) =>
    `mkdir -p ${name}/src; cd ${name}; touch src/a src/b x; touch -t 202001010000 ${older}`;
  const run = `skein run -n --ignore-mtimes --dir . --in src/b --prepare 'echo $$ > id' --prepare-in src`;
  const ids = `${run} --cache -- sh -c 'echo $SKEIN_JOB $(cat $SKEIN_LAYERS/id)'`;
  const first = await printed(`${checkout("one", "src/a")}; ${ids}`);
  expect(await printed(`${checkout("two", "src/b src")}; ${ids}`)).toBe(first);
});

test("a second run with fewer outputs fails, names the old ones, and leaves them", async () => {
  const map = (last: number) =>
    `skein map --input 1..${last} --out parts --cache -- touch {out}/{}.part`;
  expect((await typed(map(2))).stderr).toBe("0 reused, 2 computed.\n");
  expect((await typed(`${map(1)} && exit 9; test $? = 1`)).stderr).toContain(
    'did not write: "2.part".',
  );
  const { stdout, stderr } = await typed(
    "skein run -n --out parts -- sh -c 'touch $SKEIN_OUT/2.part' && exit 9; ls parts",
  );
  expect(stderr).toContain('did not write: "1.part".');
  expect(stdout).toBe("1.part\n2.part\n");
});

test("the next leader has the same results", async () => {
  const run = "skein run -n --cache -- sh -c 'echo $SKEIN_JOB'";
  await using pair = await Terminal.open();
  await pair.up("--masters 2");
  const { stdout } = await pair.ok(run);
  await pair.ok("skein master step-down");
  expect((await pair.ok(run)).stdout).toBe(stdout);
});

test.each([
  ["map --cache --cwd . --input 1..2 -- true", "cannot track the files in --cwd"],
  ["run --cache --gang 2 --in missing -- true", "cannot be used with a gang"],
  ["run --cache-age soon -- true", "--cache-age"],
  ["enqueue mail --cache", "cannot be used with a named task"],
  ["serve --name web --cache -- true", "not to services"],
])("`skein %s` is refused", async (line, words) => {
  const { code, stderr } = await terminal.type(`skein ${line}`);
  expect(stderr).toContain(words);
  expect(code).not.toBe(0);
});
