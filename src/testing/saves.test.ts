import { readFileSync } from "node:fs";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { defineCommand, type Skein } from "../sdk/index.ts";
import { startTestCluster, type TestCluster } from "./cluster.ts";
import * as tasks from "./saves.fixture.ts";

let cluster: TestCluster;
let skein: Skein;
beforeAll(async () => {
  cluster = await startTestCluster({ cpus: 2 });
  skein = cluster.skein;
}, 60_000);
afterAll(() => cluster[Symbol.asyncDispose]());

const retry = { attempts: 2, backoff: 0 };

describe("saves", { timeout: 120_000 }, () => {
  test.each([3, 100_000])(
    "give the next attempt %i cells as they were, and a file",
    async (cells) => {
      const { step, value, text } = await skein.run(tasks.resumes, cells, { retry });
      expect([step, value.names, text.length]).toEqual([7, new Map([["a", 1n]]), cells]);
      expect(value.grid).toEqual(new Float64Array(cells).fill(Math.PI));
    },
  );

  test("without await are made in order", async () => {
    expect(await skein.run(tasks.hurries, null)).toEqual({ step: 2, value: "xx" });
  });

  test("that are wrong are refused, and lose nothing", async () => {
    expect(await skein.run(tasks.savesWrongly, null)).toEqual({
      messages: [
        "The checkpoint number must be a non-negative integer.",
        "Checkpoint 6 cannot be saved: it is a function",
        "Checkpoint 4 is out of order: checkpoint 5 is already saved.",
      ],
      saved: { step: 5, value: null },
    });
  });

  test("let a gang go on from the step that all ranks have", async () => {
    const job = await skein.map(tasks.ranks, [null, null], { gang: true, retry });
    expect(await job.results()).toEqual([0, 1].map((rank) => ({ step: 1, value: `rank ${rank}` })));
  });

  const runScript = (script: string) =>
    skein.run(defineCommand({ name: "sh", argv: ["sh", "-c", script] }), null, { retry });

  test("work with curl as the manual shows", async () => {
    const manual = readFileSync(
      new URL("../../docs/reference/checkpoints-and-gangs.md", import.meta.url),
      "utf8",
    );
    const [, script = ""] = /```sh\n(saves=[^]*?)```/.exec(manual) ?? [];
    const fails = script.replace(
      "done",
      '[ "$SKEIN_ATTEMPT$next" != 12 ] || exit 1; echo $next; done',
    );
    expect((await runScript(`${fails} cat state`)).stdout).toBe("3\nstep 1\nstep 2\nstep 3\n");
  });

  test("of JSON come back to curl as JSON, small or large", async () => {
    const script = `set -e; get() { curl -fsS -H "Authorization: Bearer $SKEIN_TOKEN" "$@"; }
      for count in 2 30000; do
        echo "[$(seq -s, $count)]" > sent
        get -H 'Content-Type: application/json' -T sent "$SKEIN_URL/v1/attempt/saves/$count"
        get -o got -w ' %{content_type} ' "$SKEIN_URL/v1/attempt/saves"
        [ "$(cat got)" = "$(cat sent)" ]
      done`;
    expect((await runScript(script)).stdout).toMatch(
      /^\{"step":2\}\s+application\/json.*\{"step":30000\}\s+application\/json/s,
    );
  });
});
