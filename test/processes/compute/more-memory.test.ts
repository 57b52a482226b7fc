// `--memory-max` and the advice on needs, with processes that really use memory.

import { afterAll, beforeAll, expect, test } from "vitest";
import { linkSkein } from "../../tools/frameworks.ts";
import { Terminal } from "../../tools/terminal.ts";

const terminal = await Terminal.open();
afterAll(() => terminal[Symbol.asyncDispose]());
beforeAll(() => terminal.up());

test("one outlier among 100 tasks succeeds", async () => {
  await linkSkein(terminal.project);
  await terminal.write(
    "fit.mjs",
    `import { defineTask } from "skein";
    export const fit = defineTask({
      name: "fit",
      async run(n, ctx) {
        if (n !== 17) return 0;
        const held = Buffer.alloc(300 * 2 ** 20, 1);
        // However slow the worker's watch is, the first attempt lasts until it is seen.
        await new Promise((done) => setTimeout(done, ctx.attempt === 1 ? 600_000 : 1_200));
        return held.length;
      },
    });`,
  );
  const line = "skein map ./fit.mjs --input 0..99 --needs memory=256MiB --memory-max 2GiB";
  const { stdout, stderr } = await terminal.ok(line);
  expect(stderr).toContain("raised to 512 MiB");
  expect(stdout).toContain(String(300 * 2 ** 20));
  const [job] = JSON.parse((await terminal.ok("skein job list --json")).stdout).items;
  expect(job).toMatchObject({ counts: { succeeded: 100 }, memoryRaisedMiB: 512 });
  expect((await terminal.ok(`skein job get ${job.id}`)).stdout).toMatch(/raised to +512 MiB/);
});

test.each(["$$", "$PPID"])(
  "no raise follows the kernel's kind of kill, sent to %s",
  async (pid) => {
    await terminal.type(
      `skein run --needs memory=256MiB --memory-max 1GiB -- sh -c 'kill -9 ${pid}'`,
    );
    const [job] = JSON.parse((await terminal.ok("skein job list --json")).stdout).items;
    expect([job.counts.failed, job.memoryRaisedMiB]).toEqual([1, undefined]);
  },
);

test("the advice of `skein job get` works when it is pasted", async () => {
  const run = async (needs: string) => {
    await terminal.ok(
      `skein run ${needs} -- node -e 'b = Buffer.alloc(1.4e8, 1); setTimeout(Date, 700)'`,
    );
    const [{ id }] = JSON.parse((await terminal.ok("skein job list --json")).stdout).items;
    const page = async (of: string) => (await terminal.ok(`skein ${of} get ${id}`)).stdout;
    return (await page("job")) + (await page("task"));
  };
  const first = await run("--needs memory=1GiB");
  expect(first).toMatch(/ cores\) +1\d\d MiB/);
  const [advice = ""] = /--needs .*/.exec(first) ?? [];
  expect(await run(advice)).toMatch(/memory +1\d\d MiB peak, of (192|256) MiB/);
});

test.each([
  ["run --memory-max 1GiB -- true", "--needs memory="],
  ["run --needs memory=2GiB --memory-max 1024 -- true", "below the 2048 MiB"],
  ["run --needs memory=1GiB --memory-max lots -- true", "retry.memoryMax"],
  ["run --needs memory=1GiB --memory-max 2GiB --gang 2 -- true", "cannot be used with a gang"],
  ["serve --name web --memory-max 2GiB -- true", "--needs memory="],
])("`skein %s` is refused", async (line, words) => {
  const { code, stderr } = await terminal.type(`skein ${line}`);
  expect(stderr).toContain(words);
  expect(code).not.toBe(0);
});
