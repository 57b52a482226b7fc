// Tries the documented limits of commands, values, workers and services on a real cluster, at their value and one
// past it. The cases take their sizes from `limits`, so that the manual's list stays true.

import { constants } from "node:buffer";
import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdir, mkdtemp, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { SkeinError, type Skein } from "skein";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { startGateway } from "../../../src/gateway/gateway.ts";
import { head, RawClient } from "../../../src/gateway/gateway.fixture.ts";
import { limits } from "../../../src/protocol/limits.ts";
import { cli, ProcessCluster, until } from "../process-cluster.ts";
import { runScript } from "../user-shell.ts";
import * as tasks from "./compute-tasks.ts";

let cluster: ProcessCluster;
let skein: Skein;
let workersStarted = 1;
let gateway: Awaited<ReturnType<typeof startGateway>>;
beforeAll(async () => {
  cluster = await ProcessCluster.start({ workers: 1, cpus: 2 });
  skein = await cluster.connect();
  gateway = await startGateway({ id: "g1", client: skein.client, port: 0 });
  await shell("skein queue pause parked");
});
afterAll(async () => {
  await gateway.stop();
  await skein[Symbol.asyncDispose]();
  await cluster[Symbol.asyncDispose]();
});

interface Case {
  readonly limit: keyof typeof limits;
  readonly of: string;
  /** The largest size that is accepted, if that is not the limit's value. */
  readonly most?: number;
  /** Does something of the given size, and resolves to the size that has arrived. */
  readonly use: (size: number) => Promise<unknown>;
  /** Matches the code, the message and the hint. */
  readonly refusal: RegExp;
}

const { stdinPiecesMax, stdinPieceBytes } = limits;
const tasksOfJob = "skein job get $(cat id) --json | jq .tasks";
const command = { task: "echo", code: { kind: "command", argv: ["echo"] }, queue: "parked" };

const commands: readonly Case[] = [
  {
    limit: "stdinPiecesMax",
    of: "a command's stdin",
    most: stdinPiecesMax * stdinPieceBytes,
    use: script("head -c $N /dev/zero | skein run -- wc -c"),
    refusal: /stdin is larger than 2 GiB/,
  },
  {
    limit: "argumentsMax",
    of: "a command",
    use: script("skein run -- echo $(seq 2 $N) | awk '{ print $NF }'"),
    refusal: /at most 4096 items.*on stdin/s,
  },
  {
    limit: "argumentCharsMax",
    of: "a command",
    use: script("skein run -- printf $(printf %0${N}d 0) | wc -c"),
    refusal: /at most 65536 characters.*on stdin/s,
  },
  {
    limit: "resumeHashBytesMax",
    of: "a file that was touched",
    use: script(`truncate -s $N data
      resume() { skein map --resume --cwd . --input 1..1 --bash 'cksum data; echo {}' >&2; }
      resume; touch data; resume; wc -c < data`),
    refusal: /data has changed.*--allow-changes/s,
  },
  {
    limit: "dataNameCharsMax",
    of: "skein data put",
    use: script(
      "echo $N > f; name=$(printf %0${N}d 0 | tr 0 x); skein data put f --name $name; skein data get $name got; cat got",
    ),
    refusal: /1 to 255 characters/,
  },
  {
    limit: "commandFilesMax",
    of: "--in",
    most: limits.commandFilesMax - 1,
    use: script(`for n in $(seq $N); do echo $n > f$n; done; chmod 600 f*
      skein run $(printf -- '--in %s ' f*) --bash 'cat $(find . -perm 600) | sort -u | wc -l'`),
    refusal: /at most 255 files.*directory/s,
  },
  {
    limit: "commandFilesMax",
    of: "--prepare-in",
    use: script(`for n in $(seq $N); do echo $n > f$n; done
      skein run $(printf -- '--prepare-in %s ' f*) \\
        --prepare 'mkdir bin; echo "echo $(cat f* | wc -l)" > bin/count; chmod +x bin/count' --bash count`),
    refusal: /257 files, and the limit is 256.*directory/s,
  },
  {
    limit: "resultFilesMax",
    of: "a command's outputs",
    use: script(`skein run --out got --bash "cd \\$SKEIN_OUT; seq $N | split -l 1 -a 4"
      cat got/* | sort -u | wc -l`),
    refusal: /10001 output files.*archive/s,
  },
  {
    limit: "tasksPerJobMax",
    of: "a range",
    use: script(
      `skein map -d --queue parked --input 1..$N -- echo > id; ${tasksOfJob}; skein job cancel $(cat id) >&2`,
    ),
    refusal: /more than 10000000 items.*several jobs/s,
  },
  {
    limit: "resumeTasksMax",
    of: "--resume",
    use: script(
      `skein map -d --resume --queue parked --input 1..$N -- true > id; ${tasksOfJob}; skein job cancel $(cat id) >&2`,
    ),
    refusal: /at most 1,000,000 inputs.*several parts/s,
  },
  {
    limit: "gangMax",
    of: "--gang",
    use: script(`skein run -d --queue parked --gang $N -- true > id; ${tasksOfJob}`),
    refusal: /2 to 1,?024/,
  },
  {
    limit: "logTailLinesMax",
    of: "--tail",
    use: script(`skein run -d -- seq 20000 > id; skein job get $(cat id) --wait >&2
      skein logs $(cat id) --tail $N | wc -l`),
    refusal: /--tail.*10,?000/s,
  },
  {
    limit: "perSlotMax",
    of: "a function",
    use: (perSlot) => skein.run(tasks.length, "x".repeat(perSlot), { perSlot }),
    refusal: /^invalid.*from 1 to 10000/s,
  },
];

const longestJson = Math.min(limits.payloadBytesMax, constants.MAX_STRING_LENGTH);

const values: readonly Case[] = [
  {
    limit: "inlineBytesMax",
    of: "an input over HTTP",
    use: async (bytes) => {
      await post("/v1/jobs", JSON.stringify({ spec: command, inputs: ["x".repeat(bytes - 2)] }));
      return bytes;
    },
    refusal: /^too_large.*16384.*PUT/s,
  },
  {
    limit: "inputBytesMax",
    of: "a function's input",
    use: async (bytes) => (await skein.run(tasks.length, "x".repeat(bytes - 2))) + 2,
    refusal: /256 MiB/,
  },
  {
    limit: "payloadBytesMax",
    of: "a function's result",
    most: longestJson,
    use: async (bytes) => (await skein.run(tasks.text, bytes - 2)).length + 2,
    refusal: /result_too_large.*512 MiB/s,
  },
  {
    limit: "payloadBytesMax",
    of: "a checkpoint",
    most: longestJson,
    use: async (bytes) => (await skein.run(tasks.saves, bytes - 2)) + 2,
    refusal: /Checkpoint 1 exceeds 536870912 bytes/,
  },
  {
    limit: "filesPerInputMax",
    of: "a function's input",
    use: async (count) => skein.run(tasks.readFiles, await files(count)),
    refusal: /^too_large.*2001 files.*directory/s,
  },
  {
    limit: "filesPerInputMax",
    of: "a named value",
    use: async (count) => {
      await skein.keep("files", await files(count));
      return ((await skein.kept("files")) as unknown[]).length;
    },
    refusal: /^too_large.*2001 files.*directory/s,
  },
  {
    limit: "resultFilesMax",
    of: "a function's result",
    use: async (count) => (await skein.run(tasks.makeFiles, count)).length,
    refusal: /result_too_large.*10001 files.*directory/s,
  },
  {
    limit: "gangMessageBytesMax",
    of: "a message",
    use: async (bytes) =>
      (await (await skein.map(tasks.sends, [bytes, bytes], { gang: true })).results())[0],
    refusal: /256 MiB.*in parts/s,
  },
  {
    limit: "layersMax",
    of: "an environment over HTTP",
    use: async (count) => {
      const layers = range(count).map((n) => ({ name: `l${n}`, prepare: ["true"] }));
      const spec = {
        task: "echo",
        code: { kind: "command", argv: ["echo", String(count)] },
        environment: { layers },
      };
      const { id } = await post("/v1/jobs", JSON.stringify({ spec, inputs: [count] }));
      return Number(await shell(`skein job get ${id} --wait >&2; skein logs ${id} --stdout`));
    },
    refusal: /^too_large.*at most 8 layers.*Merge/s,
  },
];

const workers: readonly Case[] = [
  {
    limit: "slotsMax",
    of: "--slots-max",
    use: worker((count) => ["--slots-max", String(count)]),
    refusal: /1 to 10,?000/,
  },
  {
    limit: "devicesMax",
    of: "one kind",
    use: worker((count) => ["--device", `card=${range(count).join()}`]),
    refusal: /^exit 2.*1 to 64 devices/s,
  },
  {
    limit: "devicesMax",
    of: "the kinds",
    use: worker((count) => range(count).flatMap((n) => ["--device", `kind${n}=0`])),
    refusal: /^exit 2.*at most 64 device kinds/s,
  },
  {
    limit: "workerQueuesMax",
    of: "--queue",
    use: worker((count) => range(count).flatMap((n) => ["--queue", `queue${n}`])),
    refusal: /^exit 2.*at most 64 queues.*several workers/s,
  },
  {
    limit: "poolMachinesMax",
    of: "a pool's demand",
    use: (max) => skein.client.demand({ max }).then(() => max),
    refusal: /max.*1,?000/,
  },
];

const idle = { code: { kind: "command", argv: ["true"] }, replicas: { min: 0, max: 1 } } as const;

const services: readonly Case[] = [
  {
    limit: "replicasMax",
    of: "--replicas",
    use: async (max) => {
      await served("wide", "export default { fetch: () => new Response() };", {
        replicas: `1..${max}`,
      });
      return (await skein.client.service("wide")).replicas.max;
    },
    refusal: /^invalid.*exceeds the limit of 1000/s,
  },
  {
    limit: "routesMax",
    of: "a service",
    use: async (count) => {
      const routes = range(count).map((n) => `/route${n + 1}`);
      await served("routed", "export default { fetch: (r) => new Response(r.url) };", { routes });
      return Number(/\d+$/.exec(await (await fetch(`${gateway.url}/route${count}`)).text())?.[0]);
    },
    refusal: /^invalid.*routes.*32/s,
  },
  {
    limit: "deployBytesMax",
    of: "a deploy over HTTP",
    use: async (bytes) => {
      const env = Object.fromEntries(range(5).map((n) => [`V${n}`, "x".repeat(32_000)]));
      await post("/v1/services/large", JSON.stringify({ ...idle, env }).padEnd(bytes), "PATCH");
      return bytes;
    },
    refusal: /^too_large.*524288.*--dir/s,
  },
  {
    limit: "serviceVariableCharsMax",
    of: "a variable",
    use: async (chars) => {
      const source = "export default { fetch: () => new Response(process.env.LONG) };";
      await served("long", source, { env: { LONG: "x".repeat(chars) } });
      return (await (await skein.fetch("long", "/")).text()).length;
    },
    refusal: /^invalid.*LONG.*at most 32768 characters/s,
  },
  {
    limit: "functionsMax",
    of: "a module",
    use: async (count) => {
      const one = (n: number) =>
        `export const f${n} = defineTask({ name: "f${n}", run: () => ${n + 1} });`;
      await served("many", range(count).map(one).join("\n"));
      return skein.call(`f${count - 1}`, null);
    },
    refusal: /257 tasks.*at most 256/s,
  },
  {
    limit: "callInputBytesMax",
    of: "a call",
    use: async (bytes) => {
      await served(
        "sizes",
        'export const size = defineTask({ name: "size", run: (text) => text.length + 2 });',
      );
      return skein.call("size", "x".repeat(bytes - 2));
    },
    refusal: /^bad_input.*32 MiB.*job/s,
  },
];

describe.each(Object.entries({ commands, values, workers, services }))("%s", (_, cases) => {
  test.each(cases)("$limit is exact for $of", async ({ limit, most, use, refusal }) => {
    const size = most ?? limits[limit];
    expect(await use(size)).toBe(size);
    expect(await use(size + 1).catch(described)).toMatch(refusal);
  });
});

test("logBytesMax keeps a log of that size complete, and says what it drops beyond it", async () => {
  const logged = (bytes: number) =>
    shell(`skein run -d --bash '{ yes || true; } | head -c ${bytes}' > id; skein job get $(cat id) --wait >&2
      skein logs $(cat id) > out 2> err; grep -c '^y' out; cat out err | { grep -v '^y' || true; }`);
  expect(await logged(limits.logBytesMax)).toBe(`${limits.logBytesMax / 2}\n`);
  expect(await logged(limits.logBytesMax + 2)).toMatch(/^33554432\n.*truncated.*67108864 bytes/s);
});

test("bundleBytesMax lets a bundle just below it run, and refuses a larger one", async () => {
  const run = (chars: number) =>
    script(`{ echo 'import { defineTask } from "skein";'
      printf 'const filler = "'; head -c $N /dev/zero | tr '\\0' x; echo '";'
      echo 'export const size = defineTask({ name: "size", run: (n) => filler.slice(n).length });'; } > large.ts
      skein map ./large.ts --input 0..0`)(chars).catch(described);
  // The rest of the bundle is the task and the part of Skein that it imports.
  const below = limits.bundleBytesMax - 256 * 1_024;
  expect(await run(below)).toBe(below);
  expect(await run(limits.bundleBytesMax)).toMatch(/the limit is 64 MiB.*imports/s);
});

test("callHeadBytesMax lets a request with that many bytes of headers reach a module", async () => {
  await served("heads", "export default { fetch: () => new Response() };", { routes: ["/heads"] });
  const status = async (bytes: number) => {
    const fields = ["GET /heads HTTP/1.1", "host: localhost", "connection: close"];
    const cookie = "cookie: ".padEnd(bytes - head(...fields, "").length, "x");
    return (await new RawClient(gateway.port, head(...fields, cookie)).closed).slice(9, 12);
  };
  expect(await status(limits.callHeadBytesMax)).toBe("200");
  // Node does not count the separators.
  expect(await status(limits.callHeadBytesMax + 64)).toBe("431");
});

test("an error is recorded in full up to its limits, and marked as cut beyond them", async () => {
  const recorded = async (message: string, count: number, chars: number) => {
    const fields = Object.fromEntries(range(count).map((n) => [`p${n}`, "x".repeat(chars)]));
    const job = await skein.map(tasks.throws, [{ message, fields }]);
    await expect(job.results()).rejects.toThrow(message.slice(0, 10));
    const { error } = await skein.client.task(job.id, 0);
    expect(Buffer.byteLength(JSON.stringify(error))).toBeLessThanOrEqual(limits.errorBytesMax);
    return [error?.message === message, Object.keys(error?.fields ?? {}).length, error?.cut];
  };
  const { errorFieldsMax: fields, errorFieldCharsMax: chars, errorBytesMax: bytes } = limits;
  expect(await recorded("many", fields, 1)).toEqual([true, fields, undefined]);
  expect(await recorded("many", fields + 1, 1)).toEqual([true, fields, true]);
  expect(await recorded("long", 1, chars)).toEqual([true, 1, undefined]);
  expect(await recorded("long", 1, chars + 1)).toEqual([true, 0, true]);
  // The stack repeats the message.
  expect(await recorded("x".repeat(bytes / 4), 0, 0)).toEqual([true, 0, undefined]);
  expect(await recorded("x".repeat(bytes), 0, 0)).toEqual([false, 0, true]);
});

test("a file can be larger than payloadBytesMax, because a worker stores it", async () => {
  const bytes = limits.payloadBytesMax + 1;
  const lines = `truncate -s ${bytes} large; skein run --in large --bash 'wc -c < large'`;
  expect(await shell(lines)).toBe(`${bytes}\n`);
});

test("a search finds text up to the end of a line of logLineBytesMax, and splits a longer one", async () => {
  const found = async (bytes: number) =>
    Number(
      await shell(`skein run -d --bash 'head -c ${bytes - 4} /dev/zero | tr "\\0" x; echo end' > id
      skein job get $(cat id) --wait >&2; skein logs $(cat id) --grep end | wc -c`),
    );
  expect(await found(limits.logLineBytesMax)).toBeGreaterThanOrEqual(limits.logLineBytesMax);
  expect(await found(1.5 * limits.logLineBytesMax)).toBeLessThan(limits.logLineBytesMax);
});

test("the cluster still works, and none of its processes has logged an error", async () => {
  expect(await skein.run(tasks.length, "still works")).toBe(11);
  expect(cluster.errors).toEqual([]);
});

function described(error: unknown): string {
  if (error instanceof SkeinError) return `${error.code}: ${error.message} ${error.hint}`;
  return error instanceof Error ? error.message : String(error);
}

async function project(): Promise<string> {
  const folder = await mkdtemp(join(cluster.dir, "project-"));
  await mkdir(join(folder, "node_modules"));
  const root = fileURLToPath(new URL("../../..", import.meta.url));
  await symlink(root, join(folder, "node_modules", "skein"));
  return folder;
}

/** Runs the lines in a new directory, and rejects at the first that fails. */
async function shell(lines: string): Promise<string> {
  const session = { cli, cluster, cwd: await project() };
  const { code, stdout, stderr } = await runScript(`set -eo pipefail\n${lines}`, session);
  if (code !== 0) throw new Error(`exit ${code}: ${stderr}`);
  return stdout;
}

/** The lines get the size as $N, and print the size that has arrived. */
function script(lines: string): Case["use"] {
  return async (size) => Number(await shell(`N=${size}\n${lines}`));
}

/** Starts a worker with these flags, and stops it once it has registered. */
function worker(flags: (size: number) => string[]): Case["use"] {
  return async (size) => {
    const id = `w${++workersStarted}`;
    const isListed = async () => (await skein.client.workers()).items.some((one) => one.id === id);
    await stopOnce(cluster.startWorker(id, flags(size)), isListed);
    return size;
  };
}

/** Rejects if the process exits before it is up. */
async function stopOnce(child: ChildProcess, isUp: () => Promise<boolean>): Promise<void> {
  let said = "";
  child.stderr?.on("data", (chunk) => (said += chunk));
  const closed = once(child, "close");
  await until(async () => child.exitCode !== null || (await isUp()));
  const { exitCode } = child;
  child.kill();
  await closed;
  if (exitCode !== null) throw new Error(`exit ${exitCode}: ${said}`);
}

async function served(name: string, source: string, options: Parameters<Skein["serve"]>[1] = {}) {
  const file = join(await project(), `${name}.ts`);
  await writeFile(file, `import { defineTask } from "skein";\n${source}`);
  await skein.serve(file, options);
}

async function post(path: string, body: string, method = "POST"): Promise<{ id: string }> {
  const headers = { authorization: `Bearer ${cluster.token}`, "content-type": "application/json" };
  const response = await fetch(cluster.url + path, { method, headers, body });
  // These are the members that the cases read, of a job or of a problem.
  const json = (await response.json()) as Record<"id" | "code" | "detail" | "hint", string>;
  if (!response.ok) throw new Error(`${json.code}: ${json.detail} ${json.hint}`);
  return json;
}

function files(count: number) {
  return Promise.all(range(count).map((n) => skein.put(`file ${n}`)));
}

function range(count: number): number[] {
  return Array.from({ length: count }, (_, n) => n);
}
